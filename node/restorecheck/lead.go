package restorecheck

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	passEvery = time.Second

	// bootLimit is how long a guest may take to come up, and cleanupLimit how long the removal of its
	// server holds up the next test.
	bootLimit    = 10 * time.Minute
	cleanupLimit = 5 * time.Minute

	// pauseLimit is how long a guest may be unable to read from its backup.
	pauseLimit = 2 * time.Minute

	// stallLimit is how long the restore of the disks may show no progress.
	stallLimit = 6 * time.Hour
)

// Restorer begins to restore a backup for a test. See restore.ForTest.
type Restorer func(view *cluster.View, commit func(cluster.Op) (*cluster.View, error), b *cluster.Backup, server cluster.InstanceID) error

type leader struct {
	cluster loop.Replica
	restore Restorer
	phases  map[cluster.InstanceID]phase // by the server of a test
}

// phase is the state in which the leader has seen a test, and since when.
type phase struct {
	name  string
	since time.Time
}

// Lead runs the restore tests during one term of leadership.
func Lead(ctx context.Context, c loop.Replica, restore Restorer, log *slog.Logger) {
	l := &leader{cluster: c, restore: restore, phases: map[cluster.InstanceID]phase{}}
	for warned := false; backoff.Sleep(ctx, passEvery); {
		err := l.pass(ctx)
		failed := err != nil && !loop.Superseded(err) && ctx.Err() == nil
		if failed && !warned {
			log.Warn("failed to advance a restore test, will retry", "err", err)
		}
		warned = failed
	}
}

// in returns how long a test has been in a phase.
func (l *leader) in(t *cluster.RestoreTest, name string) time.Duration {
	if l.phases[t.Server].name != name {
		l.phases[t.Server] = phase{name, time.Now()}
	}
	return time.Since(l.phases[t.Server].since)
}

func (l *leader) advance(ctx context.Context, t *cluster.RestoreTest, step cluster.RestoreTestStep, format string, args ...any) error {
	return loop.Propose(ctx, l.cluster, &cluster.AdvanceRestoreTest{Backup: t.Backup, Server: t.Server, Step: step, Message: fmt.Sprintf(format, args...)})
}

func (l *leader) pass(ctx context.Context) (failure error) {
	view, _ := l.cluster.Latest()
	if view.Restored().Held() {
		return nil
	}
	var next *cluster.RestoreTest
	busy := false
	for t := range view.RestoreTests() {
		var err error
		switch {
		case t.Server == "":
			if next == nil || t.Requested < next.Requested {
				next = t
			}
		case t.Done:
			busy = l.in(t, "cleanup") < cleanupLimit || busy
			err = l.cleanUp(ctx, view, t)
		default:
			busy, err = true, l.run(ctx, view, t)
		}
		if err != nil {
			failure = err
		}
	}
	if next == nil || busy {
		return failure
	}
	return l.advance(ctx, &cluster.RestoreTest{Backup: next.Backup, Server: cluster.InstanceID(uuid.NewString())}, cluster.RestoreTestStart, "")
}

// run creates a test's server, and fails the test if that or its guest does not come up.
func (l *leader) run(ctx context.Context, view *cluster.View, t *cluster.RestoreTest) error {
	fail := func(format string, args ...any) error {
		return l.advance(ctx, t, cluster.RestoreTestFail, format, args...)
	}
	b, ok := view.Backup(t.Backup)
	in, created := view.Instance(t.Server)
	switch {
	case !ok || !b.Verifiable() || b.Kind != cluster.BackupOfServer: // An import may have given its ID to another.
		return fail("The backup was deleted.")
	case created && in.Wanted == cluster.WantDeleted, !created && l.phases[t.Server].name != "":
		return fail("Its server was deleted.")
	case !created:
		err := l.restore(view, func(op cluster.Op) (*cluster.View, error) {
			err := loop.Commit(ctx, l.cluster, op)
			view, _ := l.cluster.Latest()
			return view, err
		}, b, t.Server)
		if err != nil && !loop.Unknown(err) && cluster.CodeOf(err) != cluster.Stale {
			return fail("The backup could not be restored. %v", err)
		}
		return err
	case in.Status.Fault != nil:
		return fail("The backup could not be restored. %s", in.Status.Fault.Message)
	case in.Status.VM == cluster.VMBuilding:
		if l.in(t, fmt.Sprint("restore ", in.Status.Progress, b.Run.Progress.Percent)) > stallLimit {
			return fail("The restore made no progress for %v.", stallLimit)
		}
	case readFailure(view, in) != "":
		if l.in(t, "paused") > pauseLimit {
			return fail("The guest could not read its disks: %s.", readFailure(view, in))
		}
	case l.in(t, "boot") > bootLimit:
		return fail("The guest did not come up within %v: it has no running agent, and does not answer for its addresses.", bootLimit)
	}
	return nil
}

// readFailure says why a server cannot read the backup that it runs from, or returns "".
func readFailure(view *cluster.View, in *cluster.Instance) string {
	if r, ok := view.BackupRestore(in.Mode.Overlay); ok {
		return r.Overlay.Fault
	}
	return ""
}

// cleanUp takes the next step of removing what a test has created.
func (l *leader) cleanUp(ctx context.Context, view *cluster.View, t *cluster.RestoreTest) error {
	if in, ok := view.Instance(t.Server); ok {
		if in.Wanted == cluster.WantDeleted {
			return nil
		}
		return loop.Propose(ctx, l.cluster, &cluster.DeleteInstance{ID: in.ID, Request: "req-" + uuid.NewString(), User: in.User, Project: in.Project})
	}
	for n := range view.Networks() {
		if n.Project == cluster.RestoreTestProject && slices.Contains(n.Tags, string(t.Server)) {
			if err := loop.Propose(ctx, l.cluster, &cluster.DeleteNetwork{ID: n.ID}); err != nil {
				return err
			}
		}
	}
	delete(l.phases, t.Server)
	return l.advance(ctx, t, cluster.RestoreTestEnd, "")
}
