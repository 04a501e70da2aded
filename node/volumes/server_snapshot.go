package volumes

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// This file stores the disks of server snapshots, under the names that ServerSnapshot.DiskName gives.
// A file is stored like a volume of its pool, and any other disk like a volume's snapshot.

var _ operate.ServerSnapshotFiles = (*Loop)(nil)

// StoreSnapshotDisk stores disk number i of a snapshot in its pool, unless it exists at that location.
func (l *Loop) StoreSnapshotDisk(ctx context.Context, n *cluster.ServerSnapshot, i int, place uint64, from Source) error {
	d, name := n.Disks[i], n.DiskName(i, place)
	b, err := l.cfg.Backends.named(d.Backend().Name())
	if err != nil {
		return err
	}
	if !d.Backend().Files() {
		return b.KeepSnapshot(ctx, SnapshotRef{Name: name}, from, d.Secret)
	}
	return Copy(aboveFloor(ctx), b, Ref{Name: name, Secret: d.Secret}, from, 0)
}

// OpenSnapshotDisk implements operate.ServerSnapshotFiles.
func (l *Loop) OpenSnapshotDisk(name string) (virt.ExportedDisk, error) {
	view, _ := l.cfg.Cluster.Latest()
	id, _, _ := strings.Cut(name, "-disk")
	n, ok := view.ServerSnapshot(id)
	for i := 0; ok && i < len(n.Disks); i++ {
		if n.DiskName(i, n.Files.At.Place) == name {
			from, err := l.SnapshotSource(n, i)
			if err != nil {
				return virt.ExportedDisk{}, err
			}
			file, err := disk.OpenIdle(from.Location, false)
			file.ID = virt.DiskID(name)
			return file, err
		}
	}
	return virt.ExportedDisk{}, fmt.Errorf("open snapshot disk %s: %w", name, fs.ErrNotExist)
}

// RemoveSnapshotDisk deletes disk number i of a snapshot at a location.
func (l *Loop) RemoveSnapshotDisk(ctx context.Context, n *cluster.ServerSnapshot, i int, place uint64) error {
	b, err := l.cfg.Backends.named(n.Disks[i].Backend().Name())
	if err != nil {
		return err
	}
	return l.cfg.SetAside.Release(ctx, func() error { return b.Remove(ctx, n.DiskName(i, place), Ownership{}) }, setaside.InPlace(n.ID))
}

// SnapshotSource returns the content of a snapshot's disk, from this node's copy.
func (l *Loop) SnapshotSource(n *cluster.ServerSnapshot, i int) (Source, error) {
	d, name := n.Disks[i], n.DiskName(i, cmp.Or(n.PlaceOn(l.cfg.Node), n.Files.At.Place))
	b, err := l.cfg.Backends.named(d.Backend().Name())
	if err != nil {
		return Source{}, err
	}
	file, err := b.Disk(Ref{Name: name})
	from := Source{Location: file.Path, Format: file.Format}
	if !d.Backend().Files() {
		from, err = b.ReadSnapshot(SnapshotRef{Name: name})
	}
	from.Encrypted, from.Secret = d.Secret != nil, d.Secret
	return from, err
}
