package repository

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/internal/backup/store"
)

const (
	// One request lists a thousand chunks or looks up one. So a writer with a parent of at least
	// preloadMin chunks lists the project's, but at most preloadFactor times as many as the parent
	// has, and at most preloadMax (8 bytes each).
	preloadMin    = 512
	preloadFactor = 20
	preloadMax    = 2 << 20
)

// uploader stores the chunks of one backup, unless the project has them.
type uploader struct {
	*project
	batch       store.Batch
	tombstones  map[uint64]bool // chunks that a collector may delete at any time
	listed      []uint64        // sorted fingerprints of some chunks that exist
	trustParent bool            // the chunks of the present disk's parent exist unless they are marked or have tombstones

	mu       sync.Mutex
	damaged  map[ref]bool // true until the chunk is stored again
	inFlight map[ref]bool
}

func (r *Repository) newUploader(ctx context.Context, p *project) (*uploader, error) {
	tombstones, err := r.readTombstones(ctx, p.dir)
	if err != nil {
		return nil, err
	}
	damaged, err := p.damagedChunks(ctx)
	if err != nil {
		return nil, err
	}
	return &uploader{project: p, batch: r.store.NewBatch(), tombstones: tombstones, damaged: damaged,
		inFlight: map[ref]bool{}}, nil
}

var errEnough = errors.New("enough chunks are listed")

// preload lists the project's chunks, if that is cheaper than looking up the expected number.
func (u *uploader) preload(ctx context.Context, expected int64) error {
	limit := int(min(expected*preloadFactor, preloadMax))
	if expected < preloadMin || len(u.listed) > 0 {
		return nil
	}
	err := u.store.List(ctx, chunkPrefix+u.dir+"/", func(o store.Object) error {
		if _, c, ok := refOf(o.Name); ok && o.Size > sealOverhead && !o.Archived {
			u.listed = append(u.listed, c.fingerprint())
		}
		if len(u.listed) == limit {
			return errEnough
		}
		return nil
	})
	slices.Sort(u.listed)
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// distrust makes the uploader store a chunk again that it found damaged.
func (u *uploader) distrust(c ref) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.damaged[c] = true
}

// usable reports whether a backup may refer to a chunk of its parent without storing it.
func (u *uploader) usable(ctx context.Context, c ref) (bool, error) {
	if _, listed := slices.BinarySearch(u.listed, c.fingerprint()); (listed || u.trustParent) && u.trusted(c) {
		return true, nil
	}
	return u.exists(ctx, c)
}

func (u *uploader) trusted(c ref) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return !u.damaged[c] && !u.tombstones[c.fingerprint()]
}

// exists asks the store whether it has a chunk, unless that chunk is damaged or has a tombstone.
// An archived chunk counts as missing.
func (u *uploader) exists(ctx context.Context, c ref) (bool, error) {
	if !u.trusted(c) {
		return false, nil
	}
	size, err := u.batch.Size(ctx, chunkName(u.dir, c))
	if errors.Is(err, store.ErrNotFound) || errors.Is(err, store.ErrCorrupt) || errors.Is(err, store.ErrArchived) {
		return false, nil
	}
	return size > sealOverhead, err
}

// put makes sure that the store has a chunk with this content, and returns it and the number of
// bytes uploaded. It prefers the generation of previous, the parent's chunk at the same place.
func (u *uploader) put(ctx context.Context, plain []byte, previous ref, buf []byte) (ref, int64, error) {
	c, present := u.refFor(plain), u.exists
	if c.hash() == previous.hash() {
		c, present = previous, u.usable
	}
	return u.ensure(ctx, c, present, func(name string) ([]byte, error) { return u.sealer.seal(buf, name, plain), nil })
}

// ensure is put for the first generation of c without a tombstone. It calls produce for the stored form
// of the chunk only if present does not find it.
func (u *uploader) ensure(ctx context.Context, c ref, present func(context.Context, ref) (bool, error), produce func(name string) ([]byte, error)) (ref, int64, error) {
	for ; u.tombstones[c.fingerprint()]; c[32]++ {
		if c[32] == math.MaxUint8 {
			return c, 0, fmt.Errorf("every generation of %s has a tombstone", chunkName(u.dir, c))
		}
		present = u.exists
	}
	if !u.claim(c) {
		return c, 0, nil // Another worker stores it, or fails the backup.
	}
	defer u.unclaim(c)
	if ok, err := present(ctx, c); ok || err != nil {
		return c, 0, err
	}
	name := chunkName(u.dir, c)
	sealed, err := produce(name)
	if err == nil {
		err = throttle(ctx, len(sealed))
	}
	if err == nil {
		err = u.batch.Put(ctx, name, sealed)
	}
	if err != nil {
		return c, 0, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.damaged[c] {
		u.damaged[c] = false
	}
	return c, int64(len(sealed)), nil
}

func (u *uploader) claim(c ref) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	taken := u.inFlight[c]
	u.inFlight[c] = true
	return !taken
}

func (u *uploader) unclaim(c ref) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.inFlight, c)
}

// flush makes all chunks durable, and then removes the damage marks of those that were replaced.
func (u *uploader) flush(ctx context.Context) error {
	if err := u.batch.Flush(ctx); err != nil {
		return err
	}
	var repaired []ref
	for c, damaged := range u.damaged {
		if !damaged {
			repaired = append(repaired, c)
		}
	}
	return inParallel(ctx, len(repaired), func(ctx context.Context, i int) error {
		return u.store.Delete(ctx, damageMark(u.dir, repaired[i]))
	})
}
