package mirror

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	files "github.com/kilonova/kilonova/virt/disk"
)

// This file fills a third copy, and lets it catch up.

// The size of one step. A guest's write may have to wait for a step while the third copy is about to
// become current, so those are smaller.
const (
	stepBytes     = 4 << 20
	heldStepBytes = 2 * regionBytes
	stepRanges    = 64
)

// thirdBuild is what a forwarder knows of its background work.
type thirdBuild struct {
	began   time.Time
	failing time.Time // since when attempts have failed without any progress
	failure string    // the last one that was logged

	progress cluster.BuildProgress
	reported time.Time
}

// catchUp copies what the third copy lacks, and reports it as current.
func (f *forwarder) catchUp(ctx context.Context) error {
	f.mu.Lock()
	round, inherited, compared := f.round, f.inherited, f.compared
	f.mu.Unlock()
	if inherited {
		return f.endRound(ctx, round, beingCompared)
	}
	if !compared {
		if err := f.compareAll(ctx); err != nil {
			return err
		}
	}
	if err := f.sendMarked(ctx); err != nil {
		return err
	}
	switch _, in := f.look(); {
	case in == nil || in.CurrentThird() != nil:
		return nil
	case time.Since(f.build.began) >= promiseWait:
	case in.Third.Build.Full: // Another copy gets its turn during the wait.
		return f.report(ctx, &cluster.ReportThird{Round: in.Third.Round, Build: cluster.ReplicaBuild{Started: true}})
	default:
		return nil
	}
	for _, d := range f.disks { // No write is to wait for a node that is away.
		if err := d.patch(ctx, nil); err != nil {
			return err
		}
	}
	f.mu.Lock()
	round, f.holds = f.round, true // From now on, an acknowledged write is marked only in a later round.
	f.mu.Unlock()
	if err := f.sendMarked(ctx); err != nil {
		return err
	}
	f.build.failing = time.Time{}
	return f.report(ctx, &cluster.ReportThird{Round: round, State: cluster.ReplicaCurrent})
}

// compareAll compares all data of both copies, or continues that. Writes since the forwarder began are marked.
func (f *forwarder) compareAll(ctx context.Context) error {
	if err := f.create(ctx); err != nil {
		return err
	}
	for _, d := range f.disks {
		if err := d.listUsed(ctx); err != nil {
			return err
		}
	}
	for _, d := range f.disks {
		for len(d.unread) > 0 {
			step, rest := nextStep(d.unread)
			if err := f.paced(ctx, d, step); err != nil {
				return err
			}
			d.unread = rest()
			f.reportProgress(ctx)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.compared = true
	return nil
}

// create has the third copy's node create the disks, from old copies where it has some. The state then
// records that, so that no delayed request can create them again.
func (f *forwarder) create(ctx context.Context) error {
	_, in := f.look()
	if in == nil || !in.Third.Anew() {
		return nil
	}
	for _, d := range f.disks {
		if err := d.create(ctx); err != nil {
			return err
		}
	}
	return f.reportBuild(ctx)
}

func (f *forwarder) reportBuild(ctx context.Context) error {
	f.mu.Lock()
	round := f.round
	f.mu.Unlock()
	return f.report(ctx, &cluster.ReportThird{Round: round, Build: cluster.ReplicaBuild{Full: true, Started: true, Progress: f.build.progress}})
}

func (f *forwarder) reportProgress(ctx context.Context) {
	b := &f.build
	span := time.Since(b.reported)
	if span < reportEvery {
		return
	}
	left := int64(0)
	for _, d := range f.disks {
		left += files.Length(d.unread)
	}
	speed := int64(float64(max(0, b.progress.Left-left)) / span.Seconds())
	b.progress, b.reported = cluster.BuildProgress{Total: max(b.progress.Total, left), Left: left, BytesPerSecond: speed}, time.Now()
	_ = f.reportBuild(ctx) // The next report replaces it.
}

// sendMarked makes one pass over the marked regions of each disk.
func (f *forwarder) sendMarked(ctx context.Context) error {
	for _, d := range f.disks {
		for from := int64(0); ; {
			f.mu.Lock()
			most := int64(stepBytes)
			if f.holds {
				most = heldStepBytes
			}
			step := d.dirty.take(from, most)
			f.mu.Unlock()
			if len(step) == 0 {
				break
			}
			if err := f.paced(ctx, d, step); err != nil {
				f.mark(d, step)
				return err
			}
			from = step[len(step)-1].Offset + regionBytes
		}
	}
	return nil
}

func (f *forwarder) mark(d *forwardedDisk, ranges []virt.Extent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	d.dirty.mark(ranges)
}

// paced sends one step within the cluster's speed limit for builds.
func (f *forwarder) paced(ctx context.Context, d *forwardedDisk, step []virt.Extent) error {
	began := time.Now()
	if err := d.patch(ctx, step); err != nil {
		return err
	}
	f.build.failing = time.Time{}
	view, _ := f.look()
	r, to := f.receiver, f.in.Third.Node
	if speed := r.Pace.limit(to, r.queue.Speed(view, r.Node, to)); speed > 0 {
		backoff.Sleep(ctx, time.Duration(files.Length(step)*int64(time.Second)/speed)-time.Since(began))
	}
	return nil
}
