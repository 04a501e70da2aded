package repository

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// These are the objects in which the owner lists the servers that it has taken over from other clusters, and the
// projects that it hands over to them.
const (
	takeoversName = "takeovers"
	handoversName = "handovers"
)

// WriteTakeovers replaces the owner's list of takeovers.
func (r *Repository) WriteTakeovers(ctx context.Context, list []byte) error {
	return r.writeList(ctx, takeoversName, list)
}

// Takeovers returns what WriteTakeovers has stored. A list that is missing is empty. One that is damaged
// gives ErrDamaged, because it may name any server.
func (r *Repository) Takeovers(ctx context.Context) ([]byte, error) {
	return r.readList(ctx, takeoversName)
}

// WriteHandovers replaces the owner's list of handovers.
func (r *Repository) WriteHandovers(ctx context.Context, list []byte) error {
	return r.writeList(ctx, handoversName, list)
}

// Handovers returns what WriteHandovers has stored. A list that is missing or damaged is empty, so that no
// handover can be activated.
func (r *Repository) Handovers(ctx context.Context) ([]byte, error) {
	list, err := r.readList(ctx, handoversName)
	if errors.Is(err, ErrDamaged) {
		return nil, nil
	}
	return list, err
}

func (r *Repository) writeList(ctx context.Context, name string, list []byte) error {
	if err := r.CheckOwner(ctx); err != nil {
		return err
	}
	return r.store.Put(ctx, name, r.records.seal(nil, name, list))
}

func (r *Repository) readList(ctx context.Context, name string) ([]byte, error) {
	list, err := r.getRecord(ctx, name)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	return list, err
}
