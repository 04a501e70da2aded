package mirror

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
)

// writer writes as a hypervisor does: it repeats a write on a new connection until that is acknowledged.
type writer struct {
	*chain
	conn    net.Conn // nil: none
	acked   [diskRegions]byte
	pending []byte // the region and value of a write that has not been acknowledged
}

// write sends the pending write, or else a new one, and waits for at most limit.
func (w *writer) write(region, value byte, limit time.Duration) (acknowledged bool) {
	if w.pending == nil {
		w.pending = []byte{region, value}
	}
	if r := w.instance().Replica; w.conn == nil {
		if w.conn, _ = w.hosts[r.Node].take(w.t.Context(), peer.Copy{Instance: vm, Epoch: r.Epoch, Asker: here}); w.conn == nil {
			return false
		}
	}
	w.conn.SetDeadline(time.Now().Add(limit))
	if writeBlock(w.conn, w.pending[0], w.pending[1]) != nil {
		w.conn.Close()
		w.conn = nil
		return false
	}
	w.acked[w.pending[0]], w.pending = w.pending[1], nil
	return true
}

// check holds that the replica and a current third copy have every acknowledged write.
func (w *writer) check() {
	w.t.Helper()
	in := w.instance()
	for _, r := range []*cluster.Replica{in.CurrentReplica(), in.CurrentThird()} {
		if r == nil {
			continue
		}
		for i, value := range w.root(r) {
			if value != w.acked[i] && !slices.Equal(w.pending, []byte{byte(i), value}) {
				w.t.Fatalf("region %d is %d and not %d in the current copy %+v", i, value, w.acked[i], *r)
			}
		}
	}
}

func (w *writer) awaitThird() {
	w.t.Helper()
	w.placeThird()
	if time.Sleep(30 * time.Second); w.instance().CurrentThird() == nil {
		w.t.Fatalf("the third copy is %+v", w.instance().Third)
	}
	w.check()
}

// Links and quorums are lost, daemons restart, the hypervisor dies during writes, and the copies change places.
func TestThird_ACurrentCopyLacksNothing(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, dice := &writer{chain: newChain(t)}, rand.New(rand.NewPCG(seed, 0))
				for range 400 {
					w.step(dice)
					w.check()
				}
				w.set(&w.cut, false)
				w.set(&w.noQuorum, false)
				w.write(0, 1, stallTimeout) // This one may still meet the fault.
				if !w.write(0, 1, stallTimeout) {
					t.Fatal("the guest cannot write after the last fault")
				}
				w.awaitThird()
			})
		})
	}
}

func (w *writer) step(dice *rand.Rand) {
	region, value := byte(dice.IntN(diskRegions)), byte(dice.Uint32())
	switch in := w.instance(); dice.IntN(30) {
	case 0:
		w.set(&w.cut, dice.IntN(3) == 0)
	case 1:
		w.set(&w.noQuorum, dice.IntN(4) == 0)
	case 2:
		w.hosts[[]cluster.NodeID{there, further}[dice.IntN(2)]].restart()
	case 3:
		if in.CurrentThird() != nil {
			w.must(&cluster.PromoteThird{ID: vm, Replica: in.Replica.Epoch, Third: in.Third.Epoch})
		}
	case 4, 5: // The guest starts again with what the replica has.
		w.write(region, value, time.Duration(dice.IntN(3))*writeTime+time.Millisecond)
		w.acked, w.pending = w.root(in.Replica), nil
		w.replicaIs(cluster.ReplicaBuilding)
		w.replicaIs(cluster.ReplicaCurrent)
	case 6, 7, 8, 9, 10:
		w.placeThird()
		time.Sleep(time.Duration(dice.IntN(6000)) * time.Millisecond)
	default:
		w.write(region, value, stallTimeout)
	}
}

// The third copy is out of reach. The guest waits until the state says so, and the copy later gets only what it missed.
func TestThird_CatchesUpAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &writer{chain: newChain(t)}
		w.awaitThird()
		w.write(1, 1, stallTimeout)
		w.set(&w.cut, true)
		w.set(&w.mute, true)
		if w.write(7, 7, time.Minute) {
			t.Fatal("a write was acknowledged although the state has the third copy as current")
		}
		w.set(&w.mute, false)
		if !w.write(7, 7, stallTimeout) || !w.write(9, 9, 2*writeTime) || w.instance().CurrentThird() != nil {
			t.Fatalf("the guest does not continue without the third copy %+v", w.instance().Third)
		}
		before := w.hosts[further].written
		w.set(&w.cut, false)
		if w.awaitThird(); w.hosts[further].written != before+2 {
			t.Errorf("%d regions were sent, and two were missed", w.hosts[further].written-before)
		}
	})
}

// The guest's host dies during a write that only the replica has. The replica's node names that region.
func TestThird_DiffersOnlyInUnansweredWritesAfterAFailover(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := &writer{chain: newChain(t)}
			w.awaitThird()
			w.set(&w.cut, true)
			if w.write(5, 5, time.Millisecond); restarts {
				w.hosts[there].restart()
			}
			w.must(&cluster.LoseNode{Node: here})
			w.must(&cluster.BeginMove{ID: vm, Operation: "o", What: cluster.OpEvacuate})
			w.must(&cluster.PlaceMove{ID: vm, Operation: "o", Node: there})
			time.Sleep(time.Second)
			got, err := w.hosts[there].receiver.Unsettled(w.instance())
			if want := []virt.Extent{{Offset: 5 * regionBytes, Length: regionBytes}}; restarts != (err != nil) || !restarts && !slices.Equal(got[virt.DiskRoot], want) {
				t.Errorf("with a restart (%t), the unsettled regions are %v (%v)", restarts, got, err)
			}
		})
	}
}

// A small third copy is filled at once. While it waits for the promises to end, it leaves its turn to others.
func TestThird_HoldsNoTurnWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &writer{chain: newChain(t)}
		w.placeThird()
		time.Sleep(promiseWait / 2)
		if c := w.instance().Third; c.Build.Full || c.Anew() || c.State != cluster.ReplicaBuilding {
			t.Errorf("during the wait, the third copy is %+v", *c)
		}
		w.write(1, 1, stallTimeout)
		w.awaitThird()
	})
}
