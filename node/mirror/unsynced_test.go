package mirror

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// syncAtFlush changes the pool's setting, and returns when the guest's disks follow it.
func (w *simWorld) syncAtFlush() {
	w.Must(&cluster.SetPool{Settings: cluster.PoolSettings{Pool: cluster.BackendLocal, ReplicaSync: cluster.SyncAtFlush}})
	w.check(w.pass(2 * adjustEvery))
}

// unsyncedSector is one that the world's guest leaves alone.
var unsyncedSector = sector{virt.DiskRoot, 1000 << 20}

// writeUnsynced returns a world whose idle guest has just been told of a write that its replica has not synced.
func writeUnsynced(t *testing.T) (w *simWorld, primary, replica *simHost) {
	w = newSimWorld(t, 0, 2)
	w.syncAtFlush()
	w.locked(func() { w.idle = true })
	time.Sleep(time.Second)
	w.check(w.primary().GuestWriteAt(vm, unsyncedSector.disk, bytes.Repeat([]byte{1}, 512), unsyncedSector.offset))
	return w, w.primary(), w.host(w.instance().Replica.Node)
}

func (w *simWorld) replicaHasUnsynced() bool {
	r := w.instance().Replica
	return w.host(r.Node).content(r.Epoch)[unsyncedSector] != ""
}

// The replica's host loses power with an acknowledged write in its cache, and is back at once. The guest's flush
// waits until the replica is not current, also if the primary's daemon restarts. The same replica is then repaired,
// and the check notices a repair that leaves the write out.
func TestSyncAtFlush_RepairsAReplicaThatLostItsCache(t *testing.T) {
	for _, c := range []struct{ restarts, forgets bool }{{false, false}, {true, false}, {false, true}} {
		synctest.Test(t, func(t *testing.T) {
			w, primary, replica := writeUnsynced(t)
			before := w.instance().Replica
			w.forgets = c.forgets
			w.check(replica.PowerCut())
			if replica.stop(); c.restarts {
				primary.stop()
				time.AfterFunc(time.Minute, primary.start)
			}
			if replica.start(); w.replicaHasUnsynced() {
				t.Fatal("the replica has lost nothing")
			}
			w.check(primary.GuestFlush(vm, virt.DiskRoot))
			if r := w.instance().Replica; r.State == cluster.ReplicaCurrent || !r.Repair.Pending {
				t.Fatalf("%+v: the flush has ended with the replica %+v", c, r)
			}
			err := w.pass(20 * time.Second)
			if r := w.instance().CurrentReplica(); r == nil || r.Epoch != before.Epoch || c.forgets != (err != nil) {
				t.Errorf("%+v: the replica is %+v, and the check says: %v", c, r, err)
			}
		})
	}
}

// After a flush, a pause of the writes or a clean stop of the primary's daemon, the replica has the write through a
// power loss, and stays current.
func TestSyncAtFlush_KeepsWhatWasSynced(t *testing.T) {
	for _, cause := range []string{"flush", "pause", "stop"} {
		synctest.Test(t, func(t *testing.T) {
			w, primary, replica := writeUnsynced(t)
			round := w.instance().Replica.Round
			switch cause {
			case "flush":
				w.check(primary.GuestFlush(vm, virt.DiskRoot))
			case "pause":
				time.Sleep(time.Second)
			default:
				primary.stop()
				primary.start()
			}
			w.check(replica.PowerCut())
			replica.stop()
			replica.start()
			w.check(w.pass(10 * time.Second))
			if r := w.instance().CurrentReplica(); r == nil || r.Round != round || !w.replicaHasUnsynced() {
				t.Errorf("after a %s, the replica is %+v, and has the write: %t", cause, r, w.replicaHasUnsynced())
			}
		})
	}
}
