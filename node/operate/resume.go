package operate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// How long the destination may take to let a guest go on before it is told again, and how soon after a failure it is.
const (
	resumeTimeout = 5 * time.Second
	resumeAgain   = 100 * time.Millisecond
)

// resume has the destination let the guest go on, which can no longer run here. The guest stands still meanwhile, so this waits for no
// quorum, and tries again soon.
func (w *work) resume(ctx context.Context, in *cluster.Instance) error {
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var handover sync.WaitGroup
	defer handover.Wait()
	handover.Go(func() { w.guestAt(ctx, in, in.Op.Move.To) })
	handover.Go(func() { w.sendConnections(ctx, in) })
	for {
		once, stop := context.WithTimeout(bounded, resumeTimeout)
		err := w.Landings.Resume(once, in.Op.Move.To, inName(in))
		stop()
		if err == nil {
			break
		}
		if !backoff.Sleep(bounded, resumeAgain) {
			w.waits.Store(true)
			return undecided{fmt.Errorf("resume the guest on the destination: %w", err)}
		}
	}
	if err := failpoint.Hit(ctx, PointMigrateResumed); err != nil {
		return undecided{err}
	}
	return nil
}

// Resume implements peer.MigrationReceiver. The guest waits for a quorum only if its move is gated.
func (d *Destination) Resume(ctx context.Context, m peer.Move) error {
	if err := failpoint.Hit(within(ctx, m.Instance), pointLandResume); err != nil {
		return refusal(fmt.Errorf("%w: %w", virt.ErrUnavailable, err))
	}
	view, in, err := d.expected(m)
	if err != nil {
		return err
	}
	if in.Swaps() { // A repeated call must not resume the guest while the first is starting its mirrors.
		d.resuming.Lock()
		defer d.resuming.Unlock()
	}
	recorded := make(chan error, 1)
	go func() { recorded <- d.recordResume(ctx, in) }() // The guest is paused, so the two run side by side.
	if err := errors.Join(d.takeOverReplica(within(ctx, m.Instance), in), <-recorded); err != nil {
		return refusal(fmt.Errorf("%w: %w", virt.ErrUnavailable, err))
	}
	d.guestHere(ctx, view, in)
	if in.Wanted != cluster.WantOn {
		return nil
	}
	if err := d.driver.Unpause(ctx, m.Instance); err != nil {
		return refusal(err)
	}
	return nil
}

// recordResume commits that the guest of a gated move may run on this node. See cluster.Move.Gated.
func (d *Destination) recordResume(ctx context.Context, in *cluster.Instance) error {
	if !in.Op.Move.Gated || in.HandedOver() {
		return nil
	}
	return loop.Propose(ctx, d.cluster, &cluster.AdvanceOperation{Node: d.node, ID: in.ID, Operation: in.Op.ID, Step: in.Op.Step, Resumed: true})
}

// expected is like allowed, but it uses this node's own view and so needs no quorum.
func (d *Destination) expected(m peer.Move) (*cluster.View, *cluster.Instance, error) {
	view, _ := d.cluster.Latest()
	in, ok := view.Instance(m.Instance)
	if !ok || !migrates(in, m.Operation, m.Asker, d.node) {
		return nil, nil, cluster.Errorf(cluster.Stale, "instance %s is not migrating from node %s to node %s in operation %s, according to the destination",
			m.Instance, m.Asker, d.node, m.Operation)
	}
	return view, in, nil
}

// survive decides about a guest that has landed here and stands still, because its source died before it let it go on. It may have gone on
// at its source before that. Whoever has all its disks here is as it was when it landed, and goes on. What has shared volumes may have
// written to them since: its memory does not fit them any more, and it is started anew, from what its own disks were when it landed.
func (w *work) survive(ctx context.Context, in *cluster.Instance) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if !w.sharesVolumes(in) {
		w.guestAt(ctx, in, w.Node)
		if err := w.Driver.Unpause(ctx, in.ID); err != nil {
			return undecided{fmt.Errorf("resume the guest after its source node died: %w", err)}
		}
		return nil
	}
	if err := w.Driver.Stop(ctx, in.ID, virt.Destroy); err != nil { // or a word of its source that is still on its way would let it go on
		return undecided{fmt.Errorf("stop the guest after its source node died: %w", err)}
	}
	w.anew = true
	return nil
}
