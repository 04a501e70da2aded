package routing

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/internal/testenv"
)

// fakeUpstream answers the probes of all routers but the broken one, unless it is down.
type fakeUpstream struct {
	down   bool
	waits  bool // spanning tree blocks the link
	broken int
	probes int
}

type fakeProbe struct {
	*fakeUpstream
	router int
}

func (p fakeProbe) upstream() string { return "gateway" }
func (p fakeProbe) send() bool       { p.probes++; return false }
func (p fakeProbe) settling() bool   { return p.waits }
func (p fakeProbe) answered() bool   { return !p.down && p.broken != p.router }

// roundsUntil runs rounds until a number of routers is dead, and returns how many it took.
func roundsUntil(t *testing.T, m *uplinkMonitor, dead int) int {
	t.Helper()
	for n := 1; n < 1000; n++ {
		if m.round(); len(m.deadRouters()) == dead {
			return n
		}
	}
	t.Fatalf("the dead routers are %q, want %d", m.deadRouters(), dead)
	return 0
}

// A hundred routers share a gateway. It fails and returns, and then one router alone loses it.
func TestUplinks_RoutersShareTheirProbes(t *testing.T) {
	u, changes := &fakeUpstream{}, 0
	m := newUplinkMonitor(slog.New(slog.DiscardHandler), func() { changes++ })
	for i := 1; i <= 100; i++ {
		m.watch(fmt.Sprint(i), fakeProbe{u, i})
	}
	for range 10 {
		m.round()
	}
	if u.probes != 10 || changes != 0 {
		t.Errorf("10 rounds took %d probes and reported %d changes", u.probes, changes)
	}
	u.down = true
	if n := roundsUntil(t, m, 100); n != maxMisses {
		t.Errorf("the failure was found after %d rounds", n)
	}
	u.down = false
	if n := roundsUntil(t, m, 0); n != 1 || changes != 2 {
		t.Errorf("the recovery was found after %d rounds, with %d changes", n, changes)
	}
	u.broken = 42
	if roundsUntil(t, m, 1); m.deadRouters()[0] != "42" {
		t.Errorf("the dead routers are %q", m.deadRouters())
	}
	m.watch("42", nil)
	roundsUntil(t, m, 0)
}

// A gateway that does not exist must not make its router move every few seconds for ever.
func TestUplinks_AGatewayThatNeverAnsweredIsReportedEverLater(t *testing.T) {
	m := newUplinkMonitor(slog.New(slog.DiscardHandler), nil)
	var took []int
	for range 3 {
		m.watch("r", fakeProbe{&fakeUpstream{down: true}, 1})
		took = append(took, roundsUntil(t, m, 1))
		m.watch("r", nil)
	}
	if want := []int{11, 21, 41}; !slices.Equal(took, want) {
		t.Errorf("the reports took %v rounds, want %v", took, want)
	}
}

// The gateway host's cable to the provider network is pulled and put back.
func TestDeadUplinks_FollowsTheProviderLink(t *testing.T) {
	testenv.Slow(t)
	for name, skip := range map[string]int{"ARP": 0, "neighbour discovery": 1} {
		t.Run(name, func(t *testing.T) {
			c := newCloud(t, 1)
			h := c.hosts[0]
			c.external = c.external[skip:]
			c.addRouter(10, h, 1)
			c.addRouter(11, h, 2)
			c.apply()
			eventually(t, "the gateway has answered", func() bool {
				h.routers.uplinks.mu.Lock()
				defer h.routers.uplinks.mu.Unlock()
				return h.routers.uplinks.watched["router10"].group.seen
			})
			if dead := h.routers.DeadUplinks(); len(dead) > 0 {
				t.Errorf("the dead routers are %q", dead)
			}
			c.cut(h, "x")
			eventually(t, "both routers are dead", func() bool { return len(h.routers.DeadUplinks()) == 2 })
			must(t, c.Wire.LinkSetUp(ht.Link(t, c.Wire, "x1")))
			eventually(t, "both routers are alive", func() bool { return len(h.routers.DeadUplinks()) == 0 })
		})
	}
}

// Spanning tree blocks a new link for longer than a gateway gets for its first answer. The router
// stays. Once the link has worked, the same blocking is an outage.
func TestUplinks_ANewLinkMayWaitForSpanningTree(t *testing.T) {
	u := &fakeUpstream{down: true, waits: true}
	m := newUplinkMonitor(slog.New(slog.DiscardHandler), nil)
	m.watch("1", fakeProbe{u, 1})
	for range 3 * maxFirstMisses {
		if m.round(); len(m.deadRouters()) > 0 {
			t.Fatal("the uplink is dead while spanning tree blocks it")
		}
	}
	u.down = false
	m.round()
	u.down = true
	if rounds := roundsUntil(t, m, 1); rounds != maxMisses {
		t.Errorf("an outage was found after %d rounds, want %d", rounds, maxMisses)
	}
}
