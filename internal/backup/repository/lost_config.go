package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// OpenToRead opens a repository that is never written to. Unlike Open, it does without a
// configuration that is missing or damaged. The ID is then empty.
func OpenToRead(ctx context.Context, st store.Store, key Key) (*Repository, error) {
	return openWithoutConfig(ctx, st, key, Owner{})
}

// OpenToAdopt is like Open. If the configuration is missing or damaged, it writes a new one that
// names owner and has the given ID, or a random one if that is empty.
func OpenToAdopt(ctx context.Context, st store.Store, key Key, owner Owner, id string) (*Repository, error) {
	r, err := openWithoutConfig(ctx, st, key, owner)
	if err != nil || r.id != "" {
		return r, err
	}
	return r.createConfig(ctx, cmp.Or(id, randomHex(16)))
}

// openWithoutConfig is like Open, but also accepts a manifest that decrypts as proof of the key.
func openWithoutConfig(ctx context.Context, st store.Store, key Key, owner Owner) (*Repository, error) {
	r := newRepository(st, key, owner)
	fault := r.open(ctx)
	if fault == nil {
		return r, nil
	} else if !errors.Is(fault, ErrNoRepository) && !errors.Is(fault, ErrDamaged) {
		return nil, fault
	}
	names, err := r.manifestNames(ctx, "")
	if err != nil || len(names) == 0 {
		return nil, fault
	}
	for _, name := range names {
		if _, err := r.readManifest(ctx, name); err == nil {
			return r, nil
		} else if !errors.Is(err, ErrDamaged) && !errors.Is(err, store.ErrNotFound) {
			return nil, err
		}
	}
	return nil, fmt.Errorf("open %s: %w", st, ErrWrongKey)
}
