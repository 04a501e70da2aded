package importer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/kilonova/kilonova/virt/vmimport"
)

// warmImport is the state of a machine that is copied while it runs, or whose earlier run did that.
type warmImport struct {
	vmimport.LiveOptions
	source    vmimport.Live
	decisions []string
	hardware  string // when the plan was made; empty if the machine was off
	disks     []warmDisk
	stopped   []vmimport.Disk // as they were right after the shutdown
	err       error           // that ends its import
}

// planWarm asks the hypervisors of the machines that are imported warm.
func (b *Batch) planWarm(ctx context.Context) error {
	if b.options.Shutdown && !b.options.Warm {
		return wrongOption("--shutdown needs --warm")
	}
	tempDir, err := filepath.Abs(b.source.TempDir)
	for _, p := range b.plans {
		if p.server != nil || !b.options.Warm && !slices.ContainsFunc(p.volumes, isWarmVolume) {
			continue
		}
		if p.Live == nil {
			if p.Running {
				p.Warn("--warm works only with vSphere, and on the machine's own libvirt or Proxmox host.")
			}
			continue
		}
		prefix := fmt.Sprintf("%s%.12s-", vmimport.SnapshotPrefix, shortHash(p.key, b.ProjectID()))
		o := vmimport.LiveOptions{Prefix: prefix, Name: prefix + rand.Text()[:6], TempDir: tempDir}
		p.warm = &warmImport{LiveOptions: o, source: p.Live(o)}
		if err := b.planPasses(ctx, p); err != nil {
			p.Refuse("It cannot be imported warm: %v.", err)
		}
	}
	return err
}

func (b *Batch) planPasses(ctx context.Context, p *importPlan) error {
	w := p.warm
	say := func(format string, args ...any) { w.decisions = append(w.decisions, fmt.Sprintf(format, args...)) }
	off, err := w.source.Off(ctx)
	if err != nil && !b.options.Warm && !p.Running { // Its files were copied here from their hypervisor.
		p.warm = nil
		return nil
	} else if err != nil {
		return err
	} else if !off && !b.options.Warm {
		return errors.New("it still runs; give --warm to continue its import")
	}
	if p.AllowRunning(); len(p.Refusals) > 0 {
		return nil
	} else if off {
		say("It is shut down, so no snapshot is taken. Volumes from a warm run are compared by hashes.")
		return nil
	}
	plan, err := w.source.Plan(ctx)
	if err == nil {
		w.hardware, err = vmimport.CurrentHardware(ctx, w.source)
	}
	if err != nil {
		return err
	}
	if plan.Doubt == "" {
		say("It is copied while it runs. %s", plan.Snapshot)
	} else {
		say("It is copied while it runs only if a first read succeeds. %s", plan.Snapshot)
		p.Warn("Do not count on a short downtime: %s. If so, the run removes its snapshot, and you need an import without --warm.", plan.Doubt)
	}
	if b.options.Shutdown {
		say("The run then shuts it down.")
	} else {
		say("The run then waits until you shut it down.")
	}
	for _, d := range p.Disks {
		if why := plan.Untracked[d.Name]; why != "" {
			say("After the shutdown, all of disk %s is read and compared by hashes, because %s.", d.Name, why)
		} else {
			say("After the shutdown, only the tracked changes of disk %s are read.", d.Name)
		}
	}
	return nil
}

