package repository

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

const (
	// sweepChunks limits one list of tombstones, which stays for good if its collector crashes.
	sweepChunks = 16384
	// smallSweepChunks is for a full target: the list fits in the space of a deleted manifest.
	smallSweepChunks = 16
	// confirmEvery is the number of deletions after which a collector checks its rights again.
	confirmEvery = 256
	// tempFileAge is the age at which a temporary file counts as left by a crash.
	tempFileAge = 24 * time.Hour
)

// CollectOptions are all optional. No backup's safety depends on them.
type CollectOptions struct {
	// Confirm is called before the first deletion and at short intervals. An error ends the
	// collection, for example because the caller is no longer the collector.
	Confirm func(context.Context) error
}

// CollectReport is the result of a garbage collection.
type CollectReport struct {
	StoredBytes   int64 // in the chunks that remain
	DeletedChunks int64
	DeletedBytes  int64
	// DeferredBytes is in unused chunks that stay because their project has a running backup.
	DeferredBytes int64
}

// garbage is a chunk that no manifest referred to.
type garbage struct {
	chunk ref
	size  int64
}

type collector struct {
	*Repository
	CollectOptions
	report    CollectReport
	used      map[uint64]bool // fingerprints of the chunks of all manifests seen
	manifests map[string]bool // that were read
	segments  map[ref]bool    // that were read
}

// Collect deletes the chunks that no backup uses. It is safe beside backups and other collections.
// It leaves out projects with a running backup, and deletes nothing if a manifest or an index
// cannot be read. The report is valid as far as the collection came.
func (r *Repository) Collect(ctx context.Context, o CollectOptions) (CollectReport, error) {
	c := &collector{Repository: r, CollectOptions: o,
		used: map[uint64]bool{}, manifests: map[string]bool{}, segments: map[ref]bool{}}
	err := c.run(ctx)
	c.report.StoredBytes -= c.report.DeletedBytes
	if err != nil {
		return c.report, fmt.Errorf("collect garbage: %w", err)
	}
	return c.report, nil
}

func (c *collector) run(ctx context.Context) error {
	if err := c.confirm(ctx); err != nil {
		return err
	}
	if err := c.mark(ctx); err != nil {
		return err
	}
	// Temporary files go first, because a full target needs some space for the tombstones.
	if err := c.removeTempFiles(ctx); err != nil {
		return err
	}
	unused := map[string][]garbage{}
	err := c.store.List(ctx, chunkPrefix, func(o store.Object) error {
		dir, chunk, ok := refOf(o.Name)
		if !ok {
			return nil
		}
		c.report.StoredBytes += o.Size
		if !c.used[chunk.fingerprint()] {
			unused[dir] = append(unused[dir], garbage{chunk, o.Size})
		}
		return nil
	})
	if err != nil {
		return err
	}
	for dir, chunks := range unused {
		if err := c.sweepProject(ctx, dir, chunks); err != nil {
			return err
		}
	}
	return c.removeUnusedMarks(ctx)
}

func (c *collector) sweepProject(ctx context.Context, dir string, chunks []garbage) error {
	for len(chunks) > 0 {
		n := min(len(chunks), sweepChunks)
		err := c.sweep(ctx, dir, chunks[:n])
		if errors.Is(err, store.ErrFull) && n > smallSweepChunks {
			n = smallSweepChunks
			err = c.sweep(ctx, dir, chunks[:n])
		}
		if err != nil {
			return err
		}
		chunks = chunks[n:]
	}
	return nil
}

func (c *collector) confirm(ctx context.Context) error {
	if err := c.CheckOwner(ctx); err != nil || c.Confirm == nil {
		return err
	}
	return c.Confirm(ctx)
}

// mark adds the chunks of the manifests that it has not read before to c.used.
func (c *collector) mark(ctx context.Context) error {
	names, err := c.manifestNames(ctx, "")
	if err != nil {
		return err
	}
	for _, name := range names {
		if c.manifests[name] {
			continue
		}
		if err := c.markManifest(ctx, name); err != nil {
			if c.deleted(ctx, name) {
				continue // The backup was deleted in the meantime.
			}
			if unusable(err) {
				err = fmt.Errorf("%w; nothing is collected until this backup is repaired or deleted", err)
			}
			return fmt.Errorf("backup %.64q: %w", idOfManifest(name), err)
		}
		c.manifests[name] = true
	}
	return nil
}

func (c *collector) markManifest(ctx context.Context, name string) error {
	m, err := c.readManifest(ctx, name)
	if err != nil {
		return err
	}
	p := c.project(m.Project)
	for _, d := range m.Disks {
		for _, s := range d.index {
			if c.segments[s.Chunk] {
				continue
			}
			entries, err := p.readSegment(ctx, s, d.Size)
			if err != nil {
				return err
			}
			c.segments[s.Chunk], c.used[s.Chunk.fingerprint()] = true, true
			for _, e := range entries {
				c.used[e.chunk.fingerprint()] = true
			}
		}
	}
	return nil
}

