package lead

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/placement"
)

// book is the leader's replica in a test: the state, in memory.
type book struct {
	*resttest.Backend
	t      *testing.T
	mu     sync.Mutex
	refuse *cluster.Error // what every proposal is answered with

	proposals int
	behind    time.Duration // how far the state's clock is behind the leader's
}

const soleNode cluster.NodeID = "6a3c8a52-0000-4000-8000-000000000001"

func newBook(t *testing.T) *book {
	b := &book{t: t, Backend: resttest.NewBackend(t)}
	b.apply(&cluster.InitCluster{
		PlainTunnels: true,
		Authority: cluster.Authority{ClusterID: "c1", CACert: []byte("c"), CAKey: []byte("k"), GossipKeys: [][]byte{make([]byte, 32)},
			TokenKeys: []cluster.SigningKey{{ID: "k", Seed: make([]byte, 32)}}},
		Node: cluster.Node{ID: soleNode, Name: "n1", Address: "192.0.2.1", Zone: "nova", Commands: cluster.CommandVersion,
			Capacity: cluster.Capacity{VCPUs: 8, MemoryMiB: 8192, DiskGiB: 100, VCPURatio: 1000, MemoryRatio: 1000, DiskRatio: 1000},
			Host:     cluster.HostFacts{Type: "fake", Arch: "x86_64", Ready: true}},
		Roles:   []cluster.Role{{ID: "r1", Name: "admin", BuiltIn: true}},
		Project: cluster.Project{ID: "p1", Name: "admin"}, Admin: cluster.User{ID: "u1", Name: "admin", PasswordHash: "x"},
	})
	return b
}

func (b *book) apply(op cluster.Op) cluster.Result {
	b.t.Helper()
	return b.applyAt(time.Now().Add(-b.behind), op)
}

// applyAt applies what comes from somebody whose clock shows another time.
func (b *book) applyAt(clock time.Time, op cluster.Op) cluster.Result {
	b.t.Helper()
	res, err := b.Backend.Propose(context.Background(), cluster.Command{Time: cluster.At(clock), Op: op})
	if err != nil && res.Err == nil {
		b.t.Fatal(err)
	}
	return res
}

func (b *book) View() *cluster.View { v, _ := b.Latest(); return v }

// Propose answers refusals as the replica does: the index moves, and everybody who waits for a change wakes.
func (b *book) Propose(_ context.Context, c cluster.Command) (cluster.Result, error) {
	b.mu.Lock()
	b.proposals++
	if b.refuse != nil {
		b.apply(&cluster.ForgetInstance{ID: "none"}) // changes only the index
		b.mu.Unlock()
		return cluster.Result{Err: b.refuse}, nil
	}
	b.mu.Unlock()
	return b.apply(c.Op), nil
}

// lead runs a term of leadership for a while.
func (b *book) lead(d time.Duration, hints map[cluster.NodeID]placement.Hint) {
	b.leadMoves(d, Lifecycle{}, hints)
}

func (b *book) waiting(id cluster.InstanceID) {
	b.t.Helper()
	res := b.apply(&cluster.CreateInstances{
		Request: "req-1", Project: "p1", User: "u1",
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
		Items: []cluster.NewInstance{{ID: id, Name: "web", Hostname: "web"}},
	})
	if res.Err != nil {
		b.t.Fatal(res.Err)
	}
}

// few is how often something hopeless may be tried in ten minutes when each pause is twice the last, up to half a minute.
const few = 40

// The state refuses a placement, whatever the reason. Each attempt is an entry in everybody's log and wakes the leader, so it must not
// try again at once, for ever. When the reason is gone, the instance is placed.
func TestLead_RefusedPlacementIsTriedAgainWithPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBook(t)
		b.waiting("11111111-1111-4111-8111-111111111111")
		b.refuse = cluster.Errorf(cluster.NoRoom, "no")
		b.lead(10*time.Minute, nil)
		if b.proposals == 0 || b.proposals > few {
			t.Errorf("%d attempts in ten minutes", b.proposals)
		}
		b.refuse = nil
		b.lead(time.Minute, nil)
		if in, ok := b.View().Instance("11111111-1111-4111-8111-111111111111"); !ok || in.Node != soleNode {
			t.Errorf("in the end: %+v", in)
		}
	})
}

