package volumes

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// This file stores the disks of server snapshots, under the names that ServerSnapshot.DiskName gives.
// One in Ceph is stored like a volume's snapshot, and any other like a local volume.

var _ operate.ServerSnapshotFiles = (*Loop)(nil)

// InstantCopy copies a volume in a time that does not depend on its size.
type InstantCopy struct {
	Take    func(context.Context) error // fixes the content, while the guest is frozen or paused
	Keep    func(context.Context) error // stores that content under its name
	Release func()                      // removes the temporary data
}

func (l *Loop) local() *directory { return l.cfg.Backends.builtIn[cluster.BackendLocal].(*directory) }

// PrepareInstantCopy returns nil if the volume has neither an RBD image nor a file that PrepareReflink takes.
func (l *Loop) PrepareInstantCopy(ctx context.Context, vol *cluster.Volume, name string, inUse bool) (*InstantCopy, error) {
	backend, err := l.cfg.Backends.of(vol)
	if err != nil {
		return nil, err
	}
	if b, ok := backend.(*rbdBackend); ok {
		snapshot, release, err := b.temporarySnapshot(ctx, refOf(vol))
		if err != nil {
			return nil, err
		}
		return &InstantCopy{
			Take:    func(ctx context.Context) error { return b.explain(b.client.CreateSnapshot(ctx, snapshot)) },
			Keep:    func(ctx context.Context) error { return b.explain(b.keep(ctx, snapshot, SnapshotRef{Name: name})) },
			Release: release,
		}, nil
	}
	if vol.Backend().ClusterWide() {
		return nil, nil
	}
	file, err := l.local().Disk(refOf(vol))
	if err != nil {
		return nil, err
	}
	return l.PrepareReflink(file.Path, name, inUse), nil
}

// PrepareReflink copies a file as it is. It returns nil if the file system has no reflinks, or
// if the file is so fragmented that a reflink would stall the guest that uses it.
func (l *Loop) PrepareReflink(path, name string, inUse bool) *InstantCopy {
	if !disk.Reflinks(filepath.Dir(path)) || inUse && disk.Fragmented(path) {
		return nil
	}
	var f *os.File
	take := func(context.Context) (err error) {
		f, err = disk.ReflinkUnnamed(path)
		return err
	}
	keep := func(ctx context.Context) error {
		from := virt.ExportedDisk{File: f}
		extents, err := disk.Extents(f)
		if err != nil {
			return err
		}
		for _, e := range extents {
			from.Extents = append(from.Extents, virt.Extent(e))
		}
		if from.Bytes, err = f.Seek(0, io.SeekEnd); err != nil {
			return err
		}
		return l.StoreSnapshotDisk(ctx, name, nil, from)
	}
	return &InstantCopy{Take: take, Keep: keep, Release: func() { _ = f.Close() }} // A nil file only fails.
}

// StoreSnapshotDisk writes a snapshot's file unless it exists. With a secret, it encrypts the data.
func (l *Loop) StoreSnapshotDisk(ctx context.Context, name string, secret []byte, from virt.ExportedDisk) error {
	return Copy(ctx, l.local(), Ref{Name: name, Secret: secret}, Source{Reader: from}, 0)
}

// OpenSnapshotDisk implements operate.ServerSnapshotFiles.
func (l *Loop) OpenSnapshotDisk(name string) (virt.ExportedDisk, error) {
	return l.local().Open(Ref{Name: name})
}

// RemoveSnapshotDisk deletes a snapshot's disk in a Ceph pool, or its file if pool is empty.
func (l *Loop) RemoveSnapshotDisk(ctx context.Context, pool, name string) error {
	if pool == "" {
		return l.local().Remove(ctx, name, Ownership{})
	}
	b, err := l.cfg.Backends.named(pool)
	if err != nil {
		return err
	}
	return b.Remove(ctx, name, Ownership{})
}

// SnapshotSource returns the content of a snapshot's disk.
func (l *Loop) SnapshotSource(n *cluster.ServerSnapshot, i int) (Source, error) {
	d, name := n.Disks[i], n.DiskName(i, n.Files.At.Place)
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
