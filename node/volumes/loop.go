package volumes

import (
	"context"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

// Limits and intervals of the loop.
const (
	maxTasks        = 4 // tasks that run at the same time in each storage pool
	maxReplicaTasks = 1 // replica tasks, which have their own limit because they can take hours

	// The pause after a pass is pacingFactor times the duration of the pass, but at most maxPacing.
	pacingFactor = 50
	maxPacing    = 50 * time.Millisecond

	passEvery      = 30 * time.Second       // when nothing changes
	attachedEvery  = 500 * time.Millisecond // between checks of pending attachments
	domainsTimeout = 20 * time.Second

	// stopWithin is how long Run waits for work on shared storage, which may hang, once it is to end.
	stopWithin = 3 * time.Second

	minRetry      = time.Second
	maxRetry      = 30 * time.Second
	maxErrorBytes = 1024 // of an error that is stored with a volume
)

// Loop makes the volumes and snapshots of this node match the replicated state, and reports when
// guests have attached or detached them. It implements reconcile.Volumes, operate.Files and
// mirror.Volumes.
type Loop struct {
	cfg Config

	guestChanged chan struct{} // signalled when a guest may have attached or detached a volume
	hotplugs     *hotplugQueue
	moveTargets  sync.Map // the names of the targets that disk moves are creating

	// Owned by Run.
	tasks map[string]*taskState // by task ID
	done  chan taskResult
	next  time.Time // the earliest start of the next pass
}

// taskState is what the loop remembers about the task of one volume or snapshot.
type taskState struct {
	cancel   context.CancelFunc // of the work that is under way; nil: there is none
	what     task
	failures failures
	retryAt  time.Time
}

// taskResult is the outcome of one attempt at a task.
type taskResult struct {
	what task
	err  error
}

// New returns a Loop. The caller calls Run.
func New(c Config) *Loop {
	return &Loop{
		cfg: c, guestChanged: make(chan struct{}, 1), hotplugs: &hotplugQueue{pending: make(chan struct{}, 1)},
		tasks: map[string]*taskState{}, done: make(chan taskResult),
	}
}

// GuestsChanged tells the loop to check the guests' volumes again. It does not block.
func (l *Loop) GuestsChanged() {
	select {
	case l.guestChanged <- struct{}{}:
	default:
	}
}

// Run works until ctx ends, and waits for what it began, except for work that hangs on shared storage.
func (l *Loop) Run(ctx context.Context) {
	var workers, sharedWorkers sync.WaitGroup
	defer l.awaitShared(&sharedWorkers)
	defer workers.Wait()
	workers.Go(func() { l.watchGuests(ctx) })
	sharedWorkers.Go(func() { l.moveDisks(ctx) })
	sharedWorkers.Go(func() { l.measureSnapshots(ctx) })
	sharedWorkers.Go(func() { l.storeSnapshots(ctx) })
	if l.cfg.Backends.sanPools != nil {
		sharedWorkers.Go(func() { l.tidyLayers(ctx) })
	}
	if l.cfg.Backends.pools != nil {
		sharedWorkers.Go(func() { l.sweepPools(ctx) })
	}
	l.removeTemporary(ctx, cluster.DefaultBackend())
	table := newSlots()
	for {
		view, changed := l.cfg.Cluster.Latest()
		table.cleanNew(view, &sharedWorkers, func(b cluster.VolumeBackend) { l.removeTemporary(ctx, b) })
		began := time.Now()
		wait := l.pass(view, func(what task) context.CancelFunc {
			bounded, cancel := context.WithCancel(ctx)
			needs, group := demandOf(view, l.cfg.Node, what), &workers
			slots := table.of(needs.pool)
			if needs.pool.mayHang() {
				group = &sharedWorkers
			}
			group.Go(func() {
				defer cancel()
				err := l.runWhenFree(bounded, slots, what, needs.limit)
				select {
				case l.done <- taskResult{what, err}:
				case <-ctx.Done():
				}
			})
			return cancel
		})
		ended := time.Now()
		l.next = ended.Add(min(maxPacing, pacingFactor*ended.Sub(began)))
		if !l.sleep(ctx, changed, wait) {
			return
		}
	}
}

// awaitShared waits a short time for cancelled workers. One that is blocked in a system call is left
// behind. It is like one that a crash interrupts, except that it may still finish that call.
func (l *Loop) awaitShared(workers *sync.WaitGroup) {
	ctx, cancel := context.WithTimeout(context.Background(), stopWithin)
	defer cancel()
	if abandon.On(ctx, func() error { workers.Wait(); return nil }) != nil {
		l.cfg.Log.Warn("volume tasks are blocked on shared storage, stopping without them; they will run again after the restart")
	}
}

// runWhenFree runs a task as soon as a slot is free, unless it is cancelled first.
func (l *Loop) runWhenFree(ctx context.Context, slots *slots, what task, limit time.Duration) error {
	if !slots.take(ctx) {
		return nil
	}
	defer slots.release()
	err := within(ctx, limit, func(ctx context.Context) error { return l.runTask(ctx, what) })
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// sleep waits for news, and takes in what workers did.
func (l *Loop) sleep(ctx context.Context, changed <-chan struct{}, wait time.Duration) bool {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case f := <-l.done:
		l.finish(ctx, f)
	case <-ctx.Done():
		return false
	}
	pacing := time.NewTimer(time.Until(l.next))
	defer pacing.Stop()
	for {
		select {
		case f := <-l.done:
			l.finish(ctx, f)
		case <-pacing.C:
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// pass begins what is due, calls off what another node is to do now, and returns when to look again.
func (l *Loop) pass(view *cluster.View, begin func(task) context.CancelFunc) time.Duration {
	wait := passEvery
	now := time.Now()
	wanted := map[string]bool{}
	for _, what := range dueTasks(view, l.cfg.Node, cluster.At(now)) {
		wanted[what.id] = true
		e := l.tasks[what.id]
		if e == nil {
			e = &taskState{}
			l.tasks[what.id] = e
		}
		if e.cancel != nil {
			continue
		}
		if e.what != what { // something else is asked now
			e.what, e.failures, e.retryAt = what, failures{}, time.Time{}
		}
		if left := e.retryAt.Sub(now); left > 0 {
			wait = min(wait, left)
			continue
		}
		e.cancel = begin(what)
	}
	for id, e := range l.tasks {
		switch {
		case wanted[id]:
		case e.cancel != nil:
			e.cancel()
		default:
			delete(l.tasks, id)
		}
	}
	return wait
}

// finish decides whether to try again. A failure that repeats is reported to the user, which ends the
// task, because the state then asks for it no more.
func (l *Loop) finish(ctx context.Context, f taskResult) {
	e := l.tasks[f.what.id]
	e.cancel = nil
	if f.err == nil || ctx.Err() != nil {
		e.failures, e.retryAt = failures{}, time.Time{}
		return
	}
	report := e.failures.add(f.err, time.Now())
	wait := backoff.Policy{Min: minRetry, Max: maxRetry}.After(e.failures.attempts)
	e.retryAt = time.Now().Add(wait)
	log := l.cfg.Log.With("what", f.what.kind, "id", f.what.id, "attempt", e.failures.attempts, "again_in", wait, "err", f.err)
	if !report {
		log.Warn("volume task failed, will retry")
		return
	}
	log.Warn("volume task failed repeatedly or took too long, reporting the failure to the cluster")
	e.failures = failures{}
	if err := l.report(ctx, f.what.failed(printable.Text(f.err.Error(), maxErrorBytes))); err != nil {
		l.cfg.Log.Warn("failed to report failed volume task, will retry the task", "id", f.what.id, "err", err)
	}
}

// report proposes what this node says.
func (l *Loop) report(ctx context.Context, r cluster.ReportVolumes) error {
	r.Node = l.cfg.Node
	return loop.Propose(ctx, l.cfg.Cluster, &r)
}
