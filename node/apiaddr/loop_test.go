package apiaddr

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/node/loop"
)

const step = 250 * time.Millisecond

// testCluster is three hosts with one state and one clock, which only run advances.
type testCluster struct {
	t     *testing.T
	state *resttest.Backend
	now   time.Duration
	hosts []*testHost
}

// testHost is a host's kernel, its daemon and its connection to the cluster.
type testHost struct {
	c       *testCluster
	id      cluster.NodeID
	loop    *Loop
	expires time.Duration // of the address in the kernel
	stale   *cluster.View // its view while it is cut off
	frozen  bool
	broken  bool         // it fails to add the address
	unsent  []cluster.Op // proposed while it was cut off; they arrive later
}

func newTestCluster(t *testing.T) *testCluster {
	c := &testCluster{t: t, state: resttest.NewBackend(t), now: time.Hour}
	for i := range 3 {
		n := cluster.Node{
			ID: cluster.NodeID(fmt.Sprint("n", i)), Name: fmt.Sprint("host", i), Address: fmt.Sprint("192.0.2.", i+1),
			Commands: cluster.CommandVersion,
		}
		if i == 0 {
			c.must(&cluster.InitCluster{
				Authority: cluster.Authority{ClusterID: "c"}, Node: n, Roles: []cluster.Role{{ID: "r", Name: cluster.RoleAdmin}},
				Project: cluster.Project{ID: "p", Name: "p"}, Admin: cluster.User{ID: "u", Name: "u"}, APIAddress: "192.0.2.100",
			})
			c.must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 2, Expires: cluster.At(time.Now().Add(time.Hour))}})
		} else {
			c.must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: n})
		}
		h := &testHost{c: c, id: n.ID}
		h.restart()
		c.hosts = append(c.hosts, h)
	}
	c.run(time.Second)
	return c
}

func (c *testCluster) apply(op cluster.Op) cluster.Result {
	res, err := loop.Submit(context.Background(), c.state, cluster.Command{Op: op})
	if err != nil && res.Err == nil {
		c.t.Fatal(err)
	}
	return res
}

func (c *testCluster) must(op cluster.Op) {
	c.t.Helper()
	if err := c.apply(op).Err; err != nil {
		c.t.Fatal(err)
	}
}

func (c *testCluster) setAddress(address string) {
	s := c.state.Local().Settings()
	s.APIAddress = address
	c.must(&cluster.PutSettings{Settings: s})
}

// run lets time pass, and fails if two hosts ever have the address.
func (c *testCluster) run(d time.Duration) {
	c.t.Helper()
	for end := c.now + d; c.now < end; c.now += step {
		for _, h := range c.hosts {
			if !h.frozen {
				view, _ := h.Latest()
				h.loop.pass(c.t.Context(), view)
				c.answering()
			}
		}
	}
}

func (c *testCluster) answering() (found *testHost) {
	c.t.Helper()
	for _, h := range c.hosts {
		if c.now < h.expires {
			if found != nil {
				c.t.Fatalf("%s and %s both have the address", found.id, h.id)
			}
			found = h
		}
	}
	return found
}

// wantMoved checks that a host other than old answers within a time.
func (c *testCluster) wantMoved(old *testHost, within time.Duration) {
	c.t.Helper()
	c.run(within)
	if h := c.answering(); h == nil || h == old {
		c.t.Fatalf("the address did not move within %v: %+v", within, c.state.Local().APIHolder())
	}
}

type testListener struct{ net.Listener }

func (testListener) Close() error { return nil }

func (h *testHost) restart() {
	h.loop = New(Config{
		Node: h.id, Cluster: h, Clock: func() time.Duration { return h.c.now }, Log: slog.New(slog.DiscardHandler),
		Find:   func(netip.Addr) (Address, error) { return h, nil },
		Listen: func(netip.Addr) (net.Listener, error) { return testListener{}, nil },
		Serve:  func(net.Listener) {},
		Silent: func() map[cluster.NodeID]bool {
			silent := map[cluster.NodeID]bool{}
			for _, other := range h.c.hosts {
				silent[other.id] = other != h && (other.frozen || other.stale != nil || h.stale != nil)
			}
			return silent
		},
		Answers: func(context.Context, cluster.NodeID) bool { return false },
	})
}

var errCutOff = errors.New("no quorum")

