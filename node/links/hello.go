package links

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/resume"
)

const helloTimeout = 10 * time.Second

// The purposes of a carrier.
const (
	forOpen = iota + 1
	forMove
	forProbe
)

// hello is the first message on a carrier. The answer is one byte, which is 1 if it was accepted.
type hello struct {
	Purpose byte
	ID      [16]byte // of the connection; the dialer chooses it at random
	Proto   [32]byte // that the connection carries, padded with zeros
}

// connKey includes the node, so that a member can move only its own connections.
type connKey struct {
	node cluster.NodeID
	id   [16]byte
}

var errUnknown = errors.New("the other node does not know the connection")

// greet sends a hello and reads the answer. It closes the carrier if that fails.
func greet(ctx context.Context, c Carrier, h hello) error {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	var accepted bool
	err := binary.Write(c, binary.BigEndian, h)
	if err == nil {
		err = binary.Read(c, binary.BigEndian, &accepted)
	}
	if !stop() {
		return ctx.Err()
	}
	if err == nil && !accepted {
		err = errUnknown
	}
	if err != nil {
		c.Close()
	}
	return err
}

// Accept takes over an incoming carrier of the protocol Proto. If that opens a connection, Accept
// returns it with the protocol that it carries, and otherwise nil. ctx limits the wait for the hello.
func (n *Network) Accept(ctx context.Context, c Carrier) (*Conn, string) {
	var h hello
	stop := context.AfterFunc(ctx, func() { c.Close() })
	if err := binary.Read(c, binary.BigEndian, &h); !stop() || err != nil {
		c.Close()
		return nil, ""
	}
	key := connKey{c.Node, h.ID}
	n.opening.Lock() // A move may follow the answer at once, and must find the connection.
	defer n.opening.Unlock()
	known, exists := n.accepted.Load(key)
	ok := h.Purpose == forProbe || h.Purpose == forMove && exists || h.Purpose == forOpen && !exists
	if err := binary.Write(c, binary.BigEndian, ok); err != nil || !ok {
		c.Close()
		return nil, ""
	}
	if h.Purpose == forOpen {
		conn := &Conn{Conn: resume.New(c), Node: c.Node}
		n.accepted.Store(key, conn)
		n.start(func() {
			n.await(conn)
			n.accepted.Delete(key)
		})
		return conn, string(bytes.TrimRight(h.Proto[:], "\x00"))
	}
	n.start(func() {
		defer context.AfterFunc(n.ctx, func() { c.Close() })()
		if h.Purpose == forMove {
			known.(*Conn).Follow(c)
		} else {
			n.discardProbes(c)
		}
	})
	return nil, ""
}

// discardProbes reads rarely, because the kernel has already answered.
func (n *Network) discardProbes(c Carrier) {
	defer c.Close()
	for buffer := make([]byte, 1024); backoff.Sleep(n.ctx, time.Second); {
		if _, err := c.TCP.Read(buffer); err != nil {
			return
		}
	}
}