// importEach calls finish for each machine once it is off. The warm ones get their first pass
// before that. They wait side by side, so the user can shut them down in any order.
func (b *Batch) importEach(ctx context.Context, plans []*importPlan, finish func(context.Context, *importPlan)) {
	if b.options.Warm && !signal.Ignored(syscall.SIGHUP) { // A lost terminal must not leave a snapshot behind.
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	if b.options.Warm { // Nor must a closed pipe, to which a write would otherwise be fatal.
		ignored := make(chan os.Signal, 1)
		signal.Notify(ignored, syscall.SIGPIPE)
		defer signal.Stop(ignored)
	}
	var waiters sync.WaitGroup
	defer waiters.Wait()
	var waiting []*importPlan
	ready := make(chan *importPlan, len(plans))
	finishNext := func() {
		p := <-ready
		waiting = slices.DeleteFunc(waiting, func(other *importPlan) bool { return other == p })
		finish(ctx, p)
	}
	for _, p := range plans {
		if ctx.Err() != nil {
			break
		}
		b.reports.begin(p)
		running := false
		if p.warm != nil {
			running, p.warm.err = b.beginWarm(ctx, p)
		}
		if running && !b.options.Shutdown {
			b.reports.wait(p)
			waiting = append(waiting, p)
			waiters.Go(func() { b.awaitShutdown(ctx, p); ready <- p })
		} else {
			if running {
				b.shutDownSource(ctx, p)
			}
			b.awaitShutdown(ctx, p)
			finish(ctx, p)
		}
		for len(ready) > 0 {
			finishNext()
		}
	}
	for _, p := range waiting {
		if ctx.Err() == nil {
			b.Note("%s is copied. Shut it down now; the run waits for that.", p.Machine.Name)
		}
	}
	for len(waiting) > 0 {
		finishNext()
	}
}

// beginWarm makes the first pass if the machine runs, and reports whether it is ready for its shutdown.
func (b *Batch) beginWarm(ctx context.Context, p *importPlan) (running bool, err error) {
	w := p.warm
	if err := w.remove(ctx, w.Prefix); err != nil {
		return false, err
	}
	if off, err := w.source.Off(ctx); err != nil || off {
		return false, err
	} else if !b.options.Warm {
		return false, errors.New("it was started at its source")
	}
	if _, err := w.source.Plan(ctx); err != nil { // The batch's plan may be hours old.
		return false, err
	}
	if _, err := b.createPorts(ctx, p); err != nil {
		return false, err
	}
	if err := b.openWarmVolumes(ctx, p); err != nil { // They come first, and tell later runs to look for a snapshot.
		return false, err
	}
	b.Note("Copying %s while it runs.", p.Machine.Name)
	snapshot, err := w.source.Begin(context.WithoutCancel(ctx)) // Otherwise it could appear after its removal.
	if err != nil {
		return false, fmt.Errorf("take a snapshot: %w", err)
	}
	if err = snapshot.Use(ctx, func(ctx context.Context) error { return b.firstPass(ctx, p, snapshot) }); err != nil {
		if off, offErr := w.source.Off(ctx); off && offErr == nil {
			b.Note("%s was shut down during its copy, so all of its disks are compared by hashes.", p.Machine.Name)
			w.disks = nil
			return false, nil
		}
		return false, err
	}
	if err := snapshot.End(context.WithoutCancel(ctx)); err != nil {
		return false, fmt.Errorf("remove the snapshot: %w", err)
	}
	now, err := w.source.Describe(ctx)
	if err == nil && len(now.Refusals) > 0 { // For example, the snapshot could not be merged.
		err = fmt.Errorf("it would be refused after its shutdown: %s", now.Refusals[0])
	}
	return err == nil, err
}

// shutDownSource leaves the shutdown to the user if it fails, which keeps the first pass and the tracking.
func (b *Batch) shutDownSource(ctx context.Context, p *importPlan) {
	b.Note("Asking %s to shut down. If its guest ignores that, shut it down yourself.", p.Machine.Name)
	if err := p.warm.source.Shutdown(ctx); err != nil && ctx.Err() == nil {
		b.Note("That failed (%v). Shut it down now; the run waits for that.", err)
	}
}

// awaitShutdown collects a machine's changes, and always removes what the run has at the source.
// It may run in the background, so it neither prints nor calls the cloud.
func (b *Batch) awaitShutdown(ctx context.Context, p *importPlan) {
	w := p.warm
	if w == nil {
		return
	}
	if w.err == nil {
		w.err = vmimport.AwaitOff(ctx, w.source, b.source.Wait)
	}
	for i := 0; i < len(w.disks) && w.err == nil; i++ {
		d := &w.disks[i]
		if d.changes, d.untracked = w.source.Changes(ctx, p.Disks[i]); d.untracked != nil {
			d.changes = nil
		}
	}
	if w.err = errors.Join(w.err, w.remove(ctx, w.Name)); w.err == nil {
		w.stopped, w.err = vmimport.StoppedDisks(ctx, w.source, p.Disks)
	}
}

// remove also works after an interruption.
func (w *warmImport) remove(ctx context.Context, prefix string) error {
	if err := w.source.Remove(context.WithoutCancel(ctx), prefix); err != nil {
		return fmt.Errorf("remove %s* from the source, which `kilonova import discard --warm` tries again: %w", prefix, err)
	}
	return nil
}

// checkHardware fails if the plan is outdated. It follows the last pass, so the next run copies nothing.
func (w *warmImport) checkHardware(ctx context.Context) error {
	if w == nil || w.hardware == "" {
		return nil
	}
	now, err := vmimport.CurrentHardware(ctx, w.source)
	if err == nil && now != w.hardware {
		err = fmt.Errorf("its disks are complete, but its hardware has changed from %q to %q", w.hardware, now)
	}
	return err
}

// useStoppedDisks replaces the disks that were described while the machine ran.
func (p *importPlan) useStoppedDisks() error {
	w := p.warm
	if w == nil {
		return nil
	} else if w.err != nil {
		return w.err
	}
	p.Disks = w.stopped
	p.Unchanged = func(ctx context.Context) error { // It is not ErrChanged, because a later run can use the volumes.
		now, err := vmimport.StoppedDisks(ctx, w.source, w.stopped)
		if err == nil && !slices.EqualFunc(now, w.stopped, func(a, b vmimport.Disk) bool { return a.Version == b.Version }) {
			err = errors.New("its disks have changed since its shutdown")
		}
		return err
	}
	return nil
}
