package vmimport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/kilonova/kilonova/virt"
)

// splitVMDK describes a disk in several files, as Workstation and Fusion make them by default. QEMU
// does not get its descriptor, because it would follow the names there wherever they lead.
func splitVMDK(find func(string) (file, error), descriptor file, parts []vmdkPart) (Disk, error) {
	var all pieces
	var size int64
	versions := fileVersions{}
	for _, part := range parts {
		p, err := find(part.name)
		if err != nil {
			return Disk{}, err
		} else if versions[p] != "" {
			return Disk{}, fmt.Errorf("its VMDK descriptor names %s twice", p)
		}
		own := pieces{{Extent: virt.Extent{Length: part.bytes}}}
		if err := versions.index(p, func(r *io.SectionReader) (err error) {
			if !part.sparse {
				return part.checkSize(r.Size())
			}
			own, err = parseSparseExtent(r, part.bytes)
			return err
		}); err != nil {
			return Disk{}, fmt.Errorf("read %s: %w", p, err)
		}
		for _, next := range own {
			next.in, next.Offset = &p, next.Offset+size
			all = append(all, next)
		}
		size += part.bytes
	}
	d := all.disk(descriptor, size, versions)
	d.file = descriptor
	return d, nil
}

// sparseHeader begins a hosted sparse extent (VMware's "Virtual Disk Format 5.0"). It counts in sectors.
type sparseHeader struct {
	Magic           [4]byte
	Version, Flags  uint32
	Capacity, Grain int64
	_               [2]int64 // the embedded descriptor
	TableEntries    uint32
	_               int64 // the redundant directory
	Directory       int64
}

const (
	grainBytes       = 64 << 10
	grainsPerTable   = 512
	sparseCompressed = 1 << 16 // a flag
	zeroedGrain      = 1       // in place of a sector's number
)

var errSparseDamaged = errors.New("it is truncated or damaged; copy it again")

// parseSparseExtent returns where an extent that stands for size bytes has its data.
func parseSparseExtent(r *io.SectionReader, size int64) (all pieces, _ error) {
	read := func(sector int64, into any) bool {
		return sector >= 0 && sector <= r.Size()/sectorBytes && binary.Read(io.NewSectionReader(r, sector*sectorBytes, r.Size()), binary.LittleEndian, into) == nil
	}
	const tableSpan = grainsPerTable * grainBytes
	var h sparseHeader
	tables := (size + tableSpan - 1) / tableSpan
	switch {
	case !read(0, &h) || string(h.Magic[:]) != "KDMV" || h.Capacity != size/sectorBytes || h.Directory == 0 || tables*4 > r.Size():
		return nil, errSparseDamaged
	case h.Version > 3 || h.Flags&sparseCompressed != 0 || h.Grain != grainBytes/sectorBytes || h.TableEntries != grainsPerTable:
		return nil, errVMDKLayout
	}
	directory, table := make([]uint32, tables), make([]uint32, grainsPerTable)
	if !read(h.Directory, directory) {
		return nil, errSparseDamaged
	}
	left := r.Size() // Tables and grains do not overlap, so the file's size limits the work.
	for i, sector := range directory {
		if sector <= zeroedGrain {
			continue
		}
		if left -= grainsPerTable * 4; left < 0 || !read(int64(sector), table) {
			return nil, errSparseDamaged
		}
		for j, sector := range table {
			offset, at := int64(i)*tableSpan+int64(j)*grainBytes, int64(sector)*sectorBytes
			length := min(grainBytes, size-offset)
			if sector <= zeroedGrain || length <= 0 {
				continue
			}
			if left -= length; left < 0 || at+length > r.Size() {
				return nil, errSparseDamaged
			}
			if n := len(all) - 1; n >= 0 && all[n].Offset+all[n].Length == offset && all[n].at+all[n].Length == at {
				all[n].Length += length
			} else {
				all = append(all, piece{Extent: virt.Extent{Offset: offset, Length: length}, at: at})
			}
		}
	}
	return all, nil
}
