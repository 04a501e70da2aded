package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/internal/lazyregexp"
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
	// awaitEvery is the time between two looks at the backups that a collector waits for.
	awaitEvery = 5 * time.Second
)

// CollectOptions are all optional. While the store's listings are right, no backup's safety depends
// on them.
type CollectOptions struct {
	// Confirm is called before the first deletion and at short intervals. An error ends the
	// collection, for example because the caller is no longer the collector.
	Confirm func(context.Context) error

	// Catalog returns what the caller knows of the repository at the time of the call. It protects
	// those backups from a listing that omits their manifests or leases.
	Catalog func(context.Context) (Catalog, error)

	// Wait keeps a chunk until collections that are this far apart have both found it unused.
	Wait time.Duration

	// AwaitBackups is how long the collection waits for the running backups of a project before it
	// leaves the project out. Backups that begin in the meantime neither wait nor delay it.
	AwaitBackups time.Duration
}

// Catalog is a record of the backups that is kept outside the repository.
type Catalog struct {
	Complete []string // the IDs of the backups that are meant to stay

	// Writing has the project of each backup, by ID, from before its Begin until it is in Complete.
	Writing map[string]string
}

// CollectReport is the result of a garbage collection.
type CollectReport struct {
	StoredBytes   int64 // in the chunks that remain
	DeletedChunks int64
	DeletedBytes  int64
	// DeferredBytes is in unused chunks that stay because their project has a running backup.
	DeferredBytes int64
	// WaitingBytes is in unused chunks that stay because of CollectOptions.Wait.
	WaitingBytes int64
}

// garbage is a chunk that no manifest referred to.
type garbage struct {
	chunk   ref
	size    int64
	written int64 // Unix time, by the target's clock
}

type collector struct {
	*Repository
	CollectOptions
	report    CollectReport
	used      map[uint64]bool // fingerprints of the chunks of all manifests seen
	manifests map[string]bool // that were read
	marked    map[string]bool // the IDs of those manifests
	segments  map[ref]bool    // that were read
	timedOut  string          // the directory of the last project whose backups outlasted AwaitBackups
}

// Collect deletes the chunks that no backup uses. It is safe beside backups and other collections.
// It leaves out projects whose running backups do not end in time, and deletes nothing if a manifest
// or an index cannot be read, or if a backup of the catalog has no manifest. The report is valid as
// far as the collection came.
func (r *Repository) Collect(ctx context.Context, o CollectOptions) (CollectReport, error) {
	c := &collector{Repository: r, CollectOptions: o,
		used: map[uint64]bool{}, manifests: map[string]bool{}, marked: map[string]bool{}, segments: map[ref]bool{}}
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
	catalog, err := c.catalog(ctx)
	if err == nil {
		err = c.mark(ctx, catalog)
	}
	if err != nil {
		return err
	}
	// Temporary files go first, because a full target needs some space for the tombstones.
	if err := c.removeTempFiles(ctx); err != nil {
		return err
	}
	unused := map[string][]garbage{}
	err = c.store.List(ctx, chunkPrefix, func(o store.Object) error {
		dir, chunk, ok := refOf(o.Name)
		if !ok {
			return nil
		}
		c.report.StoredBytes += o.Size
		if !c.used[chunk.fingerprint()] {
			unused[dir] = append(unused[dir], garbage{chunk, o.Size, o.Modified.Unix()})
		}
		return nil
	})
	if err != nil {
		return err
	}
	var full error
	for dir, chunks := range unused {
		due, err := c.dueChunks(ctx, dir, chunks)
		if errors.Is(err, store.ErrFull) {
			full, err = err, nil // The chunks that are due still free some space.
		}
		if err == nil {
			err = c.sweepProject(ctx, dir, due)
		}
		if err != nil {
			return errors.Join(full, err)
		}
	}
	return errors.Join(full, c.removeUnusedLists(ctx, unused), c.removeUnusedMarks(ctx))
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

func (c *collector) catalog(ctx context.Context) (Catalog, error) {
	if c.Catalog == nil {
		return Catalog{}, nil
	}
	return c.Catalog(ctx)
}

// mark adds the chunks of the manifests that it has not read before to c.used. It fails unless these
// include all backups of a catalog from before the call, except those that were deleted since.
func (c *collector) mark(ctx context.Context, before Catalog) error {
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
		c.manifests[name], c.marked[idOfManifest(name)] = true, true
	}
	missing := without(before.Complete, c.marked)
	if len(missing) == 0 {
		return nil
	}
	after, err := c.catalog(ctx)
	if err != nil {
		return err
	}
	kept := slices.Sorted(slices.Values(after.Complete))
	missing = slices.DeleteFunc(missing, func(id string) bool {
		_, found := slices.BinarySearch(kept, id)
		return !found
	})
	if err := c.unlisted(missing); err != nil {
		return fmt.Errorf("%w; nothing is collected until their manifests are back or these backups are deleted", err)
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
// then leases and the catalog, then manifests, then deletions.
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
	catalog, busy, err := c.awaitWriters(ctx, dir, name)
	if err == nil && !busy {
		err = c.mark(ctx, catalog)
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

// awaitWriters waits for the writers that may not have seen a list of tombstones, which are those that
// run now. It reports whether one is left, and returns a catalog from after the end of the others.
func (c *collector) awaitWriters(ctx context.Context, dir, tombstones string) (catalog Catalog, busy bool, err error) {
	var awaited []string
	for first, deadline := true, time.Now().Add(c.AwaitBackups); ; first = false {
		running, err := c.checkLeases(ctx, dir, tombstones)
		if err == nil {
			catalog, err = c.catalog(ctx)
		}
		if err != nil {
			return catalog, false, err
		}
		for id, project := range catalog.Writing {
			if c.project(project).dir == dir {
				running = append(running, id)
			}
		}
		if first {
			awaited = running
		}
		if busy = slices.ContainsFunc(awaited, func(id string) bool { return slices.Contains(running, id) }); !busy {
			return catalog, false, nil
		}
		if c.timedOut == dir || !time.Now().Before(deadline) {
			c.timedOut = dir
			return catalog, true, nil
		}
		select {
		case <-time.After(min(awaitEvery, time.Until(deadline))):
		case <-ctx.Done():
			return catalog, false, context.Cause(ctx)
		}
	}
}

// checkLeases revokes the project's abandoned leases, and returns the backups of the others. It
// takes the time from an object that was just written, so only the target's clock matters.
func (c *collector) checkLeases(ctx context.Context, dir, justWritten string) (running []string, err error) {
	now, err := c.store.Stat(ctx, justWritten)
	if err != nil {
		return nil, err
	}
	objects, err := c.list(ctx, leasePrefix)
	if err != nil {
		return nil, err
	}
	alive := map[lease]bool{}
	for _, o := range objects {
		if l, ok := leaseOf(o.Name); ok && l.dir == dir {
			alive[l] = alive[l] || now.Modified.Sub(o.Modified) < leaseTimeout
		}
	}
	for l, recent := range alive {
		if recent {
			running = append(running, l.backup)
			continue
		}
		for _, name := range []string{l.name(), l.name() + heartbeatSuffix} {
			if err := c.store.Delete(ctx, name); err != nil {
				return nil, err
			}
		}
	}
	return running, nil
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
var tempName = lazyregexp.New("^" + store.TempPrefix + "[A-Z2-7]{26}$")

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
		name := chunkName(dir, chunk)
		if _, err := c.store.Stat(ctx, name); !errors.Is(err, store.ErrNotFound) || !c.deleted(ctx, name) {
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
