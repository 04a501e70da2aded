package mirror

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// heldCopies refuses a catch-up with a code while the replica's state is kept.
type heldCopies struct {
	code  cluster.Code
	ready atomic.Bool // the state is saved, and the primary's disks pass their check
}

func (h *heldCopies) BeforeWrite(_ context.Context, _ *cluster.View, in *cluster.Instance, _ virt.DiskID, _ bool) error {
	if !in.Replica.Behind || len(in.Copies.Kept) == 0 || h.code == cluster.Conflict && h.ready.Load() {
		return nil
	}
	return cluster.Errorf(h.code, "not saved")
}

func (h *heldCopies) Verify(context.Context, cluster.InstanceID, bool) error {
	if !h.ready.Load() {
		return errors.New("not verified")
	}
	return nil
}

// A catch-up waits until the replica's state is saved, or, if it cannot be, until the primary has
// passed its check. The guest does not wait.
func TestSender_CatchesUpOnlyWhenNoGoodCopyIsAtRisk(t *testing.T) {
	for _, code := range []cluster.Code{cluster.Conflict, cluster.NoRoom} {
		synctest.Test(t, func(t *testing.T) {
			w, copies := newWorld(t), &heldCopies{code: code}
			w.receiver.Copies = copies
			defer w.open()()
			defer w.daemon()()
			defer w.writes()()
			w.goOn(5 * time.Second)
			w.set(&w.cut, true)
			w.goOn(15 * time.Second)
			w.set(&w.cut, false)
			told := w.guest.toldOf()
			w.goOn(30 * time.Second)
			if w.is("held", cluster.ReplicaBuilding); len(w.instance().Copies.Kept) != 1 || w.guest.toldOf() == told {
				t.Errorf("%v: the copies are %+v, and the guest has written from %v to %v", code, w.instance().Copies, told, w.guest.toldOf())
			}
			copies.ready.Store(true)
			w.goOn(10 * time.Second)
			w.is("ready", cluster.ReplicaCurrent)
		})
	}
}
