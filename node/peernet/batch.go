package peernet

import (
	"cmp"
	"crypto/tls"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

const (
	recordBytes = 16 << 10  // the most that a TLS record holds
	batchBytes  = 256 << 10 // of records that are sent together
)

// batchedConn is a TLS connection for streams of disks and memory. crypto/tls makes one system call for each
// record that it sends, and returns one record from each Read, which its caller then writes with another.
// This connection sends and returns many at once.
type batchedConn struct {
	*tls.Conn
	wire *wire

	reading, writing sync.Mutex
	sending          atomic.Bool // a batch is being written
}

// wire is the connection below a batchedConn's TLS.
type wire struct {
	net.Conn
	polling bool // Read does not wait; guarded by batchedConn.reading

	mu     sync.Mutex
	batch  *[]byte // unless nil, Write adds to it
	failed error   // a batch was not sent whole, and TLS does not know that
}

var batches = sync.Pool{New: func() any { return new([]byte) }}

func batched(conn *tls.Conn) *batchedConn {
	return &batchedConn{Conn: conn, wire: conn.NetConn().(*wire)}
}

func (c *batchedConn) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(p) <= recordBytes {
		return c.Conn.Write(p)
	}
	c.sending.Store(true)
	defer c.sending.Store(false)
	for part := range slices.Chunk(p, batchBytes) {
		c.wire.collect()
		_, err := c.Conn.Write(part)
		if err := cmp.Or(c.wire.flush(), err); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// Read waits for one record. After a full one, it adds those that have already arrived.
func (c *batchedConn) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	n, err := c.Conn.Read(p)
	if err != nil || n < recordBytes {
		return n, err
	}
	c.wire.polling = true
	for more := 0; err == nil && n < len(p); n += more {
		more, err = c.Conn.Read(p[n:]) // TLS returns any error but a timeout again from the next Read.
	}
	c.wire.polling = false
	return n, nil
}

// Close interrupts a Write, as tls.Conn does, and does not wait to send an alert behind it.
func (c *batchedConn) Close() error {
	if c.sending.Load() {
		return c.wire.Close()
	}
	return c.Conn.Close()
}

func (w *wire) collect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.batch = batches.Get().(*[]byte)
}

func (w *wire) flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed == nil {
		_, w.failed = w.Conn.Write(*w.batch)
	}
	*w.batch = (*w.batch)[:0]
	batches.Put(w.batch)
	w.batch = nil
	return w.failed
}

func (w *wire) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.failed != nil:
		return 0, w.failed
	case w.batch == nil:
		return w.Conn.Write(p)
	}
	*w.batch = append(*w.batch, p...)
	return len(p), nil
}

// Read reports a timeout if it must not wait and there are no bytes. It leaves the end of the
// connection to a Read that may wait.
func (w *wire) Read(p []byte) (n int, err error) {
	if !w.polling {
		return w.Conn.Read(p)
	}
	if socket, ok := w.Conn.(syscall.Conn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Read(func(fd uintptr) bool {
				n, err = syscall.Read(int(fd), p)
				return true
			})
			if err != nil && err != syscall.EAGAIN && err != syscall.EINTR { // The kernel reports it only once.
				return 0, os.NewSyscallError("read", err)
			}
		}
	}
	if n <= 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return n, nil
}
