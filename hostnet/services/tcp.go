package services

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"time"
)

const (
	dnsPort      = 53
	metadataPort = 80
)

// The limits of a metadata request.
const (
	maxHeaderBytes = 8 << 10
	maxBodyBytes   = 64 << 10
	readTimeout    = 10 * time.Second // also for an idle connection, and for DNS over TCP
	writeTimeout   = 30 * time.Second
)

// listenTCP listens on all addresses of the calling thread's namespace.
func listenTCP(ctx context.Context, port int) (*net.TCPListener, error) {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false) // A further subflow could come from another port.
	l, err := config.Listen(ctx, "tcp", ":"+strconv.Itoa(port))
	if err != nil {
		return nil, err
	}
	return l.(*net.TCPListener), nil
}

// guestConn is a connection that counts against the limit of its port.
type guestConn struct {
	*net.TCPConn
	guest *guest // as it was when the connection was accepted
}

func (c *guestConn) Close() error {
	c.guest.usage.release(c.TCPConn)
	return c.TCPConn.Close()
}

// guestListener accepts the connections of a server's guests.
type guestListener struct {
	*net.TCPListener
	server *server
}

// Accept returns a *guestConn. It resets connections beyond their port's limit, and fails only when
// the server is closed.
func (l guestListener) Accept() (net.Conn, error) {
	for l.server.ctx.Err() == nil {
		c, err := l.AcceptTCP()
		if err != nil {
			l.server.pause(err)
			continue
		}
		if g := l.server.guest(markOf(c)); g != nil && g.usage.admit(c) {
			return &guestConn{c, g}, nil
		}
		_ = c.SetLinger(0)
		c.Close()
	}
	return nil, net.ErrClosed
}

type guestKey struct{}

func (s *server) serveMetadata() {
	server := &http.Server{
		Handler:        http.MaxBytesHandler(http.HandlerFunc(s.handleMetadata), maxBodyBytes),
		MaxHeaderBytes: maxHeaderBytes,
		ReadTimeout:    readTimeout,
		WriteTimeout:   writeTimeout,
		ErrorLog:       slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		BaseContext:    func(net.Listener) context.Context { return s.ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, guestKey{}, c.(*guestConn).guest)
		},
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				s.wg.Add(1)
			case http.StateClosed, http.StateHijacked:
				s.wg.Done()
			}
		},
		DisableGeneralOptionsHandler: true, // It would bypass the rate limit.
	}
	_ = server.Serve(guestListener{s.http, s}) // ends at close
}

func (s *server) handleMetadata(w http.ResponseWriter, r *http.Request) {
	g := r.Context().Value(guestKey{}).(*guest)
	switch {
	case g.usage.requests.Wait(r.Context()) != nil:
		http.Error(w, "The request was cancelled.", http.StatusServiceUnavailable)
	case s.cfg.Metadata == nil:
		http.NotFound(w, r)
	default:
		s.cfg.Metadata(g.ID).ServeHTTP(w, r)
	}
}
