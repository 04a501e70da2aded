package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/kilonova/kilonova/virt"
)

// reclaimEvery is the time between two looks for blocks that the guest has discarded.
const reclaimEvery = 5 * time.Second

// reclaim is the worker's step that frees those blocks in a current replica and its disks; see virt.SpaceReclaimer.
func (c *replicaLink) reclaim(ctx context.Context) (action, reason) {
	driver := c.sender.can.reclaimer
	view, in := c.latest()
	if _, moves := view.MovingDisk(in.ID); moves { // The copy of a disk would keep what is freed behind the hypervisor.
		return actWait, ""
	}
	if driver == nil || c.sender.recorder() == nil || in.Op != nil || time.Now().Before(c.nextReclaim) || !c.mayDrain() {
		return actWait, ""
	}
	ctx, cancel := c.whileAnswering(ctx)
	defer cancel()
	more, err := driver.ReclaimSpace(ctx, pairOf(c.in), c.disks())
	if more {
		c.stir()
	} else {
		c.nextReclaim = time.Now().Add(reclaimEvery)
	}
	switch {
	case errors.Is(err, virt.ErrCopiesDiffer):
		return actAbandon, reason(err.Error())
	case err == nil || notRunning(err):
		return actWait, ""
	case c.anySilent():
		return actReplace, notResponding
	case !errors.Is(err, virt.ErrUnavailable):
		c.nextReclaim = time.Now().Add(recordPause)
		c.log.Info("failed to free discarded blocks, will retry", "err", err)
	}
	return actWait, ""
}
