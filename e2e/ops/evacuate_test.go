package ops

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Three machines have guests that must not, or must, be together; one guest grows; and one machine loses power for good, as far as
// anybody knows.
func TestOperations_Away(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(small)
	s.Run("servers that belong together leave a drained host together", drainGroup)
	l := s.BootGuest("moved", s.Nodes[1])
	s.Run("it grows, and sees its larger disk", func(s *harness.Cluster) { grow(l.On(s), l) })
	s.Run("groups keep apart and together", checkGroups)
	s.Run("a request for several makes as many", several)
	s.Run("it is evacuated from a dead host, which comes back", func(s *harness.Cluster) { evacuate(l.On(s)) })
}

// The guest moves to a larger flavor, and has all that was on its disk, which is larger now. It stays with that. Its old disk goes.
func grow(l *harness.Guest, of *harness.Guest) {
	l.Device("a root disk of 1 GiB, although its image is smaller", func(d guest.Device) bool { return d.Bytes == 1<<30 })
	before := l.Report()
	l.StockClient(l.Via, "server", "resize", "--flavor", harness.LargeFlavor, l.ID)
	l.AwaitStatus("VERIFY_RESIZE")
	l.Reboots(before)
	l.Device("a root disk of 2 GiB", func(d guest.Device) bool { return d.Bytes == 2<<30 })
	before = l.Report()
	l.ServerCommand("ACTIVE", "resize", "confirm", l.ID)
	l.KeepsRunning(before)
	l.NothingElsewhere()
	of.Server = l.Server
}

// drainGroup empties the host of an affinity group.
func drainGroup(s *harness.Cluster) {
	ids := together(s, 2, map[string]any{"group": newGroup(s, "affinity")})
	from := s.AwaitSettled(ids[0]).Host
	for _, id := range ids {
		s.AwaitSettled(id)
		s.WaitConsole(s.Nodes[0], id, `READY uuid=`+id, harness.BootLimit)
	}
	if said := s.Kilonova(s.Other(from), "node", "drain", from); !strings.Contains(said, from+" is empty") {
		s.T.Errorf("node drain says %q", said)
	}
	if a, b := s.AwaitSettled(ids[0]), s.AwaitSettled(ids[1]); a.Status != "ACTIVE" || b.Status != "ACTIVE" || a.Host != b.Host || a.Host == from {
		s.T.Errorf("%s was drained, and they are on %s (%s) and %s (%s)", from, a.Host, a.Status, b.Host, b.Status)
	}
	s.Kilonova(s.Other(from), "node", "undrain", from)
	s.Remove(s.Nodes[0], ids...)
}

// Three servers that exclude each other, asked for at once through three nodes, are on three nodes, and a fourth finds none; two
// that belong together are on one.
func checkGroups(s *harness.Cluster) {
	apart := newGroup(s, "anti-affinity")
	ids := together(s, 4, map[string]any{"group": apart})
	on, refused := map[string]bool{}, 0
	for _, id := range ids {
		v := s.AwaitSettled(id)
		if v.Status == "ERROR" {
			refused++
			continue
		}
		if on[v.Host] {
			s.T.Errorf("two that exclude each other are on %s", v.Host)
		}
		on[v.Host] = true
	}
	if len(on) != 3 || refused != 1 {
		s.T.Errorf("of four that exclude each other, %d run and %d were refused", len(on), refused)
	}
	s.Remove(s.Nodes[0], ids...)

	ids = together(s, 2, map[string]any{"group": newGroup(s, "affinity")})
	if a, b := s.AwaitSettled(ids[0]), s.AwaitSettled(ids[1]); a.Status != "ACTIVE" || a.Host != b.Host {
		s.T.Errorf("two that belong together are on %s (%s) and %s (%s)", a.Host, a.Status, b.Host, b.Status)
	}
	s.Remove(s.Nodes[0], ids...)
}

func newGroup(s *harness.Cluster, policy string) string {
	s.T.Helper()
	return harness.AnyUUID.FindString(s.StockClient(s.Nodes[0], "server", "group", "create", "--policy", policy, "-f", "value", "-c", "id", policy))
}

