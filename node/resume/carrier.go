package resume

import (
	"io"
	"net"
	"slices"
	"syscall"
)

type carrier struct {
	net.Conn
	sent int // how many of Conn.out.frames were written to it
}

// Move continues the connection on another carrier. The old one stays open until the other end has
// followed, because that end would take its closing for the end of the connection.
func (c *Conn) Move(to net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.carrier == nil {
		to.Close()
		return
	}
	c.former = append(c.former, c.carrier.Conn)
	c.attach(to, c.moves+1)
}

// Follow waits until the other end has moved to a carrier, and then moves there too. It changes
// nothing if the other end abandons that carrier, or has already made a later move.
func (c *Conn) Follow(to net.Conn) {
	first, err := readFrame(to)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil || c.carrier == nil || first.kind() != kindAck || first.position() <= c.moves {
		to.Close()
		return
	}
	c.carrier.Close()
	c.attach(to, first.position())
	if err := c.accept(first); err != nil {
		c.end(err)
	}
}

func (c *Conn) attach(to net.Conn, moves uint64) {
	k := &carrier{Conn: to}
	c.carrier, c.moves = k, moves
	c.sendable.Broadcast()
	c.workers.Go(func() { c.send(k) })
	c.workers.Go(func() { c.receive(k) })
}

func (c *Conn) ackDue() bool { return c.in.start-c.told >= ackEvery }

// send writes to a carrier while it is the present one. It leaves errors to receive, which gets
// them after the data that has already arrived.
func (c *Conn) send(k *carrier) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for first := true; c.carrier == k; first = false {
		var f frame
		switch {
		case first || c.ackDue():
			f = newFrame(kindAck, c.moves, c.in.start, nil)
		case k.sent < len(c.out.frames):
			f = c.out.frames[k.sent]
			k.sent++
		default:
			c.sendable.Wait()
			continue
		}
		c.told = max(c.told, f.ack())
		c.inFlight = append(c.inFlight, &f[0])
		c.mu.Unlock()
		_, err := k.Write(f)
		c.mu.Lock()
		i := slices.Index(c.inFlight, &f[0])
		c.inFlight = slices.Delete(c.inFlight, i, i+1)
		if err != nil {
			return
		}
	}
}

// receive reads from a carrier while it is the present one. The window limits what it has to hold.
func (c *Conn) receive(k *carrier) {
	for present := true; present; {
		f, err := readFrame(k)
		c.mu.Lock()
		if present = c.carrier == k; present {
			c.closeFormer()
			if err == nil {
				err = c.accept(f)
			}
			if err != nil {
				c.end(err)
			}
		}
		c.mu.Unlock()
	}
}

// accept takes a frame from the other end. An error ends the connection.
func (c *Conn) accept(f frame) error {
	if f.ack() > c.out.end {
		return errProtocol
	}
	for c.out.start < f.ack() {
		if read := c.out.pop(); !slices.Contains(c.inFlight, &read[0]) {
			read.release()
		}
		c.carrier.sent = max(0, c.carrier.sent-1)
		c.out.changed.Broadcast()
	}
	switch {
	case f.kind() == kindAck, f.position() < c.in.end: // The latter also came on a former carrier.
	case f.position() > c.in.end, f.end()-c.in.start > window+2*maxFrame:
		return errProtocol
	case f.kind() == kindClose:
		return io.EOF
	case f.kind() == kindCloseWrite, c.in.err != nil:
		c.in.end = f.end()
		c.in.finish(io.EOF)
	default:
		c.in.push(f)
		c.in.changed.Broadcast()
	}
	return nil
}

func (c *Conn) closeFormer() {
	for _, old := range c.former {
		old.Close()
	}
	c.former = nil
}

// end closes the carriers. Read returns err after the data that has arrived.
func (c *Conn) end(err error) {
	if c.carrier == nil {
		return
	}
	c.closeFormer()
	c.carrier.Close()
	c.carrier, c.out.frames = nil, nil
	c.in.finish(err)
	c.out.finish(syscall.ECONNRESET)
	c.sendable.Broadcast()
	if c.lingering != nil {
		c.lingering.Stop()
	}
	close(c.done)
}
