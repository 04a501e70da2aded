package repository

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// A collector publishes tombstones/PROJECT/RANDOM, the fingerprints of the chunks that it may
// delete, before it deletes any. Writers neither use nor store these chunks. Only the collector
// itself removes the list, once it knows that none of its deletions can still arrive.
const tombstonePrefix = "tombstones/"

// emptyTombstones is the name of a list without entries, which stays in a project's folder for good.
// A listing without it is not to be trusted: an NFS client, for example, remembers for some time that
// a folder did not exist.
const emptyTombstones = "empty"

// tombstoneName matches the names that a collector gives to its lists.
var tombstoneName = lazyregexp.New(`^` + tombstonePrefix + `[0-9a-f]+/[0-9a-f]{32}$`)

func encodeTombstones(chunks []garbage) []byte {
	var out []byte
	for _, g := range chunks {
		out = binary.BigEndian.AppendUint64(out, g.chunk.fingerprint())
	}
	return out
}

func decodeTombstones(data []byte, into map[uint64]bool) error {
	if len(data)%8 != 0 {
		return errors.New("it has the wrong length")
	}
	for raw := range slices.Chunk(data, 8) {
		into[binary.BigEndian.Uint64(raw)] = true
	}
	return nil
}

func (r *Repository) writeTombstones(ctx context.Context, name string, chunks []garbage) error {
	return r.store.Put(ctx, name, r.records.seal(nil, name, encodeTombstones(chunks)))
}

// listTombstones returns the lists of a project. It creates the empty one if necessary.
func (r *Repository) listTombstones(ctx context.Context, dir string) ([]store.Object, error) {
	prefix := tombstonePrefix + dir + "/"
	for written := false; ; written = true {
		lists, err := r.list(ctx, prefix)
		switch {
		case err != nil:
			return nil, err
		case slices.ContainsFunc(lists, func(o store.Object) bool { return o.Name == prefix+emptyTombstones }):
			return slices.DeleteFunc(lists, func(o store.Object) bool { return !tombstoneName.MatchString(o.Name) }), nil
		case written:
			return nil, fmt.Errorf("%w: it does not list %s, which was just written", store.ErrOutage, prefix+emptyTombstones)
		}
		if err := r.writeTombstones(ctx, prefix+emptyTombstones, nil); err != nil {
			return nil, err
		}
	}
}

// readTombstones returns the tombstones of a project.
func (r *Repository) readTombstones(ctx context.Context, dir string) (map[uint64]bool, error) {
	lists, err := r.listTombstones(ctx, dir)
	if err != nil {
		return nil, err
	}
	tombstones := map[uint64]bool{}
	for _, o := range lists {
		data, err := r.getRecord(ctx, o.Name)
		if errors.Is(err, store.ErrNotFound) && r.deleted(ctx, o.Name) {
			continue // Its collector has finished.
		} else if err == nil {
			if err = decodeTombstones(data, tombstones); err != nil {
				err = fmt.Errorf("%s is %w: %v", o.Name, ErrDamaged, err)
			}
		}
		if errors.Is(err, ErrDamaged) {
			return nil, fmt.Errorf("%w; remove it when no garbage collection is running", err)
		} else if err != nil {
			return nil, err
		}
	}
	return tombstones, nil
}
