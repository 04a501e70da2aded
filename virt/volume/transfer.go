package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Open opens a volume's file, for another node that copies it. It is refused while a QEMU of this host may write to it, whatever the cluster
// believes.
func (s *Store) Open(v Volume) (virt.ExportedDisk, error) {
	path, err := s.Path(v)
	if err != nil {
		return virt.ExportedDisk{}, err
	}
	out, err := disk.OpenIdle(path, false)
	out.ID = virt.DiskID(v.ID)
	return out, err
}

// OpenSnapshot opens a snapshot's file, for another node that copies it.
func (s *Store) OpenSnapshot(n Snapshot) (virt.ExportedDisk, error) {
	path, err := s.SnapshotPath(n)
	if err != nil {
		return virt.ExportedDisk{}, err
	}
	out, err := disk.OpenIdle(path, false)
	out.ID, out.Format = virt.DiskID(n.ID), n.Format
	return out, err
}

// Take copies a volume's file from another node, unless it exists here. An existing file is
// complete, because it gets its name last. Take fails before it copies anything if the file would
// nearly fill the disk, which also holds the node's Raft log.
func (s *Store) Take(ctx context.Context, v Volume, from virt.ExportedDisk) error {
	return s.Write(ctx, v, disk.Source{Reader: from, Encrypted: v.Secret != nil}, 0)
}

// TakeSnapshot is Take for the file of a snapshot.
func (s *Store) TakeSnapshot(ctx context.Context, n Snapshot, from virt.ExportedDisk) error {
	return s.WriteSnapshot(ctx, n, disk.Source{Reader: from}, nil)
}

// Has tells whether a volume's file is here.
func (s *Store) Has(v Volume) bool {
	path, err := s.Path(v)
	if err != nil {
		return false
	}
	_, err = os.Stat(path)
	return err == nil
}

// Await recreates a volume's file with the given size and no data, as the target of a hypervisor's
// copy. An encrypted file has the same passphrase as the original.
func (s *Store) Await(ctx context.Context, v Volume, bytes int64) error {
	if f, err := s.Open(v); err == nil {
		err = f.Close()
		if err != nil {
			return err
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("recreate volume %s: %w", v.ID, err)
	}
	if err := s.Remove(ctx, v.ID, v.Shared, v.By); err != nil {
		return err
	}
	return s.Make(ctx, v, Origin{}, bytes)
}