// justPlaced is a cluster of two nodes, one of which was given a new server a moment ago.
func justPlaced(t *testing.T) (*book, cluster.InstanceID) {
	const id cluster.InstanceID = "22222222-2222-4222-8222-222222222222"
	b := twoNodes(t, true)
	b.waiting(id)
	b.lead(time.Second, nil)
	return b, id
}

// A host cannot build a new server. The leader has the other one build it, and when that cannot either, the server is in error.
func TestLead_WhatOneHostCannotBuildAnotherDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, id := justPlaced(t)
		fails := func() *cluster.Instance {
			in, _ := b.View().Instance(id)
			b.apply(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{{ID: id, Generation: in.Generation, Epoch: in.Epoch, Error: "cannot"}}})
			b.lead(time.Second, nil)
			in, _ = b.View().Instance(id)
			return in
		}
		before, _ := b.View().Instance(id)
		in := fails()
		if in.Node == before.Node || in.Mode.Await != before.Node {
			t.Fatalf("it is on %s, after %s", in.Node, in.Mode.Await)
		}
		b.apply(&cluster.ReportInstances{Node: before.Node, Reports: []cluster.InstanceReport{{ID: id, Epoch: before.Epoch, Gone: true}}})
		if in = fails(); in.Status.VM != cluster.VMError || in.Status.Fault.Message != "cannot" {
			t.Errorf("in the end: %+v", in.Status)
		}
	})
}

// The host that could not build a new server dies before it has said that nothing of it is left. No other one begins, and the user is told.
func TestLead_WhatADeadHostCouldNotBuildIsInError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, id := justPlaced(t)
		in, _ := b.View().Instance(id)
		b.apply(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{{ID: id, Generation: in.Generation, Epoch: in.Epoch, Error: "cannot"}}})
		b.lead(time.Minute, nil)
		if in, _ = b.View().Instance(id); !in.HeldUp() {
			t.Fatalf("after a minute: %+v, %+v", in.Status, in.Mode)
		}
		b.lead(2*time.Minute, nil)
		in, _ = b.View().Instance(id)
		if _, hold := in.Desired(); in.Status.VM != cluster.VMError || !hold || !strings.Contains(in.Status.Fault.Details, "has not confirmed that it cleaned up the failed build") {
			t.Errorf("in the end: %+v, %+v", in.Status, in.Status.Fault)
		}
	})
}

// A host dies just when it has claimed a new server. It has the time to boot; after that the user is told, and need not wait for ever.
func TestLead_WhatADeadHostWasToBuildIsInError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, id := justPlaced(t)
		in, _ := b.View().Instance(id)
		host := in.Node
		b.claim(in)
		silent := func(long time.Duration, want cluster.VMState) {
			t.Helper()
			b.lead(time.Minute, map[cluster.NodeID]placement.Hint{host: {Silent: true, SilentFor: long}})
			if in, _ = b.View().Instance(id); in.Status.VM != want || in.Node != host {
				t.Fatalf("after %v: %+v on %s", long, in.Status, in.Node)
			}
		}
		silent(backWithin, cluster.VMBuilding) // gossip alone is not believed
		b.apply(&cluster.BeginTerm{Term: "t", Leader: host})
		b.apply(&cluster.LoseNode{Node: host, Term: "t"})
		silent(time.Minute, cluster.VMBuilding)
		silent(backWithin, cluster.VMError)
		b.tell(in, cluster.InstanceReport{Power: cluster.PowerRunning}) // it was only cut off, and had started the guest
		silent(0, cluster.VMActive)
	})
}

// The same, and an operator says that the host is down: nobody waits for it to boot.
func TestLead_WhatAHostThatIsGivenUpWasToBuildIsInError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, id := justPlaced(t)
		in, _ := b.View().Instance(id)
		b.claim(in)
		b.apply(&cluster.LoseNode{Node: in.Node})
		b.lead(time.Second, map[cluster.NodeID]placement.Hint{in.Node: {Silent: true, SilentFor: forgetAfter}})
		if in, _ = b.View().Instance(id); in.Status.VM != cluster.VMError {
			t.Errorf("%+v", in.Status)
		}
	})
}

