package mirror

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
)

// kill ends the guest's hypervisor at once.
func (w *simWorld) kill() {
	_, err := w.primary().SignalGuests([]cluster.InstanceID{vm}, syscall.SIGKILL)
	w.check(err)
}

// tearRecords damages a sector of each record of recent writes.
func (h *simHost) tearRecords() {
	paths, _ := filepath.Glob(filepath.Join(h.dir, "recent-writes", "*"))
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if h.w.check(err); len(content) == 0 { // It stands for unsynced writes.
			continue
		}
		clear(content[512:600])
		h.w.check(os.WriteFile(path, content, 0o600))
	}
}

// failOver moves the server from its dead host to a current replica, if it has one.
func (w *simWorld) failOver() {
	in := w.instance()
	if r := in.CurrentReplica(); r != nil && in.Op == nil {
		term := cluster.TermID(fmt.Sprint("t", w.Local().Index()))
		w.Must(&cluster.ProtectInstances{Node: in.Node, Guards: []cluster.Protection{{ID: vm, Epoch: in.Epoch}}})
		w.Must(&cluster.BeginTerm{Term: term, Leader: r.Node})
		w.Must(&cluster.LoseNode{Node: in.Node, Term: term})
		if op := w.instance().Op; op != nil {
			w.Must(&cluster.PlaceMove{ID: vm, Operation: op.ID, Node: r.Node})
		}
	}
}

// bootAgain starts the daemon of a host that was down.
func (h *simHost) bootAgain() {
	if n, _ := h.w.Local().Node(h.id); n.Lost != nil {
		h.w.Must(&cluster.ReturnNode{Node: h.id, Lost: n.Lost.At})
	}
	h.start()
}

func (w *simWorld) injectFault(dice *rand.Rand) {
	wait := func() { w.check(w.pass(time.Duration(dice.IntN(8000)) * time.Millisecond)) }
	moment := time.Duration(dice.IntN(1000)) * time.Millisecond
	in, h := w.instance(), w.primary()
	switch kind := dice.IntN(12); kind {
	case 0, 1: // A write may be on its way.
		w.setCut(true)
		time.Sleep(moment)
		w.kill()
		w.setCut(kind == 1)
	case 2, 3, 4, 5, 6:
		if h.losePower(moment); dice.IntN(4) == 0 {
			h.tearRecords()
		}
		if kind >= 4 {
			w.failOver()
		}
		wait()
		w.setCut(kind == 3)
		h.bootAgain()
	case 7:
		h = w.hosts[dice.IntN(len(w.hosts))]
		h.stop()
		wait()
		h.start()
	case 8:
		w.setCut(true)
		wait()
	case 9:
		w.stopped = w.try(&cluster.SetPower{ID: vm, Wanted: cluster.WantOff})
		wait()
		w.stopped = false
	case 10, 11:
		if r := in.Replica; r != nil {
			w.try(&cluster.ReportReplica{Node: in.Node, ID: vm, Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round, State: cluster.ReplicaStale})
		}
	}
	wait()
	if w.setCut(false); dice.IntN(3) > 0 {
		w.settle()
	}
}

// Guests are killed, hosts lose power and records are torn, and the server fails over. A current copy has
// the bytes of the guest's disks at all times, whichever way it was repaired.
func TestMirror_ACurrentCopyHasTheSameBytes(t *testing.T) {
	seeds := uint64(100)
	if testing.Short() || testenv.Race {
		seeds = 4
	}
	reached, ran := map[string]int{}, uint64(0)
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, dice := newSimWorld(t, seed, 2+int(seed%3/2)), rand.New(rand.NewPCG(seed, 2))
				if seed%2 == 1 {
					w.syncAtFlush()
				}
				for range 12 {
					w.injectFault(dice)
				}
				w.settle()
				w.locked(func() { w.idle = true })
				time.Sleep(holdBack)
				w.check(w.verify())
				w.locked(func() {
					for repair, n := range w.reached {
						reached[repair] += n
					}
				})
				ran++
			})
		})
	}
	repairs := []string{"fetch", "send", "former primary", "old copy"}
	if seeds > 4 { // A connection must end within 100 ms of a write for this one.
		repairs = append(repairs, "unsynced")
	}
	for _, repair := range repairs {
		if ran == seeds && reached[repair] == 0 {
			t.Errorf("no seed has reached the repair %q, only %v", repair, reached)
		}
	}
}

// The guest is killed with a write that only its own disk has, and starts while the replica is away. The
// test above must notice if the repair leaves out that region.
func TestRepair_ThatSkipsARegionIsNoticed(t *testing.T) {
	for _, skips := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newSimWorld(t, 0, 2)
			first := w.instance().Replica.Epoch
			w.setCut(true)
			time.Sleep(time.Second)
			w.locked(func() { w.idle, w.skips = true, skips })
			w.kill()
			w.check(w.pass(20 * time.Second))
			w.setCut(false)
			err := w.pass(20 * time.Second)
			if r := w.instance().CurrentReplica(); r == nil || r.Epoch != first || skips != (err != nil) {
				t.Errorf("with a skipped region (%t), the replica is %+v, and the check says: %v", skips, r, err)
			}
		})
	}
}

// The host returns with a disk from before the last checkpoint. The guest does not start from that.
func TestRepair_RefusesADiskThatHasGoneBackInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSimWorld(t, 0, 2)
		h, in := w.primary(), w.instance()
		h.losePower(0)
		path, _, err := h.OwnDiskFile(vm, in.DiskEpoch(), virt.DiskRoot)
		w.check(err)
		w.check(os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)))
		h.bootAgain()
		w.check(w.pass(10 * time.Second))
		in = w.instance()
		if d := in.Copies.Damage; h.runs(in) || in.CurrentReplica() == nil || d == nil || !strings.Contains(d.Note, "older") {
			t.Errorf("the guest runs: %t; the replica is %+v, and the damage %+v", h.runs(in), in.Replica, d)
		}
	})
}
