package repository

import (
	"context"
	"sync"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// LockCache remembers which deleted manifests of one bucket were locked. The answer does not change, because
// only current versions get a lock, and a lock that has ended still shows. The zero value is ready for concurrent use.
type LockCache struct {
	mu     sync.Mutex
	locked map[versionKey]bool // is replaced, never changed
}

type versionKey struct{ name, id string }

// UseLockCache lets lists of all backups reuse what earlier ones have learned. Call it before the first.
func (r *Repository) UseLockCache(c *LockCache) { r.locks = c }

// lookUp reports which of the versions were locked, and asks the store about the new ones in parallel. It then
// remembers only these versions. If the store fails, it keeps the answers that it has.
func (c *LockCache) lookUp(ctx context.Context, history store.Locker, versions []store.Version) (map[versionKey]bool, error) {
	c.mu.Lock()
	known := c.locked
	c.mu.Unlock()
	answers := make(map[versionKey]bool, len(versions))
	var unknown []store.Version
	for _, v := range versions {
		if locked, ok := known[versionKey{v.Name, v.ID}]; ok {
			answers[versionKey{v.Name, v.ID}] = locked
		} else {
			unknown = append(unknown, v)
		}
	}
	var mu sync.Mutex
	err := inParallel(ctx, len(unknown), func(ctx context.Context, i int) error {
		until, err := history.LockedUntil(ctx, unknown[i])
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			answers[versionKey{unknown[i].Name, unknown[i].ID}] = !until.IsZero()
		}
		return err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.locked = answers
	return answers, err
}
