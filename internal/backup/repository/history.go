package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// A repository with Object Lock that is opened without an owner is read as if an attacker had been at
// it. Somebody with the bucket's key can hide objects and add versions, and with the recovery key can
// also make those decrypt. So a chunk counts only if its content has the hash that names it, and of a
// manifest or the configuration the oldest version counts, since no version can be dated back.

// HasHistory reports whether the repository is read in that way.
func (r *Repository) HasHistory() bool { return r.history != nil }

// LockUnknown reports whether the bucket's key may not ask for Object Lock. Only current versions are read then.
func (r *Repository) LockUnknown() bool { return r.lockUnknown }

// versionsOf returns the versions of one object, oldest first.
func versionsOf(ctx context.Context, history store.Locker, name string) ([]store.Version, error) {
	versions, err := history.Versions(ctx, name)
	return slices.DeleteFunc(versions, func(v store.Version) bool { return v.Name != name }), err
}

// mayPass reports whether an error says nothing about the version that was read. Any other refusal may be
// an attacker's doing, such as a version in an archive storage class or with a key of their own.
func mayPass(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.Is(err, store.ErrOutage))
}

// oldestValid passes the versions of an object to use until that accepts one, and returns when that was
// stored. Otherwise it returns the first complaint, or store.ErrNotFound.
func oldestValid(ctx context.Context, history store.Locker, name string, buf []byte, limit int, use func([]byte) error) (time.Time, error) {
	versions, err := versionsOf(ctx, history, name)
	if err != nil {
		return time.Time{}, err
	}
	var complaint error
	for _, v := range versions {
		data, err := history.GetVersion(ctx, v, buf, limit)
		switch {
		case err == nil:
			if err = use(data); err == nil {
				return v.Modified, nil
			}
		case mayPass(ctx, err):
			return time.Time{}, err
		case !errors.Is(err, store.ErrNotFound):
			err = fmt.Errorf("%s is %w: %v", name, ErrDamaged, err)
		}
		if complaint == nil {
			complaint = err
		}
	}
	if complaint == nil {
		complaint = store.ErrNotFound
	}
	return time.Time{}, complaint
}

// readAuthentic is read for a repository with a history.
func (p *project) readAuthentic(ctx context.Context, c ref, b *buffers) ([]byte, error) {
	plain, err := p.readCurrent(ctx, c, b)
	if err == nil || mayPass(ctx, err) {
		return plain, err
	}
	name := chunkName(p.dir, c)
	_, err = oldestValid(ctx, p.history, name, b.sealed, ChunkSize+sealOverhead, func(data []byte) (err error) {
		if plain, err = p.sealer.unseal(b.plain, name, data); err != nil || p.refFor(plain).hash() != c.hash() {
			return fmt.Errorf("%s is %w: its content was altered", name, ErrDamaged)
		}
		return nil
	})
	if errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("%s is %w: the bucket has no version of it", name, ErrDamaged)
	}
	return plain, err
}

// readOldestManifest is readManifest for a repository with a history.
func (r *Repository) readOldestManifest(ctx context.Context, name string) (m *Manifest, err error) {
	stored, err := oldestValid(ctx, r.history, name, nil, maxRecordBytes+sealOverhead, func(data []byte) (err error) {
		if data, err = r.records.unseal(nil, name, data); err != nil {
			return fmt.Errorf("it is %w: %v", ErrDamaged, err)
		}
		m, err = decodeManifest(data)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", name, err)
	}
	m.object, m.Stored = name, stored
	return m, nil
}

// keptManifests returns the sorted names of the manifests that are current or were locked. Of several
// attempts with one ID, it returns the one that was stored first.
func (r *Repository) keptManifests(ctx context.Context, prefix string) (names []string, err error) {
	var kept map[string]keptManifest
	if r.locks != nil && prefix == manifestPrefix {
		kept, err = r.locks.list(ctx, r)
	} else {
		kept, err = new(LockCache).listVersions(ctx, r.history, prefix)
	}
	for _, m := range kept {
		names = append(names, m.name)
	}
	slices.Sort(names)
	return names, err
}

// FirstStoredFirst orders manifests so that, of those that claim to be one backup, the one that counts
// comes first. They must be in the order of List, which it keeps unless the repository has a history.
func FirstStoredFirst(manifests []*Manifest) {
	slices.SortStableFunc(manifests, func(a, b *Manifest) int { return a.Stored.Compare(b.Stored) })
}
