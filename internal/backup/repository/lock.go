package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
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

// errNoObjectLock is returned for a target that cannot lock objects.
var errNoObjectLock = errors.New("the bucket has no Object Lock")

// LockOptions say how long a backup is locked.
type LockOptions struct {
	For time.Duration // at least, from the call

	// Locked are backups that Lock has locked, which may include this one. The objects of the first
	// whose lock lasts long enough are not locked again.
	Locked []LockedBackup

	// Pass, unless it is nil, lets a later call for this backup continue after a failure. It also makes
	// Lock pass over lost objects, and record that.
	Pass *LockPass

	Progress func() // may be nil; it is called concurrently, for each object
}

// LockedBackup is a backup and the time that Lock has returned for it.
type LockedBackup struct {
	ID    string
	Until time.Time
}

// LockPass is how far the locking of one backup has come. Its zero value is the beginning.
type LockPass struct {
	Damage error // about the first object that is lost or unreadable

	until    time.Time
	segments int // that are done, over all disks

	mu    sync.Mutex      // guards Damage and names during a call
	names map[string]bool // that are done in the next segment
}

// lock locks those of some objects that are not done. With tolerant, a lost one is only recorded.
func (p *LockPass) lock(ctx context.Context, locker store.Locker, names []string, tolerant bool, progress func()) error {
	names = slices.DeleteFunc(names, func(name string) bool { return p.names[name] })
	return inParallel(ctx, len(names), func(ctx context.Context, i int) error {
		if progress != nil {
			progress()
		}
		err := locker.Lock(ctx, names[i], p.until)
		p.mu.Lock()
		defer p.mu.Unlock()
		if tolerant && errors.Is(err, store.ErrNotFound) {
			p.Damage, err = cmp.Or(p.Damage, fmt.Errorf("%s is missing", names[i])), nil
		}
		p.names[names[i]] = err == nil
		return err
	})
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
		err = fmt.Errorf("lock objects in %s: %w", r.store, errNoObjectLock)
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
// The time is zero if o.Pass records that the manifest is lost.
func (r *Repository) Lock(ctx context.Context, id string, o LockOptions) (time.Time, error) {
	locker, now, err := r.beginLocking(ctx)
	if err != nil {
		return time.Time{}, err
	}
	needed := now.Add(o.For + time.Second) // The target's time has whole seconds.
	step := min(max(o.For/4, time.Minute), maxLockStep).Truncate(time.Minute)
	pass := cmp.Or(o.Pass, &LockPass{})
	if pass.until.Before(needed) {
		*pass = LockPass{until: needed.Truncate(step).Add(step), names: map[string]bool{}}
	}
	m, err := r.Manifest(ctx, id)
	if o.Pass != nil && (errors.Is(err, ErrNotFound) || errors.Is(err, ErrDamaged)) {
		pass.Damage = err
		return time.Time{}, nil
	} else if err != nil {
		return time.Time{}, err
	}
	locked := &Manifest{}
	if i := slices.IndexFunc(o.Locked, func(b LockedBackup) bool { return !b.Until.Before(needed) }); i >= 0 {
		other := o.Locked[i]
		if other.ID == id {
			return other.Until, nil
		}
		if theirs, err := r.Manifest(ctx, other.ID); err == nil && theirs.Project == m.Project {
			if locked = theirs; other.Until.Before(pass.until) {
				pass.until = other.Until
			}
		}
	}
	p, position := r.project(m.Project), 0
	for _, d := range m.Disks {
		theirs, _ := locked.Disk(d.Name)
		for _, s := range d.index {
			if position++; position <= pass.segments {
				continue
			}
			names, err := p.chunksBeyond(ctx, d, s, theirs)
			if o.Pass != nil && errors.Is(err, ErrDamaged) {
				pass.Damage, err = cmp.Or(pass.Damage, err), nil
			}
			if err == nil {
				err = pass.lock(ctx, locker, names, o.Pass != nil, o.Progress)
			}
			if err != nil {
				return time.Time{}, fmt.Errorf("lock disk %s: %w", d.Name, err)
			}
			pass.segments = position
			clear(pass.names)
		}
	}
	return pass.until, pass.lock(ctx, locker, []string{store.Marker, m.object}, false, o.Progress)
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
