package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// farewell is what the guest's hypervisor says last of a mirror.
var farewell = bytes.Repeat([]byte{0xff}, 8)

// Farewell implements virt.Mirrors.
func (g *guest) Farewell(last []byte) bool { return bytes.Equal(last, farewell) }

// Backlog implements virt.Mirrors.
func (g *guest) Backlog() virt.Backlog { return virt.Lockstep{} }

// end ends the guest's hypervisor: in good order when every write is on both sides within a few seconds, and at once when it is killed.
func (g *guest) end(kill bool) {
	for range 100 {
		if kill || g.settled() {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	kill = kill || !g.settled()
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.on, g.ends = false, false
	}()
	if !kill {
		defer time.Sleep(time.Second) // it says farewell, and is there for a while yet
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.still, g.ends = false, true
	g.boot++
	for _, d := range g.disks {
		if m := d.mirror; m != nil && kill {
			close(m.quit)
		} else if m != nil {
			close(m.parting)
		}
		d.mirror = nil
	}
}

// runs has a guest go on that stands still. It may read whatever is on its disks, also what it was not told of before.
func (g *guest) runs() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.still = false
	for _, d := range g.disks {
		d.told = d.written
	}
}

func (g *guest) start(still bool) {
	g.mu.Lock()
	g.on, g.still, g.freed = true, true, false
	g.boot++
	g.mu.Unlock()
	if !still {
		g.runs()
	}
}

// Marks implements virt.Mirrors.
func (g *guest) Marks(_ context.Context, _ cluster.InstanceID, of []virt.DiskID) (map[virt.DiskID]virt.DiskMark, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.failed {
		return nil, errors.New("a write failed")
	}
	marks := map[virt.DiskID]virt.DiskMark{}
	for _, id := range of {
		d := g.disks[id]
		marks[id] = virt.DiskMark{File: fmt.Sprint(d.made), Size: int64(d.written), Written: d.at}
	}
	return marks, nil
}

// set changes something of the guest.
func (g *guest) set(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

var errTorn = errors.New("nobody is there any more")

// StartMirrored implements virt.Mirrors.
func (g *guest) StartMirrored(ctx context.Context, _ cluster.InstanceID, sockets map[virt.DiskID]string) error {
	time.Sleep(g.slow)
	g.start(true)
	g.mu.Lock()
	torn, boot := g.torn, g.boot
	g.torn = 0
	g.mu.Unlock()
	for i, disk := range slices.Sorted(maps.Keys(sockets)) {
		if torn > 0 && i == torn { // what it was asked for last it does in its own time
			g.mirrors.Go(func() {
				time.Sleep(500 * time.Millisecond)
				g.mu.Lock()
				late := &mirrored{answered: g.disks[disk].written, ready: true}
				refused := !g.on || g.ends || g.over || g.boot != boot || g.freed
				g.mu.Unlock()
				if refused {
					return
				}
				_ = g.mirror(context.WithoutCancel(ctx), disk, sockets[disk], late) // or nobody is there
			})
			return errTorn
		}
		g.mu.Lock()
		all := &mirrored{answered: g.disks[disk].written, ready: true} // nothing is copied
		g.mu.Unlock()
		if err := g.mirror(ctx, disk, sockets[disk], all); err != nil {
			g.end(true)
			return err
		}
	}
	g.runs()
	return nil
}

// reconcile starts the guest when it is off, or stands still, until ctx ends.
func (w *world) reconcile(ctx context.Context, k *Sender) {
	for backoff.Sleep(ctx, 300*time.Millisecond) {
		w.guest.mu.Lock()
		on, still, held := w.guest.on, w.guest.still, w.guest.held
		w.guest.mu.Unlock()
		switch {
		case held:
		case !on:
			start, err := k.BeforeStart(ctx, w.instance())
			if err == nil && start == nil {
				w.guest.start(false)
			} else if err == nil {
				err = start(ctx)
			}
			if err != nil {
				w.t.Logf("start: %v", err)
			}
		case still:
			if err := k.BeforeUnpause(ctx, w.instance()); err == nil {
				w.guest.runs()
			}
		}
	}
}

// A guest that writes is rebooted by force, again and again. Its copy goes on with it, and is current a moment later.
func TestKeeper_ACopyGoesOnOverAReboot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		first := w.instance().Replica
		for range 3 {
			// The reconciler could otherwise start the guest in the very instant in which it ends.
			w.guest.set(func() { w.guest.held = true })
			w.guest.end(false)
			w.is("when it is off", cluster.ReplicaCurrent)
			w.guest.set(func() { w.guest.held = false })
			w.goOn(3 * time.Second)
			w.is("after a reboot", cluster.ReplicaCurrent)
		}
		if r := w.instance().Replica; r.Epoch != first.Epoch || r.Round != first.Round+3 {
			t.Errorf("the copy was %+v, and is %+v", first, r)
		}
	})
}

