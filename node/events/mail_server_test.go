package events

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"net"
	"net/http/httptest"
	"net/textproto"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/node/events/smtpclient"
)

// mailServer is a fake SMTP server.
type mailServer struct {
	tls      *tls.Config // nil: it offers no STARTTLS
	implicit bool        // it begins with TLS
	auth     string      // the mechanisms that it offers

	mu      sync.Mutex
	down    bool
	replies map[string]string // by command; "." stands for the message
	logins  []string
	mails   []string
}

func (m *mailServer) set(down bool, replies map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down, m.replies = down, replies
}

// take returns what was received since the last call.
func (m *mailServer) take() (mails, logins []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	mails, logins, m.mails, m.logins = m.mails, m.logins, nil, nil
	return mails, logins
}

// dial connects in memory.
func (m *mailServer) dial(context.Context, string) (net.Conn, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.down {
		return nil, errors.New("connection refused")
	}
	client, server := net.Pipe()
	go m.serve(server)
	return client, nil
}

func (m *mailServer) serve(conn net.Conn) {
	defer conn.Close()
	if m.implicit {
		conn = tls.Server(conn, m.tls)
	}
	c := textproto.NewConn(conn)
	ask := func(reply string) string {
		_ = c.PrintfLine("%s", reply)
		line, _ := c.ReadLine() // empty at the end
		return line
	}
	decode := func(text string) string { b, _ := base64.StdEncoding.DecodeString(text); return string(b) }
	for line := ask("220 ready"); line != ""; {
		reply, login, mail := "250 ok", "", []byte(nil)
		switch words := strings.Fields(line); {
		case words[0] == "EHLO" && m.tls != nil:
			reply = "250-hello\r\n250-STARTTLS\r\n250 AUTH " + m.auth
		case words[0] == "EHLO":
			reply = "250-hello\r\n250 AUTH " + m.auth
		case line == "STARTTLS":
			_ = c.PrintfLine("220 go on")
			c = textproto.NewConn(tls.Server(conn, m.tls))
			line, _ = c.ReadLine()
			continue
		case line == "AUTH LOGIN":
			reply, login = "235 ok", decode(ask("334 VXNlcm5hbWU6"))+" "+decode(ask("334 UGFzc3dvcmQ6"))
		case words[0] == "AUTH":
			reply, login = "235 ok", strings.ReplaceAll(decode(words[2])[1:], "\x00", " ")
		case line == "DATA":
			_ = c.PrintfLine("354 go on")
			mail, _ = c.ReadDotBytes()
			line = "."
		}
		m.mu.Lock()
		if login != "" {
			m.logins = append(m.logins, login)
		}
		if mail != nil && m.replies[line] == "" {
			m.mails = append(m.mails, string(mail))
		}
		reply = cmp.Or(m.replies[line], reply)
		m.mu.Unlock()
		line = ask(reply)
	}
}

// elsewhere makes a connection on loopback look like one to another host.
type elsewhere struct{ net.Conn }

func (elsewhere) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

// issue returns a server with a certificate that has a common name and the given addresses, and that
// certificate in PEM. Without an issuer it is self-signed.
func issue(t *testing.T, issuer *tls.Config, addresses ...net.IP) (*tls.Config, string) {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "relay"}, IPAddresses: addresses, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	own := tls.Certificate{Leaf: template, PrivateKey: key}
	signer := own
	if issuer != nil {
		signer = issuer.Certificates[0]
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, public, signer.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	own.Certificate = [][]byte{der}
	return &tls.Config{Certificates: []tls.Certificate{own}}, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestSMTP_LogsInOnlyOverVerifiedTLS(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	config := &tls.Config{Certificates: web.TLS.Certificates}
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}))
	relay, pin := issue(t, nil)
	named, _ := issue(t, relay, net.IPv4(127, 0, 0, 1))
	unnamed, _ := issue(t, relay)
	for name, x := range map[string]struct {
		server        *mailServer
		user, ca      string
		remote        bool
		err           string
		mails, logins int
	}{
		"a pinned relay":         {server: &mailServer{tls: relay}, remote: true, ca: pin, mails: 1},
		"another certificate":    {server: &mailServer{tls: config}, ca: pin, err: "not trusted"},
		"a CA and the name":      {server: &mailServer{tls: named}, ca: pin, mails: 1},
		"a CA and no name":       {server: &mailServer{tls: unnamed}, ca: pin, err: "not valid for 127.0.0.1"},
		"a plain relay":          {server: &mailServer{}, remote: true, mails: 1},
		"an untrusted localhost": {server: &mailServer{tls: config}, mails: 1},
		"an untrusted relay":     {server: &mailServer{tls: config}, remote: true, err: "certificate is not accepted"},
		"STARTTLS and LOGIN":     {server: &mailServer{tls: config, auth: "LOGIN XOAUTH2"}, user: "me", ca: ca, mails: 1, logins: 1},
		"TLS and PLAIN":          {server: &mailServer{tls: config, implicit: true, auth: "PLAIN"}, user: "me", ca: ca, mails: 1, logins: 1},
		"a login without TLS":    {server: &mailServer{auth: "PLAIN LOGIN"}, user: "me", err: "does not offer STARTTLS"},
		"an untrusted login":     {server: &mailServer{tls: config, auth: "PLAIN"}, user: "me", err: "certificate is not accepted"},
		"a wrong password": {server: &mailServer{tls: config, auth: "LOGIN", replies: map[string]string{"AUTH LOGIN": "535 5.7.8 not hunter2"}},
			user: "me", ca: ca, err: "refused the login: 535 5.7.8", logins: 1},
		"a wrong recipient": {server: &mailServer{replies: map[string]string{"RCPT TO:<a@example.org>": "550 unknown"}},
			err: "all but 1 of the recipients: the mail server refused the recipient a@example.org: 550 unknown", mails: 1},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			go func() {
				if conn, err := l.Accept(); err == nil {
					x.server.serve(conn)
				}
			}()
			client := smtpclient.Server{
				URL: map[bool]string{false: "smtp://", true: "smtps://"}[x.server.implicit] + l.Addr().String(), User: x.user, Password: "hunter2", CA: x.ca,
				Dial: func(_ context.Context, address string) (net.Conn, error) {
					conn, err := net.Dial("tcp", address)
					if x.remote {
						conn = elsewhere{conn}
					}
					return conn, err
				},
			}
			err = client.Send(t.Context(), "c@example.org", []string{"a@example.org", "b@example.org"}, []byte("Subject: x\r\n\r\nx\r\n"))
			if (err == nil) != (x.err == "") || err != nil && (!strings.Contains(err.Error(), x.err) || strings.Contains(err.Error(), "hunter2")) {
				t.Errorf("the error is %v", err)
			}
			if mails, logins := x.server.take(); len(mails) != x.mails || len(logins) != x.logins || x.logins > 0 && logins[0] != "me hunter2" {
				t.Errorf("the server got the mails %q and the logins %q", mails, logins)
			}
		})
	}
}
