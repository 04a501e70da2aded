package repository

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// A bucket keeps the versions of deleted manifests for days, and a standby lists its backups every few seconds. So a
// list that closely follows another reads only the current names, and the versions of those that have come or gone.
//
// That misses only a manifest that was stored, locked and hidden between two lists. All versions are therefore listed
// after a pause, every hour, and as soon as somebody has hidden a manifest whose lock has not ended.
// They are always listed once the server has left a current name out. SeaweedFS 4.18 ends a list of current names after
// 1,000 entries if one of those was deleted.

const (
	maxListPause    = 3 * time.Minute
	listAllEvery    = time.Hour
	listAllRetry    = time.Minute // so that an interrupted list of all versions does not hold up the next lists
	lockLookUpLimit = 32          // requests at a time; the store keeps as many connections
)

// LockCache remembers what the last list has found in one bucket, and which deleted manifests were locked. That answer
// does not change, because only current versions get a lock, and a lock that has ended still shows. The zero value is
// ready for concurrent use.
type LockCache struct {
	mu     sync.Mutex
	locked map[versionKey]time.Time // the end of the lock; zero if there was none
	kept   map[string]keptManifest  // by ID; is replaced, never changed

	listed, nextAll time.Time
	omitsNames      atomic.Bool // the server's list of current names is not complete
}

type versionKey struct{ name, id string }

// keptManifest is the manifest that counts for a backup.
type keptManifest struct {
	name        string
	lockedUntil time.Time // zero for a current one
}

// UseLockCache lets lists of all backups reuse what earlier ones have learned. Call it before the first.
// The Repository then lists the versions of each backup only once, so it must serve a single scan.
func (r *Repository) UseLockCache(c *LockCache) {
	if r.locks = c; r.history != nil {
		r.history = &scanHistory{Locker: r.history}
	}
}

// scanHistory remembers the versions of single backups' manifests. Some servers read the whole folder for each list.
type scanHistory struct {
	store.Locker
	listed sync.Map // []store.Version, by the ID
}

func (h *scanHistory) Versions(ctx context.Context, prefix string) ([]store.Version, error) {
	id := idOfManifest(prefix)
	if !strings.HasPrefix(prefix, manifestPrefix+id+".") {
		return h.Locker.Versions(ctx, prefix)
	}
	all, ok := h.listed.Load(id)
	if !ok {
		versions, err := h.Locker.Versions(ctx, manifestPrefix+id+".")
		if err != nil {
			return nil, err
		}
		all, _ = h.listed.LoadOrStore(id, versions)
	}
	return slices.DeleteFunc(slices.Clone(all.([]store.Version)), func(v store.Version) bool { return !strings.HasPrefix(v.Name, prefix) }), nil
}

// list returns the manifests that count, by ID.
func (c *LockCache) list(ctx context.Context, r *Repository) (kept map[string]keptManifest, err error) {
	began := time.Now()
	c.mu.Lock()
	last, all := c.kept, began.Sub(c.listed) > maxListPause || !began.Before(c.nextAll) || c.omitsNames.Load()
	if all {
		c.nextAll = began.Add(listAllRetry)
	}
	c.mu.Unlock()
	if !all {
		kept, all, err = c.listChanges(ctx, r, last)
	}
	if all && err == nil {
		kept, err = c.listVersions(ctx, r.history, manifestPrefix)
	}
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept, c.listed = kept, time.Now(); all {
		c.nextAll = c.listed.Add(listAllEvery)
	}
	return kept, nil
}

// listChanges brings the result of the last list up to date, or finds that all versions must be listed.
func (c *LockCache) listChanges(ctx context.Context, r *Repository, last map[string]keptManifest) (kept map[string]keptManifest, needsAll bool, err error) {
	objects, err := r.list(ctx, manifestPrefix)
	if err != nil {
		return nil, false, err
	}
	current, changed := map[string]bool{}, map[string]bool{}
	for _, o := range objects {
		if attemptName.MatchString(o.Name) {
			current[o.Name] = true
			_, known := last[idOfManifest(o.Name)]
			changed[idOfManifest(o.Name)] = !known
		}
	}
	lastGone := ""
	for id, m := range last {
		if changed[id] = m.lockedUntil.IsZero() && !current[m.name]; changed[id] {
			lastGone = max(lastGone, m.name)
		}
	}
	if lastGone != "" { // A list that has ended early lacks this one too.
		versions, err := versionsOf(ctx, r.history, lastGone)
		if err != nil {
			return nil, false, err
		} else if slices.ContainsFunc(versions, func(v store.Version) bool { return v.Current }) {
			c.omitsNames.Store(true)
			return nil, true, nil
		}
	}
	maps.DeleteFunc(changed, func(_ string, changed bool) bool { return !changed })
	ids, kept := slices.Collect(maps.Keys(changed)), maps.Clone(last)
	var mu sync.Mutex
	err = inParallel(ctx, len(ids), func(ctx context.Context, i int) error {
		found, err := c.listVersions(ctx, r.history, manifestPrefix+ids[i]+".")
		mu.Lock()
		defer mu.Unlock()
		delete(kept, ids[i])
		maps.Copy(kept, found)
		needsAll = needsAll || time.Now().Before(found[ids[i]].lockedUntil)
		return err
	})
	return kept, needsAll, err
}

// listVersions returns the manifests with a prefix that are current or were locked, by ID. Of several attempts with
// one ID, it returns the one that was stored first.
func (c *LockCache) listVersions(ctx context.Context, history store.Locker, prefix string) (map[string]keptManifest, error) {
	versions, err := history.Versions(ctx, prefix)
	if err != nil {
		return nil, err
	}
	versions = slices.DeleteFunc(versions, func(v store.Version) bool { return !attemptName.MatchString(v.Name) })
	current := map[string]bool{}
	for _, v := range versions {
		current[v.Name] = current[v.Name] || v.Current
	}
	locked, err := c.lookUp(ctx, history, slices.DeleteFunc(slices.Clone(versions), func(v store.Version) bool { return current[v.Name] }))
	if err != nil {
		return nil, err
	}
	kept := map[string]keptManifest{}
	for _, v := range versions {
		id, until := idOfManifest(v.Name), locked[versionKey{v.Name, v.ID}]
		if _, taken := kept[id]; !taken && (current[v.Name] || !until.IsZero()) {
			kept[id] = keptManifest{v.Name, until}
		}
	}
	if prefix == manifestPrefix { // Forget the versions that have expired.
		c.mu.Lock()
		defer c.mu.Unlock()
		c.locked = locked
	}
	return kept, nil
}

// lookUp returns the ends of the versions' locks, and asks the store about the new ones in parallel. If the store
// fails, it keeps the answers that it has.
func (c *LockCache) lookUp(ctx context.Context, history store.Locker, versions []store.Version) (map[versionKey]time.Time, error) {
	answers := make(map[versionKey]time.Time, len(versions))
	var unknown []store.Version
	c.mu.Lock()
	if c.locked == nil {
		c.locked = map[versionKey]time.Time{}
	}
	for _, v := range versions {
		if until, ok := c.locked[versionKey{v.Name, v.ID}]; ok {
			answers[versionKey{v.Name, v.ID}] = until
		} else {
			unknown = append(unknown, v)
		}
	}
	c.mu.Unlock()
	return answers, withWorkers(ctx, lockLookUpLimit, len(unknown), func(ctx context.Context, i int) error {
		until, err := history.LockedUntil(ctx, unknown[i])
		if key := (versionKey{unknown[i].Name, unknown[i].ID}); err == nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			answers[key], c.locked[key] = until, until
		}
		return err
	})
}
