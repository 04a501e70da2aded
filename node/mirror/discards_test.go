package mirror

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/virt"
)

func (h *simHost) ReclaimSpace(_ context.Context, p virt.CopyPair, _ []virt.DiskID) (more bool, err error) {
	h.w.locked(func() {
		if p == h.w.differs {
			err = virt.ErrCopiesDiffer
		}
	})
	return false, err
}

// A replica that may differ in discarded blocks is replaced, and the next one stays.
func TestSender_ReplacesAReplicaAfterAnInterruptedFreeing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSimWorld(t, 1, 2)
		first := pairOf(w.instance())
		w.locked(func() { w.differs = first })
		w.check(w.pass(2 * reclaimEvery))
		w.settle()
		second := pairOf(w.instance())
		w.check(w.pass(time.Minute))
		if now := w.instance(); second == first || pairOf(now) != second || now.CurrentReplica() == nil {
			t.Errorf("the copies were %v and %v, and the replica is now %+v", first, second, now.Replica)
		}
	})
}
