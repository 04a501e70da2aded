package mirror

import (
	"context"
	"net"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

// copier copies one disk of a replica to another file. It always sends what the replica has at that moment, and
// one step at a time, so no step can undo a later one.
type copier struct {
	// dial connects to both. It reads through the given stream of the replica, or through any if that is nil.
	dial func(ctx context.Context, replica net.Conn) (*copierLink, error)

	turn   chan struct{} // holds a token of who uses the fields below
	link   *copierLink   // nil: not connected
	closed bool
}

func newCopier(dial func(context.Context, net.Conn) (*copierLink, error)) copier {
	return copier{dial: dial, turn: make(chan struct{}, 1)}
}

// copierLink is a virt.ReplicaCopier with its streams to the other file.
type copierLink struct {
	virt.ReplicaCopier
	pair
}

func (l *copierLink) close() {
	l.pair.close()
	l.Close()
}

// forward sends writes that wait for the other file. It reconnects if it has to, for a short time.
func (d *copier) forward(ctx context.Context, replica net.Conn, ranges []virt.Extent) error {
	ctx, cancel := context.WithTimeout(ctx, forwardWithin)
	defer cancel()
	for pause := time.Duration(0); ; pause = restartGrace {
		err := d.use(ctx, replica, func(c virt.ReplicaCopier) error { return c.Copy(ranges) })
		if err == nil || !backoff.Sleep(ctx, pause) {
			return err
		}
	}
}

// use calls do with a connection, which the end of ctx interrupts.
func (d *copier) use(ctx context.Context, replica net.Conn, do func(virt.ReplicaCopier) error) (err error) {
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if d.closed {
		return net.ErrClosed
	}
	if d.link == nil {
		if d.link, err = d.dial(ctx, replica); err != nil {
			return err
		}
	}
	stop := context.AfterFunc(ctx, d.link.close)
	err = do(d.link.ReplicaCopier)
	if !stop() || err != nil {
		d.link.close()
		d.link = nil
	}
	return err
}

// close returns when nothing is sent any more.
func (d *copier) close() {
	d.turn <- struct{}{}
	defer func() { <-d.turn }()
	if d.closed = true; d.link != nil {
		d.link.close()
	}
}

// nextStep returns the ranges of a copy's next step. rest returns those after it, in the memory of unread.
func nextStep(unread []virt.Extent) (step []virt.Extent, rest func() []virt.Extent) {
	considered := min(len(unread), stepRanges)
	step, after := nbd.Split(unread[:considered], stepBytes)
	return step, func() []virt.Extent {
		unread = unread[considered-len(after):]
		copy(unread, after) // The step may have ended within a range.
		return unread
	}
}
