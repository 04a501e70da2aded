package reconcile

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// job is what one worker does for one instance.
type job struct {
	loop        *Loop
	id          cluster.InstanceID
	in          *cluster.Instance // nil: the state has no such instance here
	view        *cluster.View
	seen        virt.Domain // before anything is done
	actions     []virt.Action
	prepare     bool   // fetch its images
	syncVolumes bool   // see to its volumes, and to nothing else
	readsBefore uint64 // the reads that had begun when the job or its present action did; see readAfter
}

// errNotOurs ends a job quietly: what it was about changed meanwhile, and the next pass decides anew.
var errNotOurs = errors.New("the instance's desired state changed in the meantime")

func (l *Loop) start(ctx context.Context, j job) {
	if j.id == "" {
		j.id = j.in.ID
	}
	j.readsBefore = l.slots.reads.begun.Load()
	m := l.remember(j.id)
	m.busy = true
	l.touch(j.id)
	own, cancel := context.WithCancel(within(ctx, j.id, j.in))
	if j.prepare {
		m.fetching, m.epoch = cancel, j.in.Epoch
	}
	l.workers.Go(func() {
		defer cancel()
		o := j.run(own)
		if own.Err() != nil {
			o.err = errNotOurs // it was called back
		}
		select {
		case l.done <- o:
		case <-ctx.Done():
		}
	})
}

func (j *job) run(ctx context.Context) outcome {
	o := outcome{id: j.id, in: j.in}
	if j.prepare {
		o.failed, o.err = virt.ActionBuild, j.fetch(ctx)
		if o.err != nil && j.in.Mode.FormerMedia != nil {
			o.err = j.declineMedium(ctx, o.err)
		}
		return o
	}
	if j.syncVolumes {
		if err := j.runVolumeTasks(ctx); err != nil && !errors.Is(err, errNotOurs) && ctx.Err() == nil {
			j.loop.Log.Warn("failed to attach or detach volumes, will retry", "instance", j.id, "err", err)
		}
		o.volumesSynced = true
		return o
	}
	for i, a := range j.actions {
		j.loop.Log.Info("applying instance action", "action", a.Kind, "instance", a.ID, "epoch", a.Stamp.Epoch, "why", a.Why)
		err := failpoint.Hit(ctx, pointBefore(a.Kind))
		if err == nil {
			err = j.doChecked(ctx, i, &o)
		}
		if err == nil {
			err = failpoint.Hit(ctx, pointAfter(a.Kind))
		}
		if err != nil {
			o.failed, o.err = a.Kind, err
			return o
		}
	}
	return o
}

// fetch brings the instance's images here. Its progress is the instance's note.
func (j *job) fetch(ctx context.Context) error {
	for _, img := range j.in.Needs() {
		if err := j.loop.Images.Prepare(ctx, img, j.progress); err != nil {
			return fmt.Errorf("fetch image %s: %w", img.Image, err)
		}
	}
	return nil
}

func (j *job) progress(note string) {
	j.loop.outbox.put(cluster.InstanceReport{ID: j.in.ID, Generation: j.in.Generation, Epoch: j.in.Epoch, Step: note})
}

