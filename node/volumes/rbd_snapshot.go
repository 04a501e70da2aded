package volumes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/virt/disk"
)

// markerPrefix begins the name of an empty file in a pool's directory that stands for a temporary
// RBD snapshot. After a crash, the sweep finds the snapshot by it without opening every image.
const markerPrefix = "snapshot-"

// temporarySnapshot returns the name for a temporary RBD snapshot of a volume, and a function that
// removes the snapshot if it was created.
func (b *rbdBackend) temporarySnapshot(ctx context.Context, v Ref) (snapshot string, release func(), err error) {
	snapshot = imageOf(v) + "@" + temporaryName()
	marker := filepath.Join(b.pool.Dir, markerPrefix+snapshot)
	b.pools.active.Store(marker, true)
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		b.pools.active.Delete(marker)
		return "", nil, err
	}
	return snapshot, func() {
		defer b.pools.active.Delete(marker)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupWithin)
		defer cancel()
		if err := b.removeMarked(ctx, snapshot); err != nil {
			b.pools.log.Warn("failed to remove temporary RBD snapshot, will retry later", "pool", b.pool.Record.Name, "snapshot", snapshot, "err", err)
		}
	}, nil
}

func (b *rbdBackend) removeMarked(ctx context.Context, snapshot string) error {
	if err := b.client.RemoveSnapshot(ctx, snapshot); err != nil {
		return err
	}
	return os.Remove(filepath.Join(b.pool.Dir, markerPrefix+snapshot))
}

// InstantCopy implements Backend. It is a temporary RBD snapshot, whether or not a guest has the volume.
func (b *rbdBackend) InstantCopy(ctx context.Context, v Ref, _, _ bool) (*InstantCopy, error) {
	snapshot, release, err := b.temporarySnapshot(ctx, v)
	content := Source{Location: b.client.URI(snapshot), Format: string(disk.Raw), Encrypted: v.Secret != nil}
	return &InstantCopy{
		Take: func(ctx context.Context) error { return b.explain(b.client.CreateSnapshot(ctx, snapshot)) },
		Open: func() (Source, error) { return content, nil }, Release: release, Atomic: true,
	}, err
}

// KeepSnapshot implements Backend. It copies no data.
func (b *rbdBackend) KeepSnapshot(ctx context.Context, n SnapshotRef, from Source, _ []byte) error {
	snapshot, ok := b.snapshotAt(from.Location)
	if !ok {
		return fmt.Errorf("keep snapshot %s: its volume is not in pool %s", n.Name, b.pool.Record.Name)
	}
	err := b.produce(ctx, imagePrefix+n.Name, n.Owner, func(temp string) error {
		if err := b.client.Clone(ctx, snapshot, temp); err != nil {
			return err
		}
		return b.client.CreateSnapshot(ctx, temp+contentSnapshot)
	})
	if errors.Is(err, rbd.ErrExists) {
		return nil
	}
	return b.explain(err)
}

// FindSnapshot implements Backend.
func (b *rbdBackend) FindSnapshot(ctx context.Context, name string) (string, error) {
	if exists, err := b.exists(ctx, imagePrefix+name); !exists {
		return "", b.explain(err)
	}
	return string(disk.Raw), nil
}

// ReadSnapshot implements Backend.
func (b *rbdBackend) ReadSnapshot(n SnapshotRef) (Source, error) {
	return Source{Location: b.client.URI(imagePrefix + n.Name + contentSnapshot), Format: string(disk.Raw)}, nil
}

// RemoveTemporary implements Backend. It has nothing to do, because the sweep covers the whole pool.
func (b *rbdBackend) RemoveTemporary(Ref) {}
