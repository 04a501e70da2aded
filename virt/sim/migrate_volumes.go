package sim

import (
	"errors"
	"fmt"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// piece is a part of a volume's file that is not all zeros. Volumes are the only disks that have real files here, so they are the only ones of which
// bytes are sent.
type piece struct {
	Offset int64  `json:"offset"`
	Data   []byte `json:"data"`
}

// pack reads a volume's file.
func pack(path string) ([]piece, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return packFile(f)
}

// packVolume is pack for a volume of a domain. The lock is held.
func (d *Driver) packVolume(id cluster.InstanceID, v volume) ([]piece, error) {
	f, err := d.reopen(id, v)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return packFile(f)
}

func packFile(f *os.File) ([]piece, error) {
	extents, err := disk.Extents(f)
	if err != nil {
		return nil, err
	}
	all := make([]piece, len(extents))
	for i, x := range extents {
		all[i] = piece{x.Offset, make([]byte, x.Length)}
		if _, err := f.ReadAt(all[i].Data, x.Offset); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// unpack writes a volume's file, which is there and empty.
func unpack(path string, pieces []piece) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	for _, p := range pieces {
		if _, err := f.WriteAt(p.Data, p.Offset); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	return errors.Join(f.Sync(), f.Close())
}

// unpackVolumes writes the files of the volumes that came with a guest.
func unpackVolumes(load migrationData, l virt.Landing) error {
	for id, w := range load.disks {
		if w.Pieces == nil {
			continue
		}
		if err := unpack(l.Disks[id], w.Pieces); err != nil {
			return fmt.Errorf("receive volume %s: %w", id, err)
		}
	}
	return nil
}