// do carries out one action and notes in o what the domain is after it.
func (j *job) do(ctx context.Context, a virt.Action, o *outcome) error {
	j.readsBefore = j.loop.slots.reads.begun.Load()
	switch a.Kind {
	case virt.ActionBuild:
		return j.inTurn(ctx, disk.WithStallLimit, func(ctx context.Context) error { return j.build(ctx, a, o) }) // It may copy an image.
	case virt.ActionStart, virt.ActionUnpause:
		if j.seen.Saved { // reading a large memory takes minutes, and others wait for a slot
			ctx, cancel := context.WithTimeout(ctx, saveTimeout+virt.SaveTime(j.memoryMiB()))
			defer cancel()
			return j.startUnlessShuttingDown(ctx, a, o)
		}
		return j.bounded(ctx, func(ctx context.Context) error { return j.startUnlessShuttingDown(ctx, a, o) })
	case virt.ActionRefresh:
		return j.bounded(ctx, func(ctx context.Context) error { return j.refresh(ctx, a, o) })
	}
	if err := j.checkCephAnswers(a.Kind); err != nil {
		return err
	}
	timeout := callTimeout
	if a.Kind == virt.ActionSave {
		timeout = saveTimeout + virt.SaveTime(j.memoryMiB())
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return j.switchOff(ctx, a, o)
}

func (j *job) build(ctx context.Context, a virt.Action, o *outcome) error {
	if err := j.confirm(ctx); err != nil {
		return err
	}
	g, err := j.guest()
	if err != nil {
		return err
	}
	build := j.loop.Driver.Build
	if j.in.ChangesOwnDisks() {
		build = j.buildResized
	}
	if err := build(ctx, g); err != nil {
		return err
	}
	o.known, o.domain = true, &virt.Domain{ID: a.ID, Stamp: a.Stamp, Power: virt.PowerOff}
	return nil
}

// switchOn lets a guest run.
func (j *job) switchOn(ctx context.Context, a virt.Action, o *outcome) error {
	if err := j.confirm(ctx); err != nil {
		return err
	}
	if view, _ := j.loop.Cluster.Latest(); a.Kind == virt.ActionStart && view.AwaitsTakeoverCheck(j.in) {
		return errNotOurs // The start was decided with a view from before the outage.
	}
	if a.Kind == virt.ActionUnpause {
		if err := j.unpause(ctx, a.ID); err != nil {
			return err
		}
		j.have(o, virt.PowerRunning)
		o.goes = true
		return nil
	}
	if err := j.growOwnDisks(ctx); err != nil { // The guest went off during a live resize.
		return err
	}
	if err := j.volumes(ctx, j.seen); err != nil {
		return err
	}
	if err := j.awaitNetwork(ctx); err != nil {
		return err
	}
	start := func(ctx context.Context) error { return j.loop.Driver.Start(ctx, a.ID) }
	if r := j.loop.Replicas; r != nil {
		withCopy, err := r.BeforeStart(ctx, j.in)
		if err != nil {
			return otherwise(err) // it is deleted, or to be off, by now
		}
		if withCopy != nil {
			start = func(ctx context.Context) error {
				err := withCopy(ctx)
				o.half = err != nil
				return err
			}
		}
	}
	if err := j.order(ctx, a.ID, start); err != nil {
		return err
	}
	j.have(o, virt.PowerRunning)
	o.started, o.forgot = true, j.in.Status.Task == cluster.TaskResuming && !j.seen.Saved
	return nil
}

// otherwise is the error of a job about which the cluster may have decided otherwise.
func otherwise(err error) error {
	if cluster.CodeOf(err) == cluster.Stale {
		return errNotOurs
	}
	return err
}

// unpause lets a guest go on that stands still.
func (j *job) unpause(ctx context.Context, id cluster.InstanceID) error {
	if r := j.loop.Replicas; r != nil {
		if err := r.BeforeUnpause(ctx, j.in); err != nil {
			return otherwise(err)
		}
	}
	return j.loop.Driver.Unpause(ctx, id)
}

// order has a guest started. Whoever holds the lease knows of it before.
func (j *job) order(ctx context.Context, id cluster.InstanceID, start func(context.Context) error) error {
	answered := func(error) {}
	if l := j.loop.Lease; l != nil {
		var err error
		if answered, err = l.Ordering(id); err != nil {
			return err
		}
	}
	j.loop.Log.Debug("asking hypervisor to start guest", "instance", id) // "make bench" looks for it
	err := start(ctx)
	answered(err)
	return err
}

// switchOff does what ends or halts a guest, or removes it.
func (j *job) switchOff(ctx context.Context, a virt.Action, o *outcome) error {
	driver := j.loop.Driver
	switch a.Kind {
	case virt.ActionWake: // Only a Waker reports a guest that sleeps.
		if waker, ok := driver.(virt.Waker); ok {
			if err := waker.Wake(ctx, a.ID); err != nil {
				return err
			}
		}
		j.have(o, virt.PowerRunning)
	case virt.ActionStop:
		if j.keepsPower(a) {
			return j.declineStop(ctx, o)
		}
		if err := driver.Stop(ctx, a.ID, a.Stop); err != nil {
			o.unheard = a.Stop == virt.Shutdown
			return err
		}
		if o.asked = a.Stop == virt.Shutdown; !o.asked {
			j.have(o, virt.PowerOff)
		}
	case virt.ActionPause:
		if err := driver.Pause(ctx, a.ID); err != nil {
			return err
		}
		j.have(o, virt.PowerPaused)
	case virt.ActionSave:
		if err := driver.Save(ctx, a.ID); err != nil {
			return j.declineSuspend(ctx, err)
		}
		j.have(o, virt.PowerOff)
		o.domain.Saved = true
	case virt.ActionRemove:
		if err := j.killWithoutStorage(ctx); err != nil {
			return err
		}
		if err := driver.Remove(ctx, a.ID); err != nil {
			return err
		}
		o.known, o.domain = true, nil
	case virt.ActionRemoveDisks:
		if err := j.removeDisks(ctx, a); err != nil {
			return err
		}
		o.gone = &a.Stamp
	}
	return nil
}

// bounded runs one of the costly actions in its turn.
func (j *job) bounded(ctx context.Context, f func(context.Context) error) error {
	return j.inTurn(ctx, context.WithTimeout, f)
}

// inTurn is bounded with a choice of how startTimeout applies.
func (j *job) inTurn(ctx context.Context, limit func(context.Context, time.Duration) (context.Context, context.CancelFunc), f func(context.Context) error) error {
	slots := j.loop.slots.others
	if j.usesCeph() {
		slots = j.loop.slots.ceph
	}
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := limit(ctx, startTimeout+virt.MemoryTime(j.memoryMiB()))
	defer cancel()
	return f(ctx)
}

func (j *job) memoryMiB() int64 {
	if j.in == nil {
		return 0
	}
	return j.in.Spec.Flavor.MemoryMiB
}

// confirm asks the cluster, not this node's memory, whether the instance is still this node's to run.
func (j *job) confirm(ctx context.Context) error {
	view, err := j.loop.slots.reads.readAfter(ctx, j.loop.Cluster, j.readsBefore)
	if err != nil {
		return fmt.Errorf("confirm instance %s before starting it: %w", j.id, err)
	}
	in, ok := view.Instance(j.id)
	if !ok || in.Node != j.loop.Node || in.Epoch != j.in.Epoch || j.loop.stopPending(view, j.id) || j.disksMoved(view) {
		return errNotOurs
	}
	now, hold := in.Desired()
	if then, _ := j.in.Desired(); now != then || hold || in.Boot != j.in.Boot { // one boot for all that were asked for, not each in turn
		return errNotOurs
	}
	if l := j.loop.Lease; l != nil {
		return l.MayStart()
	}
	return nil
}

// guest describes the instance's domain as it is to be.
func (j *job) guest() (virt.Guest, error) {
	return GuestWithVolumes(j.in, j.view, j.loop.Node, j.loop.Images, j.loop.Volumes)
}

// have takes note of a domain's power. Its definition stays that of the generation that it was of.
func (j *job) have(o *outcome, p virt.Power) {
	now := j.seen.Stamp
	if o.domain != nil {
		now = o.domain.Stamp
	}
	o.known, o.domain = true, &virt.Domain{ID: j.id, Stamp: now, Power: p}
}