// Nothing is wanted of the leader: it must not keep anybody busy.
func TestLead_ProposesNothingWhenNothingWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBook(t)
		b.lead(10*time.Minute, nil)
		if b.proposals > 0 {
			t.Errorf("%d proposals", b.proposals)
		}
	})
}

// The choice of a command that is asked for again at another leader is made afresh: what the first one chose must not stick, and what it
// held back for it must be free again.
func TestChooser_PreparesTheSameCommandAnew(t *testing.T) {
	b := newBook(t)
	none := func() map[cluster.NodeID]placement.Hint { return nil }
	c := NewChooser(1, b.View, none, nil)
	op := &cluster.CreateInstances{Project: "p1", Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "all", VCPUs: 8, MemoryMiB: 8192, DiskGiB: 100}},
		Items: []cluster.NewInstance{{ID: "22222222-2222-4222-8222-222222222222", Name: "web"}}}
	for i := range 3 {
		release := c.Prepare(op)
		if op.Items[0].Node != soleNode {
			t.Fatalf("attempt %d found no node: %+v", i, op.Items[0].Explanation)
		}
		other := *op
		other.Items = append([]cluster.NewInstance(nil), op.Items...)
		undo := c.Prepare(&other)
		if got := other.Items[0]; got.Node != "" || got.Explanation == nil || !strings.Contains(strings.Join(got.Explanation.Reasons, " "), "short") {
			t.Errorf("room that is spoken for was given away: %+v", got)
		}
		undo()
		release()
	}
}

// An administrator wants an instance on a node that takes none. It ends in error with the reason, instead of waiting for the node for ever.
func TestLead_ForcedOntoANodeThatTakesNoneEndsInError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBook(t)
		b.apply(&cluster.SetNodeService{ID: soleNode, Service: cluster.ServiceState{Disabled: true}})
		const id cluster.InstanceID = "22222222-2222-4222-8222-222222222222"
		res := b.apply(&cluster.CreateInstances{
			Request: "req-1", Project: "p1", User: "u1",
			Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1},
				Scheduling: cluster.Scheduling{Host: "n1", Forced: true}},
			Items: []cluster.NewInstance{{ID: id, Name: "web", Hostname: "web"}},
		})
		if res.Err != nil {
			t.Fatal(res.Err)
		}
		b.lead(time.Minute, nil)
		in, _ := b.View().Instance(id)
		if in.Status.VM != cluster.VMError || in.Status.Fault == nil || !strings.Contains(in.Status.Fault.Message, "does not accept new instances") {
			t.Errorf("it is %+v", in.Status)
		}
	})
}

// A leader looks again as soon as something changes, but not before its pause is over; and after a while when nothing does.
func TestRest_EndsWithAChangeButNotBeforeThePause(t *testing.T) {
	for _, c := range []struct{ change, want time.Duration }{
		{0, leadPause}, {leadPause / 2, leadPause}, {leadEvery / 2, leadEvery / 2}, {time.Hour, leadPause + leadEvery},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, changed := time.Now(), make(chan struct{})
			defer time.AfterFunc(c.change, func() { close(changed) }).Stop()
			if !rest(t.Context(), changed) || time.Since(began) != c.want {
				t.Errorf("a change after %v: it rested for %v, want %v", c.change, time.Since(began), c.want)
			}
		})
	}
}

// A leader looks again and again, also while nothing changes.
func BenchmarkLead_IdlePassAmong10000Instances(b *testing.B) {
	s, c := reserving(b, 1000, 0)
	for i := range 10_000 {
		boots(b, s, c, fmt.Sprint("i", i), 1, false)
	}
	view := s.View()
	l := New(Config{Chooser: c, Log: slog.New(slog.DiscardHandler)})
	for b.Loop() {
		l.placeWaiting(b.Context(), view)
		l.mirrored, l.relocationTurns.scanned, l.doubled = time.Time{}, time.Time{}, time.Time{} // a second has passed
		l.replicas(b.Context(), view)
		l.relocateReplicas(b.Context(), view)
		l.copyVolumes(b.Context(), view)
	}
}