// A busy host takes longer to start a guest than the other side waits for a handshake. The copy goes on all the same.
func TestKeeper_ACopyGoesOnOverASlowStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		first := w.instance().Replica.Epoch
		w.guest.set(func() { w.guest.slow = handshakeLimit + time.Second })
		w.guest.end(false)
		w.goOn(2 * handshakeLimit)
		w.is("after a slow start", cluster.ReplicaCurrent)
		if w.instance().Replica.Epoch != first {
			t.Error("the copy was made anew")
		}
	})
}

// What happens to a guest or its disks between its hypervisor's farewell and its next start, without its mirrors, is not in its copy. That does not count any more.
func TestKeeper_ACopyOfWhatWasChangedMeanwhileIsStale(t *testing.T) {
	runs := func(before, writes time.Duration) func(*world) {
		return func(w *world) {
			time.Sleep(before)
			w.guest.start(false)
			time.Sleep(writes)
			w.guest.end(false)
		}
	}
	for name, meanwhile := range map[string]func(*world){
		"an operator runs it":              runs(10*time.Second, 10*time.Second),
		"an operator runs it at once":      runs(0, 3*time.Second),
		"an operator runs it for a moment": runs(10*time.Second, 150*time.Millisecond),
		"an operator changes a disk": func(w *world) {
			time.Sleep(10 * time.Second)
			w.guest.set(func() { w.guest.disks[virt.DiskRoot].at = time.Now() })
		},
		"a disk was missing, and is made anew at once": func(w *world) {
			w.guest.set(func() { w.guest.disks[virt.DiskEphemeral].made++ })
		},
		"a write had failed": func(w *world) { w.guest.set(func() { w.guest.failed = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				defer w.underWay()()
				first := w.instance().Replica.Epoch
				w.guest.set(func() { w.guest.held = true })
				w.guest.end(false)
				meanwhile(w)
				w.guest.set(func() { w.guest.held = false })
				w.goOn(10 * time.Second)
				w.is("copied anew", cluster.ReplicaCurrent)
				if w.instance().Replica.Epoch == first {
					t.Error("the copy went on")
				}
			})
		})
	}
}

// Somebody switches a guest off and on again, faster than anybody here looks. It runs without its mirrors, which is seen.
func TestKeeper_AGuestThatSomebodyRestartedHasNoCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		w.guest.set(func() { w.guest.held = true })
		w.guest.end(false)
		w.guest.start(false)
		time.Sleep(holdBack)
		w.is("restarted", cluster.ReplicaStale)
	})
}

// A copy is brought up to date. One of its disks cannot be read here, so its mirror breaks off, and the hypervisor says that all others have all. The copy is not current.
func TestKeeper_ACopyWithoutOneOfItsMirrorsIsNotCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		defer w.daemon()()
		defer w.writes()()
		w.goOn(5 * time.Second)
		first := w.instance().Replica.Epoch
		w.set(&w.cut, true)
		w.goOn(20 * time.Second)
		w.is("cut", cluster.ReplicaBuilding)
		w.guest.set(func() { w.guest.breaks = virt.DiskRoot })
		w.mu.Lock()
		w.words = nil
		w.mu.Unlock()
		w.set(&w.cut, false)
		w.goOn(20 * time.Second)
		w.is("copied anew", cluster.ReplicaCurrent)
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, word := range w.words {
			if word.Replica == first && word.State == cluster.ReplicaCurrent {
				t.Error("the copy was called current")
			}
		}
	})
}
