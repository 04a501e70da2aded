package machine

import (
	"encoding/binary"
	"io"
	"net"
	"os"
	"sync"
	"testing"
)

// tappedCable is a network between two hosts on which the test reads and forges frames.
type tappedCable struct {
	ends [2]*os.File // for the hosts

	conns   [2]net.Conn
	writing [2]sync.Mutex

	mu        sync.Mutex
	capturing bool
	frames    [][]byte
}

func newTappedCable(t *testing.T) *tappedCable {
	c := &tappedCable{}
	for i := range c.ends {
		pair := newCable(t)
		conn, err := net.FileConn(pair[1])
		if err != nil {
			t.Fatal(err)
		}
		c.ends[i], c.conns[i] = pair[0], conn
	}
	var relays sync.WaitGroup
	for i := range c.conns {
		relays.Go(func() { c.relay(i) })
	}
	t.Cleanup(func() {
		c.conns[0].Close()
		c.conns[1].Close()
		relays.Wait()
	})
	return c
}

// relay passes on what one host sends. QEMU writes each frame's length before it.
func (c *tappedCable) relay(from int) {
	for {
		var length uint32
		if binary.Read(c.conns[from], binary.BigEndian, &length) != nil {
			return
		}
		frame := make([]byte, length)
		if _, err := io.ReadFull(c.conns[from], frame); err != nil {
			return
		}
		c.mu.Lock()
		if c.capturing {
			c.frames = append(c.frames, frame)
		}
		c.mu.Unlock()
		c.send(1-from, frame)
	}
}

// send gives a frame to a host, as if the other had sent it.
func (c *tappedCable) send(to int, frame []byte) {
	c.writing[to].Lock()
	defer c.writing[to].Unlock()
	_, _ = c.conns[to].Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)) // The host may be gone.
}

// capture returns the frames of both directions that passed while a function ran.
func (c *tappedCable) capture(during func()) [][]byte {
	c.mu.Lock()
	c.capturing, c.frames = true, nil
	c.mu.Unlock()
	during()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.capturing = false
	return c.frames
}