func (h *testHost) Latest() (*cluster.View, <-chan struct{}) {
	if h.stale != nil {
		return h.stale, nil
	}
	return h.c.state.Local(), nil
}

func (h *testHost) Read(context.Context) (*cluster.View, error) {
	if h.stale != nil {
		return nil, errCutOff
	}
	return h.c.state.Local(), nil
}

func (h *testHost) Propose(_ context.Context, c cluster.Command) (cluster.Result, error) {
	if h.stale != nil {
		h.unsent = append(h.unsent, c.Op)
		return cluster.Result{}, errCutOff
	}
	return h.c.apply(c.Op), nil
}

// Hold expires as late as the kernel may.
func (h *testHost) Hold(lifetime time.Duration) error {
	if h.broken {
		return errors.New("no such device")
	}
	h.expires = h.c.now + lifetime + lifetime/8 + time.Second
	return nil
}

func (h *testHost) Announce() error { return nil }
func (h *testHost) Release() error  { h.expires = 0; return nil }

func TestLoop_MovesTheAddressAfterItExpiredOnALostHolder(t *testing.T) {
	for name, fail := range map[string]func(*testHost){
		"frozen":  func(h *testHost) { h.frozen = true },
		"cut off": func(h *testHost) { h.stale = h.c.state.Local() },
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCluster(t)
			old := c.answering()
			fail(old)
			c.wantMoved(old, takeoverWait+2*time.Second)
			old.frozen, old.stale = false, nil
			c.wantMoved(old, time.Minute)
		})
	}
}

func TestLoop_HandsTheAddressOverWithoutWaiting(t *testing.T) {
	for name, leave := range map[string]func(*testHost){
		"shutdown": func(h *testHost) { h.loop.shutDown(); h.frozen = true },
		"failure":  func(h *testHost) { h.broken = true },
		"drain": func(h *testHost) {
			h.c.must(&cluster.SetNodeService{ID: h.id, Service: cluster.ServiceState{Draining: true}})
		},
		"removal":       func(h *testHost) { h.c.must(&cluster.RemoveNode{ID: h.id}) },
		"declared dead": func(h *testHost) { h.c.must(&cluster.LoseNode{Node: h.id}) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCluster(t)
			old := c.answering()
			leave(old)
			c.wantMoved(old, 2*time.Second)
		})
	}
}

func TestLoop_ReleasesAnAddressThatIsUnset(t *testing.T) {
	c := newTestCluster(t)
	c.setAddress("")
	c.run(time.Second)
	if h := c.state.Local().APIHolder(); c.answering() != nil || h.Node != "" {
		t.Fatalf("the address is still held: %+v", h)
	}
	c.setAddress("192.0.2.101")
	c.wantMoved(nil, time.Second)
}

// Hosts freeze, restart, drain and are cut off at random, and their commands arrive late. No two
// hosts ever have the address, and one has it once the faults end.
func TestLoop_NeverHasTwoHoldersUnderRandomFaults(t *testing.T) {
	for seed := range uint64(20) {
		c, r := newTestCluster(t), rand.New(rand.NewPCG(seed, 0))
		for range 100 {
			switch h := c.hosts[r.IntN(len(c.hosts))]; r.IntN(8) {
			case 0:
				h.frozen = true
			case 1:
				h.stale, _ = h.Latest()
			case 2:
				h.restart()
			case 3:
				h.loop.shutDown()
				h.restart()
			case 4:
				c.must(&cluster.SetNodeService{ID: h.id, Service: cluster.ServiceState{Draining: r.IntN(2) == 0}})
			case 5:
				for _, op := range h.unsent {
					c.apply(op)
				}
				h.unsent = nil
			default:
				h.frozen, h.stale = false, nil
			}
			c.run(time.Duration(r.IntN(16)) * step)
		}
		for _, h := range c.hosts {
			h.frozen, h.stale = false, nil
		}
		c.wantMoved(nil, 3*takeoverWait)
	}
}

// The holder still reaches the cluster over its data link, but clients do not reach the holder.
func TestLoop_LeavesAHolderWhoseManagementLinkIsDown(t *testing.T) {
	c := newTestCluster(t)
	old := c.answering()
	c.must(&cluster.ReportLinks{Links: cluster.NodeLinks{Node: old.id, DataAddress: "198.51.100.1", Management: cluster.LinkStatus{Down: true}}})
	c.wantMoved(old, 3*time.Second)
	c.wantMoved(old, time.Minute)
}
