package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// errAborted says that AbortMigrate ended it.
var errAborted = errors.New("the migration was aborted")

// handedOver is why a guest stands still whose destination was told that this is all of it.
const handedOver = "handed over to the destination of its migration"

// job is a migration from this host that is under way.
type job struct {
	abort, force chan struct{} // each is closed once, under the driver's lock
	done         chan struct{}
	err          error // set before done is closed
	half         bool  // its guest went on there already; under the driver's lock
}

// Migrate live-migrates a guest to another host. The guest runs here until the final step, when it
// is paused and handed over. If the destination's confirmation is lost, the guest resumes here
// whatever happened there, as with libvirt. Without Landing.Holds it may then run on both hosts. A
// second call during a migration waits for that migration.
func (d *Driver) Migrate(ctx context.Context, id cluster.InstanceID, l virt.Landing, o virt.MigrateOptions, progress func(cluster.MoveProgress)) error {
	j, first, err := d.enlist(id, o.Mirrored)
	if err != nil {
		return fmt.Errorf("migrate %s: %w", id, err)
	}
	if first {
		d.mu.Lock()
		d.interruptBackup(id, "a migration of the server was started")
		delete(d.backups.checkpoints, id)
		d.mu.Unlock()
		v := d.nextFault(OpMigrate)
		f := &migrationSender{driver: d, job: j, id: id, landing: l, options: o, callFault: v, progress: progress}
		err := f.fly(ctx)
		d.mu.Lock()
		delete(d.jobs, id)
		j.err = answer(OpMigrate, id, v.lose, err)
		close(j.done)
		d.mu.Unlock()
	}
	select {
	case <-j.done:
		return j.err
	case <-ctx.Done():
		return fmt.Errorf("migrate %s: %w: %w", id, virt.ErrUnavailable, ctx.Err())
	}
}

// enlist finds the migration that is under way, or begins one.
func (d *Driver) enlist(id cluster.InstanceID, mirrored []virt.DiskID) (j *job, first bool, err error) {
	j, err = locked(d, OpMigrate, func() (*job, error) {
		if j := d.jobs[id]; j != nil {
			return j, nil
		}
		r, ok := d.records[id]
		if err := onlyUp(OpMigrate, id, r, ok); err != nil {
			return nil, err
		}
		if len(mirrored) == 0 {
			err = d.endMirror(id, &r)
		} else if slices.ContainsFunc(mirrored, func(disk virt.DiskID) bool { return d.mirrors[id][disk].state() != virt.MirrorReady }) {
			err = errors.New("the replica is not in sync")
		} else {
			err = d.recent.RemoveAll(id)
		}
		if err != nil {
			return nil, err
		}
		first = true
		j := &job{abort: make(chan struct{}), force: make(chan struct{}), done: make(chan struct{})}
		d.jobs[id] = j
		return j, nil
	})
	return j, first, err
}

// AbortMigrate ends a migration, unless the guest was handed over already.
func (d *Driver) AbortMigrate(ctx context.Context, id cluster.InstanceID) error {
	return d.do(ctx, OpAbortMigrate, func() error {
		j := d.jobs[id]
		if j == nil {
			return nil
		}
		closeOnce(j.abort)
		return j.mayAbort(id)
	})
}

// ForceMigrate completes a migration that Fault.Restless keeps from converging.
func (d *Driver) ForceMigrate(ctx context.Context, id cluster.InstanceID) error {
	return d.do(ctx, OpForceMigrate, func() error {
		if j := d.jobs[id]; j != nil {
			closeOnce(j.force)
		}
		return nil
	})
}

// closeOnce closes a channel that nobody sends on. The driver's lock is held.
func closeOnce(c chan struct{}) {
	select {
	case <-c:
	default:
		close(c)
	}
}
