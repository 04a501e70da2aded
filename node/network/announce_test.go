package network

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
)

// quietCluster is a state that does not change, and that takes no commands.
type quietCluster struct{ fixedView }

func (q quietCluster) Read(context.Context) (*cluster.View, error) { return q.view, nil }

func (quietCluster) Propose(context.Context, cluster.Command) (cluster.Result, error) {
	return cluster.Result{}, errors.ErrUnsupported
}

// A host has a cable to each of two switches, and loses the active one. The switch above them learns the
// new way to a guest that sends nothing. Without bonding in the kernel, the test changes the cable itself.
func TestLoop_AnnouncesAnIdleGuestAfterAFailover(t *testing.T) {
	lab, c := ht.New(t), newTestCluster(t)
	h := lab.AddHost()
	bond := h.Bond()

	c.changeNode(0, func(n *cluster.Node) { n.Bridges["wan"] = ht.ProviderBridge })
	c.addGuest("idle", "public", "n1")
	mac := c.port("n1", "public", "idle").MAC
	l := New(Config{
		Node: "n1", Cluster: quietCluster{fixedView{view: c.state.View()}}, Log: slog.New(slog.DiscardHandler), Dir: h.Dir, GuestVeths: true,
		Tunnel: TunnelSettings{Bind: h.Tunnel}, Bridges: map[string]string{"wan": ht.ProviderBridge}, Up: func(cluster.NodeID) bool { return true },
		Metadata: func(string) http.Handler { return http.NotFoundHandler() }, Changed: func() {},
	})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { l.Run(ctx) })
	defer func() { stop(); running.Wait() }()

	learns := func(cable int, meanwhile func() error) time.Duration {
		var err error
		for begin := time.Now(); time.Since(begin) < time.Minute; time.Sleep(10 * time.Millisecond) {
			if bond.LeadsTo(cable, mac) {
				return time.Since(begin)
			}
			err = meanwhile()
		}
		t.Fatalf("the switch has not learned the guest on cable %d: %v; the problems are %q", cable, err, l.allProblems())
		return 0
	}
	learns(0, func() error { return l.host.Announce(ctx) }) // It fails until the loop has built the network.
	if bond.PlugSecondCable(); bond.Real {
		time.Sleep(10 * time.Second) // Any round of announcements from the start ends, so the time is the failover's own.
	}
	bond.PullFirstCable()
	t.Logf("with a bond: %t; the switch has learned the new way after %v", bond.Real, learns(1, func() error { return nil }))
}
