package fetch

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/internal/usertext"
)

// CheckURL is Check, and also refuses a literal IP address that the client would not connect to.
// It resolves no names: those are checked on each connection. It also takes the URL of a mail
// server, with the scheme smtp or smtps and a port.
func (c *Client) CheckURL(address string) error {
	if u, err := url.Parse(address); err == nil && (u.Scheme == "smtp" || u.Scheme == "smtps") {
		if _, err := netip.ParseAddr(u.Hostname()); err != nil {
			return nil
		}
		return c.mayDialMail(u.Host)
	}
	u, err := checked(address)
	if err != nil {
		return err
	}
	if _, err := netip.ParseAddr(u.Hostname()); err != nil {
		return nil
	}
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return c.mayDial(net.JoinHostPort(u.Hostname(), port))
}

// Message is a POST request.
type Message struct {
	URL    string
	Header http.Header
	Body   []byte
	CA     string // PEM certificates that replace the host's trust store; optional
}

// StatusError is a response whose status is not 2xx.
type StatusError struct {
	Code       int
	RetryAfter time.Duration // 0 unless the server names a number of seconds
}

func (e StatusError) Error() string {
	if e.Code/100 == 3 {
		return fmt.Sprintf("the server returned %d, and redirects are not followed", e.Code)
	}
	return fmt.Sprintf("the server returned %d", e.Code)
}

// Post is Send with the host's trust store.
func (c *Client) Post(ctx context.Context, address string, header http.Header, body []byte) error {
	return c.Send(ctx, Message{URL: address, Header: header, Body: body})
}

// Send posts a message, and returns nil if the status of the response is 2xx. It follows no redirects,
// because most of them turn the request into a GET without the body. Its errors contain neither
// the URL nor text from the server.
func (c *Client) Send(ctx context.Context, m Message) error {
	u, err := checked(m.URL)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(m.Body))
	if err != nil {
		return refusal("it is not a URL")
	}
	req.Header = m.Header
	transport := c.http.Transport.(*http.Transport)
	if m.CA != "" {
		roots, err := usertext.CertPool([]byte(m.CA))
		if roots == nil {
			return fmt.Errorf("read the CA certificate: %w", err)
		}
		transport = transport.Clone() // it keeps no connections, so it needs no closing
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return postError(err)
	}
	res.Body.Close()
	if res.StatusCode/100 == 2 {
		return nil
	}
	seconds, _ := strconv.ParseUint(res.Header.Get("Retry-After"), 10, 16) // 0 for a date
	return StatusError{Code: res.StatusCode, RetryAfter: time.Duration(seconds) * time.Second}
}

func postError(err error) error {
	var (
		refusal     refusal
		name        *net.DNSError
		timeout     net.Error
		certificate *tls.CertificateVerificationError
		network     *net.OpError
	)
	switch {
	case errors.As(err, &refusal):
		return refusal
	case errors.As(err, &name):
		return bare(err)
	case errors.As(err, &timeout) && timeout.Timeout():
		return errors.New("the server did not respond in time")
	case errors.As(err, &certificate):
		return errors.New("the server's TLS certificate is not valid for its name, has expired or is not trusted")
	case errors.As(err, &network):
		return network.Err
	}
	return errors.New("the server closed the connection or sent an invalid response")
}
