package lease

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Bugs that can be planted in a replicated world.
const (
	bugResume  = "a node resumes its guests before it has caught up with the log"
	bugPromise = "the replica's node does not keep its promise"
)

func (d daemon) SignalGuests(ids []cluster.InstanceID, s unix.Signal) ([]cluster.InstanceID, error) {
	if d.w.hangs(d.host) {
		return nil, virt.ErrUnavailable
	}
	return d.sim.SignalGuests(ids, s)
}

func (h *host) AskPromises(_ context.Context, node cluster.NodeID, asked []cluster.Protection) ([]cluster.Protection, error) {
	h.w.mu.Lock()
	var peer *Holder
	for _, other := range h.w.nodes {
		if other.id == node && !other.hung && !other.isolated && !h.hung && !h.isolated {
			peer = other.holder
		}
	}
	h.w.mu.Unlock()
	if peer == nil {
		return nil, errCut
	}
	given := peer.Promise(h.id, asked)
	if h.w.bug == bugPromise {
		peer.promises.mu.Lock()
		clear(peer.promises.given)
		peer.promises.mu.Unlock()
	}
	return given, nil
}

// replicatedWorld is a world whose guest has a replica, with the leases of a new cluster. It starts
// on the last of three nodes, and the first leads.
type replicatedWorld struct {
	*world
	home        *host
	twice, none time.Duration // for how long the guest has run twice, and not at all
}

// withReplica runs a scenario once the guest is protected. before can change the world first.
func withReplica(t *testing.T, bug string, before func(*world), scenario func(*testing.T, *replicatedWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &replicatedWorld{world: newNodes(t, 3, bug)}
		w.home = w.nodes[2]
		l := cluster.DefaultLease()
		l.Freeze = cluster.NewClusterFreeze
		w.must(&cluster.PutSettings{Settings: cluster.Settings{Lease: l}})
		w.must(&cluster.CreateInstances{
			Request: "req-1", Project: "p1", User: "u1",
			Spec: cluster.Spec{Metadata: map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"},
				Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
			Items: []cluster.NewInstance{{ID: vm, Name: "web", Hostname: "web", Node: w.home.id, Explanation: &cluster.Explanation{Node: w.home.id}}},
		})
		if before != nil {
			before(w.world)
		}
		for _, h := range w.nodes {
			h.start()
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { w.reign(ctx) })
		defer func() { cancel(); wg.Wait(); w.close() }()
		w.pass(20 * time.Second)
		if in := w.instance(); !in.Protected() || w.copies(ctx) != 1 {
			t.Fatalf("the guest is not protected, or does not run: %+v", in)
		}
		w.none = 0
		scenario(t, w)
	})
}

func (w *replicatedWorld) instance() *cluster.Instance {
	w.mu.Lock()
	defer w.mu.Unlock()
	in, _ := w.leader.view.Instance(vm)
	return in
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// pass lets time pass, with the watchdogs at work, and counts the running copies of the guest.
func (w *replicatedWorld) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(watchEvery) {
		for _, h := range w.nodes {
			if w.bug != bugDog {
				h.bark(w.t.Context())
			}
			w.change(func() {
				if !h.cut && !h.hung && h.index < len(w.log) {
					h.catchUp()
				}
			})
		}
		w.replicate()
		if n := w.copies(w.t.Context()); n > 1 {
			w.twice += watchEvery
		} else if n == 0 {
			w.none += watchEvery
		}
	}
}

// replicate stands for the leader and the mirror, which give the guest a current replica.
func (w *replicatedWorld) replicate() {
	in := w.instance()
	if in.CurrentReplica() != nil || in.Op != nil || in.Status.VM != cluster.VMActive {
		return
	}
	var primary, other *host
	w.change(func() {
		for _, h := range w.nodes {
			if _, clearing := w.leader.view.Tombstone(h.id, vm); h.id == in.Node && !h.lags() {
				primary = h
			} else if h.id != in.Node && h.reachable() && !clearing {
				other = h
			}
		}
	})
	if primary == nil || other == nil {
		return
	}
	place := &cluster.PlaceReplica{ID: vm, Epoch: in.Epoch, Node: other.id}
	if in.Replica != nil {
		place.Was = in.Replica.Epoch
	}
	if _, err := primary.Propose(w.t.Context(), cluster.Command{Time: cluster.At(time.Now()), Op: place}); err != nil {
		return
	}
	r := w.instance().Replica
	disk := virt.ReplicaDisk{ID: virt.DiskRoot, Epoch: r.Epoch, Root: virt.RootDisk{SizeGiB: 1}}
	if err := other.sim.MakeReplica(w.t.Context(), vm, disk); err != nil {
		w.t.Fatal(err)
	}
	w.must(&cluster.ReportReplica{Node: in.Node, ID: vm, Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round, State: cluster.ReplicaCurrent})
}

// reconnect ends every fault. The nodes that were away get their leases before they get the log.
func (w *replicatedWorld) reconnect() {
	w.change(func() {
		w.noQuorum = false
		for _, h := range w.nodes {
			if h.cut || h.hung {
				h.lagUntil = time.Now().Add(2 * time.Second)
			}
			h.cut, h.hung, h.isolated = false, false, false
		}
	})
}

// injectFault injects one fault, most often at the guest's node.
func (w *replicatedWorld) injectFault(dice *rand.Rand) {
	h, node := w.nodes[dice.IntN(len(w.nodes))], w.instance().Node
	for _, other := range w.nodes {
		if other.id == node && dice.IntN(2) == 0 {
			h = other
		}
	}
	switch dice.IntN(5) {
	case 0:
		w.change(func() { h.cut = true })
	case 1:
		w.change(func() { h.cut, h.isolated = true, true })
	case 2:
		w.change(func() { h.hung = true })
	case 3:
		w.change(func() { w.noQuorum = true })
	default:
		h.end()
		h.start()
	}
}

// runReplicated injects the faults of one seed. It returns for how long the guest ran twice, and
// whether it runs in the end with no frozen copy left.
func runReplicated(t *testing.T, seed uint64, bug string) (twice time.Duration, settled bool) {
	dice := rand.New(rand.NewPCG(seed, 2))
	drift := func(w *world) {
		w.slow = 900 * time.Millisecond
		for _, h := range w.nodes {
			h.speed = 1 + (dice.Float64()-0.5)*0.04
		}
	}
	withReplica(t, bug, drift, func(t *testing.T, w *replicatedWorld) {
		for round := 0; round < 8 && w.twice == 0; round++ {
			for range 1 + dice.IntN(3) {
				w.injectFault(dice)
				w.pass(time.Duration(dice.Int64N(int64(14 * time.Second))))
			}
			w.reconnect()
			w.pass(time.Duration(dice.Int64N(int64(10 * time.Second))))
		}
		w.pass(30 * time.Second)
		twice, settled = w.twice, w.copies(t.Context()) == 1
		for _, h := range w.nodes {
			guest, _ := h.sim.Look(vm)
			settled = settled && !guest.Frozen
		}
	})
	return twice, settled
}
