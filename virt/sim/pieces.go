package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// piece is a part of a disk. A list of them, ascending, is the content of a disk that has zeros elsewhere.
type piece struct {
	Offset int64  `json:"offset"`
	Data   []byte `json:"data"`
}

func (p piece) extent() virt.Extent { return virt.Extent{Offset: p.Offset, Length: int64(len(p.Data))} }

func isZero(p []byte) bool { return bytes.Count(p, []byte{0}) == len(p) }

// pagesOf returns the pages of some data that are not all zeros.
func pagesOf(data []byte, offset int64) (all []piece) {
	for page := range slices.Chunk(data, pageBytes) {
		if n := len(all) - 1; isZero(page) {
		} else if n >= 0 && all[n].Offset+int64(len(all[n].Data)) == offset {
			all[n].Data = append(all[n].Data, page...)
		} else {
			all = append(all, piece{offset, page})
		}
		offset += pageBytes
	}
	return all
}

func readPieces(from io.ReaderAt, extents []virt.Extent) (all []piece, err error) {
	for _, x := range extents {
		data := make([]byte, x.Length)
		if _, err := from.ReadAt(data, x.Offset); ignoreEOF(err) != nil {
			return nil, err
		}
		all = append(all, pagesOf(data, x.Offset)...)
	}
	return all, nil
}

// beyondNotes reports whether a disk holds more than its notes.
func beyondNotes(data []piece) bool {
	return slices.ContainsFunc(data, func(p piece) bool { return p.Offset+int64(len(p.Data)) > maxNotes })
}

func notesIn(data []piece) notes {
	if len(data) == 0 || data[0].Offset != 0 {
		return notes{}
	}
	return parseNotes(data[0].Data)
}

// exported returns a raw disk in memory.
func exported(data []piece, size int64) virt.ExportedDisk {
	var packed []byte
	var extents []virt.Extent
	for _, p := range data {
		packed, extents = append(packed, p.Data...), append(extents, p.extent())
	}
	return virt.ExportedDisk{Format: formatRaw, Bytes: size, Extents: extents, Close: func() error { return nil },
		File: sparse{from: bytes.NewReader(packed), packed: true, extents: extents, size: size}}
}

// openContent opens one of the disks of an instance's present epoch. The lock is held.
func (d *Driver) openContent(id cluster.InstanceID, r *record, which virt.DiskID) (virt.ExportedDisk, error) {
	if f := r.Storage.own(which); f != nil {
		data, err := d.packOwn(id, f)
		return exported(data, f.size()), err
	}
	i := r.Storage.volume(which)
	if i < 0 || !r.Defined {
		return virt.ExportedDisk{}, virt.ErrNotFound
	}
	return d.openReader(id, which, r.Storage.Volumes[i].Path)
}

func (d *Driver) openReader(id cluster.InstanceID, which virt.DiskID, path string) (virt.ExportedDisk, error) {
	f, err := d.reopen(id, which, path)
	if err != nil {
		return virt.ExportedDisk{}, err
	}
	e, err := disk.FileReader(f)
	if err != nil {
		return virt.ExportedDisk{}, errors.Join(err, f.Close())
	}
	return e, nil
}

// pack reads the file of a disk. The lock is held.
func (d *Driver) pack(id cluster.InstanceID, which virt.DiskID, path string) ([]piece, error) {
	e, err := d.openReader(id, which, path)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	return readPieces(e.File, e.Extents)
}

// packOwn is pack for an own disk, which may have no file.
func (d *Driver) packOwn(id cluster.InstanceID, f *file) ([]piece, error) {
	if f.Stored {
		return d.pack(id, f.ID, d.ownPath(id, f.Epoch, f.ID))
	}
	text := f.Notes.bytes()
	return pagesOf(append(text, make([]byte, -len(text)&(pageBytes-1))...), 0), nil
}

// unpack writes a disk's file, which is there and empty.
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
		if w.Pieces == nil || made(id) {
			continue
		}
		if err := unpack(l.Disks[id], w.Pieces); err != nil {
			return fmt.Errorf("receive volume %s: %w", id, err)
		}
	}
	return nil
}
