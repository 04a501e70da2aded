package peer

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// takeOver turns a request into a stream: it opens the near end, answers that the connection is of the protocol now, and lets
// carry pass bytes on between the two until it returns.
func (s *server) takeOver(w http.ResponseWriter, r *http.Request, protocol string, open func() (net.Conn, error), carry func(near, far net.Conn)) {
	if !strings.EqualFold(r.Header.Get("Upgrade"), protocol) {
		fail(w, s.Log, cluster.Errorf(cluster.Invalid, "this endpoint requires a connection upgrade to %s", protocol))
		return
	}
	near, err := open()
	if err != nil {
		fail(w, s.Log, err)
		return
	}
	defer near.Close()
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		fail(w, s.Log, fmt.Errorf("hijack connection: %w", err))
		return
	}
	defer conn.Close()
	fmt.Fprintf(buffered, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", protocol)
	if buffered.Flush() != nil { // the peer has gone
		return
	}
	carry(near, &early{conn, buffered.Reader})
}

// firstBuffer is enough for answers, and for an idle guest.
const firstBuffer = 8 << 10

// Forward passes on what it reads until either side fails or ends. Its buffer grows once it has been full.
func Forward(from io.Reader, to func(piece []byte) error) {
	for b := make([]byte, firstBuffer); ; {
		n, err := from.Read(b)
		if n > 0 && to(b[:n]) != nil || err != nil {
			return
		}
		if n == len(b) && n < spliceBuffer {
			b = make([]byte, spliceBuffer)
		}
	}
}

// early is a connection of which something was read already.
type early struct {
	net.Conn
	in *bufio.Reader
}

// Read gives what was read already first.
func (e *early) Read(p []byte) (int, error) {
	if e.in.Buffered() > 0 {
		return e.in.Read(p)
	}
	return e.Conn.Read(p)
}

// CloseWrite ends this direction.
func (e *early) CloseWrite() error { return closeWrite(e.Conn) }
