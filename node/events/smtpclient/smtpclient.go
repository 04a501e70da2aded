// Package smtpclient hands a mail to an SMTP server, on top of net/smtp.
//
// It verifies certificates, and logs in only over TLS. Its errors are short, say which step failed,
// and never contain the password.
package smtpclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/smtp"
	"net/textproto"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/internal/usertext"
)

// maxReplies is how many bytes a server may send on one connection.
const maxReplies = 1 << 20

// Server is a mail server and the login there.
type Server struct {
	URL            string // smtp://HOST:PORT or smtps://HOST:PORT
	User, Password string // optional
	CA             string // PEM certificates that replace the host's trust store; optional
	Dial           func(ctx context.Context, address string) (net.Conn, error)
}

// Refusal is a negative reply of the server.
type Refusal struct {
	What string // for example "the login"
	Code int
	Text string
}

// theMessage is what a server refuses for its content.
const theMessage = "the message"

func (r Refusal) Error() string {
	return strings.TrimSpace(fmt.Sprintf("the mail server refused %s: %d %s", r.What, r.Code, r.Text))
}

// Permanent reports whether the server says that a retry is of no use.
func (r Refusal) Permanent() bool { return r.Code/100 == 5 }

// OfContent reports whether the server refused the message itself.
func (r Refusal) OfContent() bool { return r.What == theMessage }

// PartialError says that the mail was sent, but that the server refused some of the recipients.
type PartialError struct {
	Refused int
	First   Refusal
}

func (e PartialError) Error() string {
	return fmt.Sprintf("the mail was sent to all but %d of the recipients: %v", e.Refused, e.First)
}

