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
)

// CheckURL is Check, and also refuses a literal IP address that the client would not connect to.
// It resolves no names: those are checked on each connection.
func (c *Client) CheckURL(address string) error {
	if err := Check(address); err != nil {
		return err
	}
	u, _ := url.Parse(address) // Check has parsed it
	if _, err := netip.ParseAddr(u.Hostname()); err != nil {
		return nil
	}
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return c.mayDial(net.JoinHostPort(u.Hostname(), port))
}

// Post sends a body, and returns nil if the status of the response is 2xx. It follows no redirects,
// because most of them turn the request into a GET without the body. Its errors contain neither
// the URL nor text from the server.
func (c *Client) Post(ctx context.Context, address string, header http.Header, body []byte) error {
	if err := Check(address); err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return Refusal("it is not a URL")
	}
	req.Header = header
	res, err := c.http.Transport.RoundTrip(req)
	if err != nil {
		return postError(err)
	}
	res.Body.Close()
	switch res.StatusCode / 100 {
	case 2:
		return nil
	case 3:
		return fmt.Errorf("the server returned %d, and redirects are not followed", res.StatusCode)
	}
	return fmt.Errorf("the server returned %d", res.StatusCode)
}

func postError(err error) error {
	var (
		refusal     Refusal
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
