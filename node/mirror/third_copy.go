package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

const (
	// forwardWithin is how long a write waits for the third copy. It leaves time for a commit within the
	// stallTimeout of the guest's node.
	forwardWithin = 2 * time.Second

	// promiseWait outlasts any promise of package lease that this node gave before it saw the third copy.
	// The node of the third copy is not bound by those.
	promiseWait = 7 * time.Second
)

// forwarder keeps the third copy of one replica on this node.
type forwarder struct {
	receiver *Receiver
	in       *cluster.Instance // when it began
	log      *slog.Logger
	disks    []*forwardedDisk
	stop     context.CancelFunc
	done     chan struct{}

	reporting sync.Mutex // orders the reports that end a round

	mu        sync.Mutex
	round     uint64
	holds     bool // the third copy may be or become current in this round, so writes wait for it
	inherited bool // the round is not this daemon's, which does not know how the copies differ
	compared  bool // the copies differ only in the marked regions

	build thirdBuild // owned by run
}

// written returns when the writes may be acknowledged: the third copy has them, or is not current.
func (f *forwarder) written(ctx context.Context, w *watcher, ranges []virt.Extent) (err error) {
	d := f.disk(w.part.disk)
	defer func() {
		if err != nil { // A comparison that is repeated finds these ranges equal, and does not write them again.
			f.mark(d, ranges)
		}
	}()
	for {
		f.mu.Lock()
		round, holds, inherited := f.round, f.holds, f.inherited
		if !holds {
			d.dirty.mark(ranges)
		}
		f.mu.Unlock()
		if !holds {
			return nil
		}
		why := beingCompared
		if !inherited {
			err := d.forward(ctx, w.conn, ranges)
			if err == nil || ctx.Err() != nil {
				return err
			}
			f.log.Info("failed to write to the third copy, it will catch up later", "err", err)
			why = "the third copy's node is not responding"
		}
		if err := f.endRound(ctx, round, why); err != nil {
			return err
		}
	}
}

const beingCompared = "it is being compared with the replica"

// endRound commits that the third copy is not current, and then lets writes pass without it.
func (f *forwarder) endRound(ctx context.Context, round uint64, why string) error {
	f.reporting.Lock()
	defer f.reporting.Unlock()
	f.mu.Lock()
	ended, compared := f.round != round, f.compared
	f.mu.Unlock()
	if ended {
		return nil
	}
	build := cluster.ReplicaBuild{Full: !compared}
	if _, in := f.look(); in != nil {
		build.Started = !in.Third.Anew()
	}
	if err := f.report(ctx, &cluster.ReportThird{Round: round, State: cluster.ReplicaBuilding, Note: why, Build: build}); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.round == round || f.inherited {
		f.round, f.holds, f.inherited = max(f.round, round+1), false, false
	}
	return nil
}

func (f *forwarder) report(ctx context.Context, r *cluster.ReportThird) error {
	ctx, cancel := context.WithTimeout(ctx, holdBack)
	defer cancel()
	r.Node, r.ID, r.Replica, r.Third = f.receiver.Node, f.in.ID, f.in.Replica.Epoch, f.in.Third.Epoch
	if err := loop.Propose(ctx, f.receiver.Cluster, r); err != nil {
		return fmt.Errorf("report on the third copy: %w", err)
	}
	if r.State != "" {
		f.log.Info("third copy state changed", "state", r.State, "why", r.Note)
	}
	return nil
}

// look returns the latest view, and the instance if it still has this replica and third copy. It takes
// in a round that the state has begun.
func (f *forwarder) look() (*cluster.View, *cluster.Instance) {
	view, _ := f.receiver.Cluster.Latest()
	in, ok := view.Instance(f.in.ID)
	if !ok || in.UsableThird() == nil || in.Third.Epoch != f.in.Third.Epoch {
		return view, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if in.Third.Round > f.round {
		f.round, f.holds = in.Third.Round, f.inherited
	}
	return view, in
}

func (f *forwarder) disk(id virt.DiskID) *forwardedDisk {
	for _, d := range f.disks {
		if d.id == id {
			return d
		}
	}
	panic("mirror: a usable third copy lacks a disk of its replica")
}

// run brings the third copy up to date whenever it is not, until ctx ends.
func (f *forwarder) run(ctx context.Context) {
	defer close(f.done)
	defer func() {
		for _, d := range f.disks {
			d.close()
		}
	}()
	f.build.began = time.Now()
	for { // The view may be from before this daemon started.
		if _, err := f.receiver.Cluster.Read(ctx); err == nil {
			break
		}
		if !backoff.Sleep(ctx, retryPause) {
			return
		}
	}
	for wait := time.Duration(0); backoff.Sleep(ctx, wait); {
		wait = lookEvery
		if !f.mayCopy() {
			f.build.failing = time.Time{}
			continue
		}
		if err := f.whileAllowed(ctx, f.catchUp); err != nil && ctx.Err() == nil {
			f.failed(ctx, err)
			wait = retryPause
		}
	}
}

// mayCopy reports whether the third copy may be written to in the background. While the replica is not
// current, the third copy may be the last consistent one.
func (f *forwarder) mayCopy() bool {
	view, in := f.look()
	if in == nil || !view.Mirrors(in) || in.CurrentReplica() == nil || view.DeclaredDead(in.Third.Node) {
		return false
	}
	f.mu.Lock()
	idle := f.inherited && in.CurrentThird() != nil // It stays current until the guest writes.
	f.mu.Unlock()
	return !idle && (!in.Third.Build.Full || f.receiver.queue.Place(view, in.ID) == 0)
}

// whileAllowed runs do until mayCopy ends. That is no error.
func (f *forwarder) whileAllowed(ctx context.Context, do func(context.Context) error) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		for backoff.Sleep(ctx, lookEvery) && f.mayCopy() {
		}
		cancel()
	})
	if err := do(ctx); ctx.Err() == nil {
		return err
	}
	return nil
}

// failed makes the third copy stale if an error is permanent, or attempts keep failing.
func (f *forwarder) failed(ctx context.Context, err error) {
	b := &f.build
	if b.failing.IsZero() || isPreparing(err) {
		b.failing = time.Now()
	}
	permanent := cluster.CodeOf(err) == cluster.NotFound || errors.Is(err, virt.ErrUnsupported)
	if _, in := f.look(); in != nil && errors.Is(err, virt.ErrDamaged) { // The next replica is built from the guest's disks.
		err = loop.Propose(ctx, f.receiver.Cluster, &cluster.ReportDiskDamage{Node: f.receiver.Node, ID: in.ID, Epoch: in.Epoch,
			Generation: in.Generation, Replica: in.Replica.Epoch, Note: cluster.OneLine(err.Error())})
	} else if permanent || time.Since(b.failing) > stallLimit {
		err = f.report(ctx, &cluster.ReportThird{State: cluster.ReplicaStale, Note: cluster.OneLine(err.Error())})
	}
	if err != nil && b.failure != err.Error() {
		b.failure = err.Error()
		f.log.Info("failed to update the third copy, will retry", "err", err)
	}
}
