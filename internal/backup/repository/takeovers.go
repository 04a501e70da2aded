package repository

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// takeoversName is the object in which the owner lists the servers that it has taken over from other clusters.
const takeoversName = "takeovers"

// WriteTakeovers replaces the owner's list of takeovers.
func (r *Repository) WriteTakeovers(ctx context.Context, list []byte) error {
	if err := r.CheckOwner(ctx); err != nil {
		return err
	}
	return r.store.Put(ctx, takeoversName, r.records.seal(nil, takeoversName, list))
}

// Takeovers returns what WriteTakeovers has stored. A list that is missing or damaged is empty, because
// the owner's next backups say the same.
func (r *Repository) Takeovers(ctx context.Context) ([]byte, error) {
	list, err := r.getRecord(ctx, takeoversName)
	if errors.Is(err, store.ErrNotFound) || errors.Is(err, ErrDamaged) {
		return nil, nil
	}
	return list, err
}
