package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// fakeSwitch records what a node's switch is told, and whether the guest ran on that node then.
type fakeSwitch struct {
	host *host
	fail error // of everything but Ready

	mu    sync.Mutex
	calls []string
}

func (s *fakeSwitch) record(call string) {
	if s.host.power(s.host.id) == virt.PowerRunning {
		call += " while running"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, call)
}

func (s *fakeSwitch) Ready(context.Context, cluster.InstanceID) error {
	s.record("ready")
	return nil
}

func (s *fakeSwitch) Connections(context.Context, cluster.InstanceID) ([]byte, error) {
	return []byte("connections"), s.fail
}

func (s *fakeSwitch) AddConnections(_ context.Context, _ cluster.InstanceID, data []byte) error {
	s.record(string(data))
	return s.fail
}

func (s *fakeSwitch) GuestAt(_ context.Context, _ cluster.InstanceID, at cluster.NodeID) error {
	s.record(map[cluster.NodeID]string{n1: "at n1", n2: "at n2"}[at])
	return s.fail
}

// saw checks that the switch got these calls in this order, among others.
func (s *fakeSwitch) saw(want ...string) {
	s.host.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	rest := s.calls
	for _, call := range want {
		i := slices.Index(rest, call)
		if i < 0 {
			s.host.t.Errorf("the switch of %s got %q, want %q among them", s.host.id, slices.Compact(s.calls), want)
			return
		}
		rest = rest[i+1:]
	}
}

func (x wire) AddConnections(ctx context.Context, destination cluster.NodeID, m peer.Move, data []byte) error {
	h, err := x.other(destination, &m)
	if err != nil {
		return err
	}
	return h.destination.AddConnections(ctx, m, data)
}

func (x wire) SwitchOver(ctx context.Context, destination cluster.NodeID, m peer.Move) error {
	h, err := x.other(destination, &m)
	if err != nil {
		return err
	}
	return h.destination.SwitchOver(ctx, m)
}

// withSwitches runs a test whose instance is on a private network.
func withSwitches(t *testing.T, fail error, test func(w *world, source, destination *fakeSwitch)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{cloud: newCloud(t), hosts: map[cluster.NodeID]*host{}}
		var switches []*fakeSwitch
		for _, id := range []cluster.NodeID{n1, n2} {
			view, _ := w.Latest()
			n, _ := view.Node(id)
			ready := *n
			ready.Host.Network = cluster.HostNetwork{Ready: true, MTU: 1500}
			w.must(&cluster.UpdateNode{Node: ready})
			defer w.add(id)()
		}
		for _, id := range []cluster.NodeID{n1, n2} {
			h := w.hosts[id]
			switches = append(switches, &fakeSwitch{host: h, fail: fail})
			h.stop()
			h.network = switches[len(switches)-1]
			h.start()
		}
		w.must(&cluster.PutNetwork{Network: cluster.Network{ID: "net", Project: "p1", Type: cluster.NetworkVXLAN, MTU: 1450}})
		w.must(&cluster.PutPort{Port: cluster.Port{ID: "port", Project: "p1", Network: "net", MAC: "fa:00:00:00:00:01"}})
		w.ports = []cluster.NewPort{{Existing: "port"}}
		w.create()
		test(w, switches[0], switches[1])
	})
}

// The destination has the port, the connections and the traffic before the guest runs there.
func TestHandover_PrecedesTheGuest(t *testing.T) {
	withSwitches(t, nil, func(w *world, source, destination *fakeSwitch) {
		w.hosts[n1].sim.SetFault(sim.OpMigrate, sim.Fault{Slow: 10 * time.Second, At: 1})
		w.begin(cluster.OpLive, n2)
		w.settle(time.Hour)
		w.alive(n2, virt.PowerRunning)
		source.saw("ready", "at n2")
		destination.saw("ready", "connections", "at n2")
	})
}

// In post-copy the guest resumes long before the migration ends, and its traffic goes first.
func TestHandover_PrecedesPostCopy(t *testing.T) {
	withSwitches(t, nil, func(w *world, source, destination *fakeSwitch) {
		w.halve()
		source.saw("at n2")
		destination.saw("ready", "connections", "at n2", "at n2 while running")
	})
}

// A migration fails, and the source's switch is told that the guest is still there.
func TestHandover_IsRolledBack(t *testing.T) {
	withSwitches(t, nil, func(w *world, source, _ *fakeSwitch) {
		w.hosts[n1].sim.SetFault(sim.OpMigrate, sim.Fault{Fail: 1, At: 50})
		w.begin(cluster.OpLive, n2)
		w.settle(time.Minute)
		w.alive(n1, virt.PowerRunning)
		source.saw("at n1 while running")
	})
}

// Both switches refuse everything that a migration tells them. The guest moves all the same.
func TestHandover_NeverStopsAMigration(t *testing.T) {
	withSwitches(t, fmt.Errorf("netlink: %w", errors.ErrUnsupported), func(w *world, _, _ *fakeSwitch) {
		w.begin(cluster.OpLive, n2)
		w.settle(time.Minute)
		w.alive(n2, virt.PowerRunning)
	})
}
