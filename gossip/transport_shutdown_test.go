package gossip

import (
	"context"
	"net"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/memberlist"
)

// accepting is a transport whose listener has accepted a connection. Like memberlist's, it shuts
// down only when that was taken.
type accepting struct {
	memberlist.NodeAwareTransport
	streams chan net.Conn
}

func (a accepting) StreamCh() <-chan net.Conn { return a.streams }

func (a accepting) Shutdown() error {
	c, _ := net.Pipe()
	a.streams <- c
	return nil
}

// If Shutdown hung, synctest would report a deadlock.
func TestShutdown_TakesAConnectionThatCameAfterTheContextEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		g := &Gossip{config: Config{Transport: accepting{streams: make(chan net.Conn)}}}
		if err := g.listen(ctx, memberlist.DefaultLANConfig(), nil); err != nil {
			t.Fatal(err)
		}
		cancel()
		synctest.Wait()
		if err := g.transport.Shutdown(); err != nil {
			t.Error(err)
		}
	})
}
