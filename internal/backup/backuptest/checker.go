// Package backuptest checks the guarantee that no garbage collection deletes a chunk of a backup that
// the catalog knows. It is for tests.
package backuptest

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// ErrLostChunk is the error for a violation of the guarantee.
var ErrLostChunk = errors.New("a chunk of a backup that the catalog knows is gone")

// Index tells which objects a backup needs. A *repository.Repository is one.
type Index interface {
	Chunks(ctx context.Context, id string) ([]string, error)
}

// Checker watches one repository. It is not safe for concurrent use.
type Checker struct {
	store  store.Store
	index  Index
	chunks map[string][]string // by backup
}

// NewChecker returns a Checker. Neither argument may have injected faults.
func NewChecker(st store.Store, index Index) *Checker {
	return &Checker{st, index, map[string][]string{}}
}

// Check looks up every chunk of the backups that the catalog knows now. It remembers the chunks of a
// backup from the first call that names it, so a test may then hide that backup's manifest.
func (c *Checker) Check(ctx context.Context, known []string) error {
	for _, id := range known {
		if _, ok := c.chunks[id]; !ok {
			names, err := c.index.Chunks(ctx, id)
			if err != nil {
				return fmt.Errorf("%w, or its manifest is: backup %s: %w", ErrLostChunk, id, err)
			}
			c.chunks[id] = names
		}
		for _, name := range c.chunks[id] {
			if _, err := c.store.Stat(ctx, name); errors.Is(err, store.ErrNotFound) {
				return fmt.Errorf("%w: backup %s needs %s", ErrLostChunk, id, name)
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}
