package resume

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// linger is how long a closed connection tries to deliver what was written to it.
const linger = time.Minute

// Conn is a net.Conn that can move between carriers. Its addresses are those of the first one.
type Conn struct {
	local, remote net.Addr
	done          chan struct{}
	workers       sync.WaitGroup
	writing       sync.Mutex // keeps concurrent writes from interleaving

	mu        sync.Mutex
	sendable  sync.Cond
	carrier   *carrier   // nil once the connection has ended
	former    []net.Conn // carriers that the other end may still use
	moves     uint64
	in, out   queue
	offset    int     // of the first unread byte in the payload of in.frames[0]
	told      uint64  // the last acknowledgement that was sent
	inFlight  []*byte // the frames that are being written to a carrier, and so cannot be reused
	lingering *time.Timer
}

// queue holds the frames of one direction that have not been read yet.
type queue struct {
	frames     []frame
	start, end uint64 // positions
	err        error  // why no more data is added
	changed    sync.Cond
	deadline   time.Time
	timer      *time.Timer
}

func (q *queue) push(f frame) { q.frames, q.end = append(q.frames, f), f.end() }

func (q *queue) pop() frame {
	f := q.frames[0]
	q.frames[0], q.frames, q.start = nil, q.frames[1:], f.end()
	return f
}

func (q *queue) finish(err error) {
	if q.err == nil {
		q.err = err
	}
	q.changed.Broadcast()
}

func (q *queue) expired() bool { return !q.deadline.IsZero() && time.Until(q.deadline) <= 0 }

func (q *queue) setDeadline(t time.Time) error {
	q.changed.L.Lock()
	defer q.changed.L.Unlock()
	if q.timer != nil {
		q.timer.Stop()
	}
	if q.deadline = t; !t.IsZero() {
		q.timer = time.AfterFunc(time.Until(t), func() {
			q.changed.L.Lock()
			defer q.changed.L.Unlock()
			q.changed.Broadcast()
		})
	}
	return nil
}

// New starts a connection on its first carrier. Both ends call it.
func New(first net.Conn) *Conn {
	c := &Conn{local: first.LocalAddr(), remote: first.RemoteAddr(), done: make(chan struct{})}
	c.sendable.L, c.in.changed.L, c.out.changed.L = &c.mu, &c.mu, &c.mu
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attach(first, 0)
	return c
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.in.frames) == 0 && c.in.err == nil && !c.in.expired() {
		c.in.changed.Wait()
	}
	switch {
	case c.in.expired():
		return 0, os.ErrDeadlineExceeded
	case len(c.in.frames) == 0:
		return 0, c.in.err
	}
	for n < len(p) && len(c.in.frames) > 0 {
		unread := c.in.frames[0][headerSize+c.offset:]
		copied := copy(p[n:], unread)
		n, c.offset = n+copied, c.offset+copied
		if copied == len(unread) {
			c.in.pop().release()
			c.offset = 0
		}
	}
	if c.ackDue() {
		c.sendable.Broadcast()
	}
	return n, nil
}

// Write implements net.Conn. As with TCP, it returns when the data is buffered.
func (c *Conn) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	for n < len(p) {
		switch {
		case c.out.err != nil:
			return n, c.out.err
		case c.out.expired():
			return n, os.ErrDeadlineExceeded
		case c.out.end-c.out.start >= window:
			c.out.changed.Wait()
		default:
			size := min(len(p)-n, maxPayload)
			c.enqueue(kindData, p[n:n+size])
			n += size
		}
	}
	return n, nil
}

func (c *Conn) enqueue(kind byte, payload []byte) {
	c.out.push(newFrame(kind, c.out.end, c.in.start, payload))
	c.sendable.Broadcast()
}

// CloseWrite makes the other end read io.EOF. The other direction continues.
func (c *Conn) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.err == nil {
		c.enqueue(kindCloseWrite, nil)
		c.out.finish(io.ErrClosedPipe)
	}
	return nil
}

// Close implements net.Conn. What was written is still delivered, if necessary after a move.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lingering == nil && c.carrier != nil {
		c.enqueue(kindClose, nil)
		c.lingering = time.AfterFunc(linger, c.Reset)
	}
	c.in.frames, c.in.err = nil, net.ErrClosed
	c.in.changed.Broadcast()
	c.out.finish(net.ErrClosed)
	return nil
}

// Reset ends the connection at once, and drops what it has not delivered.
func (c *Conn) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.end(syscall.ECONNRESET)
}

// Done is closed when the connection has ended and needs no carrier any more.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Wait returns when the connection and its goroutines have ended.
func (c *Conn) Wait() {
	<-c.done
	c.workers.Wait()
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	_ = c.in.setDeadline(t)
	return c.out.setDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.in.setDeadline(t) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.out.setDeadline(t) }
