package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

const (
	// clockObject is written to learn the target's time. A lock cannot be undone, so no host's clock
	// decides when one ends.
	clockObject = "locks/clock"

	// The end of a lock is rounded up to a quarter of its duration, and to at most maxLockStep. The
	// backups of one step then share their locks, and only the first of them extends every chunk's.
	maxLockStep = 7 * 24 * time.Hour
)

// ErrNoObjectLock is returned for a target that cannot lock objects.
var ErrNoObjectLock = errors.New("the bucket has no Object Lock")

// LockOptions say how long a backup is locked.
type LockOptions struct {
	For time.Duration // at least, from the call

	// Parent is the ID of a backup for which Lock has returned ParentUntil. It may be empty.
	Parent      string
	ParentUntil time.Time

	Progress func() // may be nil; it is called concurrently, for each object
}

// CheckLock returns an error unless objects can be locked. It locks the configuration for a minute.
func (r *Repository) CheckLock(ctx context.Context) error {
	locker, now, err := r.beginLocking(ctx)
	if err != nil {
		return err
	}
	return locker.Lock(ctx, store.Marker, now.Add(time.Minute))
}

// beginLocking returns the store's locks and its time.
func (r *Repository) beginLocking(ctx context.Context) (store.Locker, time.Time, error) {
	locker, err := lockerOf(ctx, r.store)
	if err == nil && locker == nil {
		err = fmt.Errorf("lock objects in %s: %w", r.store, ErrNoObjectLock)
	}
	if err == nil {
		err = r.CheckOwner(ctx)
	}
	if err != nil {
		return nil, time.Time{}, err
	}
	name := clockObject + "-" + randomHex(8)
	if err := r.store.Put(ctx, name, leaseContent); err != nil {
		return nil, time.Time{}, err
	}
	written, err := r.store.Stat(ctx, name)
	return locker, written.Modified, errors.Join(err, r.store.Delete(ctx, name))
}

// lockerOf returns nil for a store without Object Lock.
func lockerOf(ctx context.Context, st store.Store) (store.Locker, error) {
	locker, ok := st.(store.Locker)
	if !ok {
		return nil, nil
	}
	if has, err := locker.HasObjectLock(ctx); !has {
		return nil, err
	}
	return locker, nil
}

// Lock locks every object that a backup needs, also the chunks that it shares with others, and returns
// the time until which they are locked. It never shortens a lock, and can be repeated after a failure.
func (r *Repository) Lock(ctx context.Context, id string, o LockOptions) (time.Time, error) {
	locker, now, err := r.beginLocking(ctx)
	if err != nil {
		return time.Time{}, err
	}
	step := min(max(o.For/4, time.Minute), maxLockStep).Truncate(time.Minute)
	until := now.Add(o.For + time.Second).Truncate(step).Add(step) // The target's time has whole seconds.
	m, err := r.Manifest(ctx, id)
	if err != nil {
		return time.Time{}, err
	}
	locked := &Manifest{}
	if o.Parent != "" && !o.ParentUntil.Before(until) {
		if parent, err := r.Manifest(ctx, o.Parent); err == nil {
			locked = parent
		}
	}
	lock := func(names ...string) error {
		return inParallel(ctx, len(names), func(ctx context.Context, i int) error {
			if o.Progress != nil {
				o.Progress()
			}
			return locker.Lock(ctx, names[i], until)
		})
	}
	p := r.project(m.Project)
	for _, d := range m.Disks {
		parent, _ := locked.Disk(d.Name)
		for _, s := range d.index {
			names, err := p.chunksBeyond(ctx, d, s, parent)
			if err == nil {
				err = lock(names...)
			}
			if err != nil {
				return time.Time{}, fmt.Errorf("lock disk %s: %w", d.Name, err)
			}
		}
	}
	return until, lock(store.Marker, m.object)
}

// chunksBeyond returns the names of a segment and its chunks, without those that another disk has at the
// same positions.
func (p *project) chunksBeyond(ctx context.Context, d Disk, s segment, other Disk) ([]string, error) {
	var known []entry
	if theirs, ok := other.segment(s.Number); ok && theirs == s {
		return nil, nil
	} else if ok {
		known, _ = p.readSegment(ctx, theirs, other.Size) // Without it, more is locked.
	}
	entries, err := p.readSegment(ctx, s, d.Size)
	names := []string{chunkName(p.dir, s.Chunk)}
	for _, e := range entries {
		if c, _ := findEntry(known, e.position); c != e.chunk {
			names = append(names, chunkName(p.dir, e.chunk))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}