// sweep deletes chunks of one project. The order of its steps is what makes it safe: tombstones,
// then leases, then manifests, then deletions.
func (c *collector) sweep(ctx context.Context, dir string, chunks []garbage) error {
	if err := c.confirm(ctx); err != nil {
		return err
	}
	name := tombstonePrefix + dir + "/" + randomHex(16)
	var uncertain []garbage
	defer func() {
		// If this fails the whole list stays, which costs only its space.
		ctx, cancel := cleanupContext(ctx)
		defer cancel()
		if len(uncertain) == 0 {
			_ = c.store.Delete(ctx, name)
		} else {
			_ = c.writeTombstones(ctx, name, uncertain)
		}
	}()
	if err := c.writeTombstones(ctx, name, chunks); err != nil {
		return err
	}
	busy, err := c.checkLeases(ctx, dir, name)
	if err == nil && !busy {
		err = c.mark(ctx)
	}
	if err != nil {
		return err
	}
	chunks = slices.DeleteFunc(slices.Clone(chunks), func(g garbage) bool { return c.used[g.chunk.fingerprint()] })
	if busy {
		for _, g := range chunks {
			c.report.DeferredBytes += g.size
		}
		return nil
	}
	for part := range slices.Chunk(chunks, confirmEvery) {
		if err := c.confirm(ctx); err != nil {
			return err
		}
		failed, err := c.deleteChunks(ctx, dir, part)
		if uncertain = append(uncertain, failed...); err != nil {
			return err
		}
	}
	return nil
}

// checkLeases revokes the project's abandoned leases, and reports whether any other is left. It
// takes the time from an object that was just written, so only the target's clock matters.
func (c *collector) checkLeases(ctx context.Context, dir, justWritten string) (busy bool, err error) {
	now, err := c.store.Stat(ctx, justWritten)
	if err != nil {
		return false, err
	}
	objects, err := c.list(ctx, leasePrefix)
	if err != nil {
		return false, err
	}
	alive := map[lease]bool{}
	for _, o := range objects {
		if l, ok := leaseOf(o.Name); ok && l.dir == dir {
			alive[l] = alive[l] || now.Modified.Sub(o.Modified) < LeaseTimeout
		}
	}
	for l, recent := range alive {
		if recent {
			busy = true
			continue
		}
		for _, name := range []string{l.name(), l.name() + heartbeatSuffix} {
			if err := c.store.Delete(ctx, name); err != nil {
				return false, err
			}
		}
	}
	return busy, nil
}

// deleteChunks deletes chunks, and returns those for which a request failed and may still arrive.
func (c *collector) deleteChunks(ctx context.Context, dir string, chunks []garbage) (uncertain []garbage, err error) {
	failed, deleted := make([]bool, len(chunks)), make([]bool, len(chunks))
	err = inParallel(ctx, len(chunks), func(ctx context.Context, i int) error {
		name := chunkName(dir, chunks[i].chunk)
		err := c.store.Delete(store.WithoutRetry(ctx), name)
		if failed[i] = err != nil; failed[i] {
			err = c.store.Delete(ctx, name)
		}
		deleted[i] = err == nil
		return err
	})
	for i, g := range chunks {
		if failed[i] {
			uncertain = append(uncertain, g)
		}
		if deleted[i] {
			c.report.DeletedChunks++
			c.report.DeletedBytes += g.size
		}
	}
	return uncertain, err
}

// tempName matches the names that a directory store gives its temporary files. Anything else under
// that prefix is somebody else's.
var tempName = regexp.MustCompile("^" + store.TempPrefix + "[A-Z2-7]{26}$")

// removeTempFiles removes old temporary files. If a stalled writer still needs one, it fails.
func (c *collector) removeTempFiles(ctx context.Context) error {
	files, err := c.list(ctx, store.TempPrefix)
	for i := 0; err == nil && i < len(files); i++ {
		if tempName.MatchString(files[i].Name) && time.Since(files[i].Modified) > tempFileAge {
			err = c.store.Delete(ctx, files[i].Name)
		}
	}
	return err
}

// removeUnusedMarks removes the damage marks of chunks that do not exist.
func (c *collector) removeUnusedMarks(ctx context.Context) error {
	marks, err := c.list(ctx, damagePrefix)
	if err != nil {
		return err
	}
	return inParallel(ctx, len(marks), func(ctx context.Context, i int) error {
		dir, text, _ := strings.Cut(strings.TrimPrefix(marks[i].Name, damagePrefix), "/")
		var chunk ref
		if chunk.UnmarshalText([]byte(text)) != nil {
			return nil
		}
		if _, err := c.store.Stat(ctx, chunkName(dir, chunk)); !errors.Is(err, store.ErrNotFound) {
			return nil
		}
		return c.store.Delete(ctx, marks[i].Name)
	})
}

// StoredBytes returns the size of all chunks. It lists every one of them.
func (r *Repository) StoredBytes(ctx context.Context) (total int64, err error) {
	err = r.store.List(ctx, chunkPrefix, func(o store.Object) error {
		total += o.Size
		return nil
	})
	return total, err
}
