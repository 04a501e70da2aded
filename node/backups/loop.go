package backups

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
)

// errSuperseded is the cause with which a task is cancelled when the state no longer asks for it.
var errSuperseded = errors.New("the task is no longer wanted")

// Loop takes this node's backups and maintains the targets whose collector it is.
type Loop struct {
	cfg    Config
	timing timing

	// Owned by Run.
	jobs       map[cluster.BackupID]*job
	collectors map[string]*collector // by target
	done       chan func()           // what Run does when a task has ended
	tasks      sync.WaitGroup

	outages sync.Map // by target: its outage, until a backup finds it working
	limits  sync.Map // by target: the *rate.Limiter of its bandwidth

	descriptions  projectDescriptions
	lastManifests lastManifests
}

// job is a backup that this node is working on.
type job struct {
	source   string
	instance cluster.InstanceID
	attempt  *attempt
	cancel   context.CancelCauseFunc
}

// New returns a Loop. The caller calls Run.
func New(c Config) *Loop {
	return &Loop{
		cfg: c, timing: defaultTiming,
		jobs: map[cluster.BackupID]*job{}, collectors: map[string]*collector{}, done: make(chan func()),
	}
}

// Run works until ctx ends, and waits for the tasks that it began.
func (l *Loop) Run(ctx context.Context) {
	defer l.tasks.Wait()
	for {
		view, changed := l.cfg.Cluster.Latest()
		var tick <-chan time.Time
		l.followLimits(view)
		waiting := l.passBackups(ctx, view)
		if l.passTargets(ctx, view); waiting || len(l.collectors) > 0 {
			tick = time.After(l.timing.tick)
		}
		select {
		case finish := <-l.done:
			finish()
		case <-tick:
		case <-changed:
			backoff.Sleep(ctx, l.timing.pace)
		case <-ctx.Done():
			return
		}
	}
}

// start runs a task, and then finish in Run's goroutine. loop is the context of Run.
func (l *Loop) start(loop context.Context, task func(context.Context) error, finish func(error)) context.CancelCauseFunc {
	ctx, cancel := context.WithCancelCause(loop)
	l.tasks.Go(func() {
		err := task(ctx)
		if ctx.Err() != nil {
			err = nil
		}
		cancel(nil)
		select {
		case l.done <- func() { finish(err) }:
		case <-loop.Done():
		}
	})
	return cancel
}

// passBackups cancels the attempts that have ended and starts the backups that are due, oldest
// first. It reports whether a backup waits for its next attempt or for its target.
func (l *Loop) passBackups(ctx context.Context, view *cluster.View) bool {
	for _, j := range l.jobs {
		if j.attempt.endedIn(view) {
			j.cancel(errSuperseded)
		}
	}
	backupWaits, copyWaits := l.startDue(ctx, view, false), l.startDue(ctx, view, true)
	return backupWaits || copyWaits
}

// startDue is passBackups for the copies, or for the other backups. It reads the queue only until all slots are taken.
func (l *Loop) startDue(ctx context.Context, view *cluster.View, copies bool) (waiting bool) {
	for b := range view.BackupsOn(l.cfg.Node, copies) {
		if l.running(copies) >= maxBackups {
			break
		}
		if l.jobs[b.ID] != nil {
			continue
		}
		if b.Run.Attempts > 0 && b.Run.Manifest == "" && time.Since(b.Run.Since.Std()) < l.timing.attempts.After(b.Run.Attempts) {
			waiting = true
			continue
		}
		if l.waitsForTarget(b) {
			waiting = true
			continue
		}
		j := &job{source: b.Source.ID, instance: view.PlanBackup(b).Instance, attempt: l.newAttempt(b)}
		if l.reads(j) || awaitsSnapshot(view, j.instance) {
			continue
		}
		l.jobs[b.ID] = j
		j.cancel = l.start(ctx, func(ctx context.Context) error {
			err := j.attempt.run(withinBackup(ctx, b))
			if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
				l.cfg.Log.Warn("failed to record the state of a backup, will retry", "backup", b.ID, "err", err)
			}
			if err != nil {
				backoff.Sleep(ctx, l.timing.tick) // This node's view may be behind.
			}
			return nil
		}, func(error) { delete(l.jobs, b.ID) })
	}
	return waiting
}

// awaitsSnapshot reports whether a snapshot of the server is being taken, which could interrupt an
// attempt or make it wait until it counts as stalled.
func awaitsSnapshot(view *cluster.View, id cluster.InstanceID) bool {
	if id == "" {
		return false
	}
	for n := range view.ServerSnapshots(id) {
		if n.Status == cluster.ServerSnapshotCreating {
			return true
		}
	}
	return false
}

// running counts the jobs that are copies, or those that are not. Each kind has its own limit, so that
// a slow second site holds up no backup.
func (l *Loop) running(copies bool) (n int) {
	for _, j := range l.jobs {
		if j.attempt.queued.IsCopy() == copies {
			n++
		}
	}
	return n
}

// reads reports whether another job has the same source, or reads through the same hypervisor process.
func (l *Loop) reads(j *job) bool {
	for _, other := range l.jobs {
		sameKind := other.attempt.queued.IsCopy() == j.attempt.queued.IsCopy()
		if sameKind && other.source == j.source || j.instance != "" && other.instance == j.instance {
			return true
		}
	}
	return false
}

// passTargets starts and stops the maintenance of the targets whose collector this node is. A cluster
// that was restored touches no target until the operator has confirmed that the former one is gone.
func (l *Loop) passTargets(ctx context.Context, view *cluster.View) {
	mine := func(t *cluster.BackupTarget) bool { return t.Collector == l.cfg.Node && !view.Restored().Held() }
	for id, c := range l.collectors {
		if t, ok := view.BackupTarget(id); !ok || !mine(t) {
			c.stop()
			delete(l.collectors, id)
		}
	}
	for t := range view.BackupTargets() {
		if !mine(t) {
			continue
		}
		c := l.collectors[t.ID]
		if c == nil {
			c = l.newCollector()
			l.collectors[t.ID] = c
		}
		for _, d := range c.duties {
			l.attend(ctx, view, t, d)
		}
	}
}

// attend starts a duty if it is due. A new request, or a change of the target's health, ends the
// delay after a failure.
func (l *Loop) attend(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, d *duty) {
	if d.cancel != nil {
		return
	}
	due, request := d.due(view, t)
	if request != d.request || t.Health.Fault != d.fault {
		d.request, d.fault, d.failures, d.notBefore = request, t.Health.Fault, 0, time.Time{}
	}
	if !due || time.Now().Before(d.notBefore) {
		return
	}
	d.cancel = l.start(ctx, func(ctx context.Context) error {
		return d.run(failpoint.Within(ctx, t.ID, t.Name), view, t)
	}, func(err error) {
		if d.cancel = nil; err == nil {
			d.failures = 0
			return
		}
		d.failures++
		d.notBefore = time.Now().Add(min(max(l.timing.retries.After(d.failures), d.minDelay), d.maxDelay))
		if !loop.Superseded(err) {
			l.cfg.Log.Warn("failed to maintain a backup target, will retry", "task", d.name, "target", t.Name, "err", err)
		}
	})
}