// Send sends a message, unless ctx ends first.
func (s Server) Send(ctx context.Context, from string, to []string, message []byte) error {
	u, err := url.Parse(s.URL)
	if err != nil {
		return errors.New("the mail server's URL is not valid")
	}
	conn, err := s.Dial(ctx, u.Host)
	if err != nil {
		return fmt.Errorf("connect to the mail server: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c, err := s.open(limitedConn{conn, io.LimitReader(conn, maxReplies)}, u)
	if err == nil {
		err = s.transfer(c, from, to, message)
	}
	if _, partial := errors.AsType[PartialError](err); err == nil || partial {
		_ = c.Quit() // the server has taken the mail
	} else if ctx.Err() != nil {
		return errors.New("the mail server did not respond in time")
	}
	return err
}

type limitedConn struct {
	net.Conn
	replies io.Reader
}

func (c limitedConn) Read(p []byte) (int, error) { return c.replies.Read(p) }

// open greets the server, starts TLS and logs in.
func (s Server) open(conn net.Conn, u *url.URL) (*smtp.Client, error) {
	config := &tls.Config{ServerName: u.Hostname()}
	if s.CA != "" {
		trusted, err := usertext.Certificates([]byte(s.CA))
		if len(trusted) == 0 {
			return nil, fmt.Errorf("read the CA certificate: %w", err)
		}
		config.InsecureSkipVerify = true // verify replaces the standard check
		config.VerifyConnection = func(c tls.ConnectionState) error { return verify(c.PeerCertificates, trusted, u.Hostname()) }
	}
	if u.Scheme == "smtps" {
		conn = tls.Client(conn, config)
	}
	c, err := smtp.NewClient(conn, u.Hostname())
	if err == nil {
		err = c.Hello(helloName(conn))
	}
	if err != nil {
		return nil, s.explain("the connection", err)
	}
	offered, _ := c.Extension("STARTTLS")
	switch required := s.User != "" || s.CA != ""; {
	case u.Scheme == "smtps":
	case required && !offered:
		return nil, errors.New("the mail server does not offer STARTTLS, which a login or a CA certificate requires")
	case required, offered && !ipOf(conn.RemoteAddr()).IsLoopback(): // a local relay usually has a self-signed certificate
		if err := c.StartTLS(config); err != nil {
			return nil, s.explain("STARTTLS", err)
		}
	}
	if s.User == "" {
		return c, nil
	}
	return c, s.logIn(c, u.Hostname())
}

// verify checks a server's chain. If its own certificate is among the trusted ones, that identifies it
// whatever names it has. The self-signed certificates of relays often have none that fits.
func verify(chain, trusted []*x509.Certificate, host string) error {
	options := x509.VerifyOptions{DNSName: host, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, c := range trusted {
		options.Roots.AddCert(c)
	}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	if slices.ContainsFunc(trusted, chain[0].Equal) {
		options.DNSName = ""
	}
	if _, err := chain[0].Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

func ipOf(a net.Addr) netip.Addr {
	at, _ := netip.ParseAddrPort(a.String())
	return at.Addr().Unmap().WithZone("")
}

// helloName returns the host's name if it is fully qualified, and otherwise its address (RFC 5321, 4.1.4).
func helloName(conn net.Conn) string {
	if name, _ := os.Hostname(); strings.Contains(name, ".") {
		return name
	}
	ip := ipOf(conn.LocalAddr())
	if ip.Is6() {
		return "[IPv6:" + ip.String() + "]"
	}
	return "[" + ip.String() + "]"
}

// enhancedStatus matches a status code of RFC 3463.
var enhancedStatus = lazyregexp.New(`^[45]\.\d{1,3}\.\d{1,3}\b`)

func (s Server) logIn(c *smtp.Client, host string) error {
	var auth smtp.Auth
	_, list := c.Extension("AUTH")
	switch mechanisms := strings.Fields(strings.ToUpper(list)); {
	case slices.Contains(mechanisms, "PLAIN"):
		auth = smtp.PlainAuth("", s.User, s.Password, host)
	case slices.Contains(mechanisms, "LOGIN"):
		auth = &loginAuth{s.User, s.Password}
	default:
		return errors.New("the mail server offers no login with PLAIN or LOGIN")
	}
	err := c.Auth(auth)
	if reply, ok := errors.AsType[*textproto.Error](err); ok { // its text may repeat the encoded password
		reply.Msg = enhancedStatus.FindString(reply.Msg)
	}
	return s.explain("the login", err)
}

// loginAuth is the mechanism LOGIN. It holds the answers that are left, because servers word their prompts differently.
type loginAuth []string

func (*loginAuth) Start(*smtp.ServerInfo) (string, []byte, error) { return "LOGIN", nil, nil }

func (a *loginAuth) Next(_ []byte, more bool) ([]byte, error) {
	if !more {
		return nil, nil
	}
	if len(*a) == 0 {
		return nil, errors.New("too many prompts")
	}
	answer := (*a)[0]
	*a = (*a)[1:]
	return []byte(answer), nil
}

// transfer sends the message to the recipients that the server accepts.
func (s Server) transfer(c *smtp.Client, from string, to []string, message []byte) error {
	if err := c.Mail(from); err != nil {
		return s.explain("the sender "+from, err)
	}
	var refused []Refusal
	for _, address := range to {
		err := s.explain("the recipient "+address, c.Rcpt(address))
		if r, ok := errors.AsType[Refusal](err); ok {
			refused = append(refused, r)
		} else if err != nil {
			return err
		}
	}
	if len(refused) == len(to) { // a temporary refusal is worth a retry
		return slices.MinFunc(refused, func(a, b Refusal) int { return a.Code - b.Code })
	}
	w, err := c.Data()
	if err == nil {
		_, err = w.Write(message)
	}
	if err == nil {
		err = w.Close()
	}
	if err == nil && len(refused) > 0 {
		return PartialError{len(refused), refused[0]}
	}
	return s.explain(theMessage, err)
}

// explain rewords the error of a step. It repeats nothing from a server that does not speak SMTP.
func (s Server) explain(what string, err error) error {
	if err == nil {
		return nil
	}
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		if s.Password != "" {
			reply.Msg = strings.ReplaceAll(reply.Msg, s.Password, "...")
		}
		return Refusal{what, reply.Code, fmt.Sprintf("%.160s", strings.Join(strings.Fields(reply.Msg), " "))}
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return errors.New("the mail server's TLS certificate is not accepted: its CA is not trusted")
	}
	if bad, ok := errors.AsType[x509.HostnameError](err); ok {
		return fmt.Errorf("the mail server's TLS certificate is not accepted: it is not valid for %s; to pin it, give it as the CA certificate", bad.Host)
	}
	if bad, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("the mail server's TLS certificate is not accepted: %w", bad.Err)
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return errors.New("the mail server does not begin with TLS on this port: use smtp:// for STARTTLS")
	}
	return fmt.Errorf("the mail server closed the connection or sent an invalid reply to %s", what)
}
