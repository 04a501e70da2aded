package ldapserver

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
)

// Proxy passes requests on to a server, and can leave some unanswered.
type Proxy struct {
	URL string

	stalled atomic.Pointer[string]
}

// Stall leaves the requests that contain the text unanswered. An empty text stalls none.
func (p *Proxy) Stall(text string) { p.stalled.Store(&text) }

// Proxy starts a proxy with the server's certificate on another port of its address.
func (s *Server) Proxy() *Proxy {
	certificate, err := tls.LoadX509KeyPair(s.CAFile, filepath.Join(s.dir, "key.pem"))
	s.must(err)
	ca, err := os.ReadFile(s.CAFile)
	s.must(err)
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	listener, err := tls.Listen("tcp", s.Address+":0", config)
	s.must(err)
	s.t.Cleanup(func() { _ = listener.Close() })
	p := &Proxy{URL: "ldaps://" + listener.Addr().String()}
	p.Stall("")
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(client, s.Address+":636", config)
		}
	}()
	return p
}

func (p *Proxy) serve(client net.Conn, address string, config *tls.Config) {
	defer client.Close()
	server, err := tls.Dial("tcp", address, config)
	if err != nil {
		return
	}
	defer server.Close()
	go func() { _, _ = io.Copy(client, server) }()
	for request := make([]byte, 16<<10); ; {
		n, err := client.Read(request)
		if err != nil {
			return
		}
		if text := *p.stalled.Load(); text == "" || !bytes.Contains(request[:n], []byte(text)) {
			_, _ = server.Write(request[:n]) // The client notices a missing answer.
		}
	}
}