// together asks for servers at once, each through another node.
func together(s *harness.Cluster, count int, hints map[string]any) []string {
	s.T.Helper()
	type made struct {
		id  string
		err error
	}
	all := make(chan made, count)
	body := map[string]any{"server": s.PlainServer("grouped"), "os:scheduler_hints": hints}
	for i := range count {
		go func() {
			var answer struct{ Server struct{ ID string } }
			err := s.Do(s.Ctx, s.Nodes[i%len(s.Nodes)], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/servers", Body: body},
				&answer, http.StatusAccepted)
			all <- made{answer.Server.ID, err}
		}()
	}
	var ids []string
	for range count {
		m := <-all
		s.Must(m.err)
		ids = append(ids, m.id)
	}
	return ids
}

// One request makes two to four servers: four, since there is room. A request for more than the quota has is refused whole.
func several(s *harness.Cluster) {
	one := s.PlainServer("several")
	one["min_count"], one["max_count"] = 2, 4
	s.Must(s.Do(s.Ctx, s.Nodes[2], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/servers", Body: map[string]any{"server": one}},
		nil, http.StatusAccepted))
	all, err := s.Servers(s.Nodes[0])
	s.Must(err)
	var ids, names []string
	for _, v := range all {
		if strings.HasPrefix(v.Name, "several") {
			ids, names = append(ids, v.ID), append(names, v.Name)
		}
	}
	slices.Sort(names)
	if want := []string{"several-1", "several-2", "several-3", "several-4"}; !slices.Equal(names, want) {
		s.T.Errorf("the servers are %v, want %v", names, want)
	}
	for _, id := range ids {
		if v := s.AwaitSettled(id); v.Status != "ACTIVE" {
			s.T.Errorf("%s is %s: %+v", v.Name, v.Status, v.Fault)
		}
	}
	s.Remove(s.Nodes[0], ids...)
}

// The guest's host loses power. While it is only silent the guest cannot be evacuated; when the operator says that it is dead, the guest
// is built anew elsewhere, with its ID and address. When the dead host comes back, it does not run the guest, and has no domain for it.
func evacuate(l *harness.Guest) {
	dead := l.Node(l.Host)
	l.Via = l.Other(dead.Name())
	address := l.IP()
	l.Must(dead.Host.PowerCut())
	l.Eventually("the cluster sees that the host is gone", harness.ActiveLimit, func() error {
		members, err := l.Members(l.Ctx, l.Via)
		for _, m := range members {
			if m.Name == dead.Name() && m.State == "down" {
				return nil
			}
		}
		return fmt.Errorf("members: %+v, %v", members, err)
	})
	l.StockClient(l.Via, "compute", "service", "set", "--down", dead.Name(), "nova-compute")
	// "openstack server evacuate" of version 6.0 asks for it, and then falls over the answer that every cloud gives.
	// A newer client would choose microversion 2.95, which leaves the server stopped.
	_, err := l.Client(l.Ctx, l.Via, "nova", "--os-compute-api-version", "2.90", "evacuate", l.ID)
	l.Must(err)
	l.Eventually("the guest is elsewhere", harness.ActLimit, func() error {
		if v := l.Refresh(); v.Host == dead.Name() || v.Status != "ACTIVE" || v.TaskState != "" {
			return fmt.Errorf("it is %s (%s) on %s: %s", v.Status, v.TaskState, v.Host, v.Fault.Message)
		}
		return nil
	})
	l.WaitConsole(l.Via, l.ID, `READY uuid=`+l.ID+` ip=`+address, harness.BootLimit)
	before := l.AwaitGuest(l.Via, l.Refresh()).Report()

	l.Must(dead.PowerOn(l.Ctx))
	l.Must(dead.WaitReady(l.Ctx))
	l.StockClient(l.Via, "compute", "service", "set", "--up", dead.Name(), "nova-compute")
	l.Must(l.WaitEnabled(l.Ctx))
	l.KeepsRunning(before)
	l.NothingElsewhere()
}
