package image

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// VHDX, as in Microsoft's [MS-VHDX]. The numbers are little-endian, and so are the first three parts of a GUID.

const (
	vhdxMagic      = "vhdxfile"
	vhdxRegions    = 192 << 10 // where the first region table lies
	vhdxTable      = 64 << 10  // bytes of a table
	vhdxPage       = 4 << 10   // bytes of a header, and of a sector of the log
	vhdxUnit       = 1 << 20   // bytes to which the log and the blocks are aligned
	vhdxMaxBlock   = 256 << 20 // bytes
	vhdxMaxEntries = 2047
	vhdxMetadata   = "\x06\xa2\x7c\x8b\x90\x47\x9a\x4b\xb8\xfe\x57\x5f\x05\x0f\x88\x6e"
	vhdxBAT        = "\x66\x77\xc2\x2d\x23\xf6\x00\x42\x9d\x64\x11\x5e\x9b\xfd\x4a\x08"
	vhdxHasParent  = 2 // flag in the file parameters
	vhdxRequired   = 4 // flag of a metadata item
)

// The metadata items. A disk without a parent has all but the last.
const (
	vhdxParams         = "\x37\x67\xa1\xca\x36\xfa\x43\x4d\xb3\xb6\x33\xf0\xaa\x44\xe7\x6b"
	vhdxDiskSize       = "\x24\x42\xa5\x2f\x1b\xcd\x76\x48\xb2\x11\x5d\xbe\xd8\x3b\xf4\xb8"
	vhdxDiskID         = "\xab\x12\xca\xbe\xe6\xb2\x23\x45\x93\xef\xc3\x09\xe0\x00\xc7\x46"
	vhdxLogicalSector  = "\x1d\xbf\x41\x81\x6f\xa9\x09\x47\xba\x47\xf2\x33\xa8\xfa\xab\x5f"
	vhdxPhysicalSector = "\xc7\x48\xa3\xcd\x5d\x44\x71\x44\x9c\xc9\xe9\x88\x52\x51\xc5\x56"
	vhdxParent         = "\x2d\x5f\xd3\xa8\x0b\xb3\x4d\x45\xab\xf7\xd3\xd8\x48\x34\xab\x0c"
)

func lookVHDX(in *inspection) {
	if !in.has(0, vhdxMagic) {
		return
	}
	in.found(VHDX)
	log, clean := in.checkVHDXHeader()
	if !clean {
		return // The tables are not current until the log is replayed.
	}
	meta, table, ok := in.vhdxRegionsAt(log)
	if !ok {
		in.problem("its VHDX regions are damaged, truncated or unknown")
		return
	}
	if blockSize := in.checkVHDXMetadata(meta); blockSize != 0 {
		in.checkVHDXBlocks(table.at, table.length, blockSize)
	}
}

// vhdxRegion is a part of the file, in bytes.
type vhdxRegion struct{ at, length uint64 }

func (r vhdxRegion) overlaps(o vhdxRegion) bool { return r.at < o.at+o.length && o.at < r.at+r.length }

// vhdxSigned returns a structure that has the given signature and a correct checksum, or nil.
func (in *inspection) vhdxSigned(at uint64, length int, signature string) []byte {
	b := in.read(at, length)
	if b == nil || string(b[:4]) != signature {
		return nil
	}
	sum := binary.LittleEndian.Uint32(b[4:])
	clear(b[4:8])
	if crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) != sum {
		return nil
	}
	return b
}

// vhdxHeader returns the current one of the two headers, or nil.
func (in *inspection) vhdxHeader() (current []byte) {
	const fields = 80 // bytes
	sequence := func(h []byte) uint64 { return binary.LittleEndian.Uint64(h[8:]) }
	for _, at := range []uint64{vhdxTable, 2 * vhdxTable} {
		switch h := in.vhdxSigned(at, vhdxPage, "head"); {
		case h == nil || binary.LittleEndian.Uint16(h[66:]) != 1: // the version
		case current == nil || sequence(h) > sequence(current):
			current = h
		case sequence(h) == sequence(current) && !bytes.Equal(h[:fields], current[:fields]):
			return nil // Disk2vhd writes two equal headers, which is harmless.
		}
	}
	return current
}

// checkVHDXHeader returns the log's region, and whether the file can be opened without writing to
// it. A log that is named in the header but has no entry needs no replay.
func (in *inspection) checkVHDXHeader() (log vhdxRegion, clean bool) {
	h := in.vhdxHeader()
	if h == nil {
		in.problem("its VHDX headers are damaged or truncated")
		return log, false
	}
	id, version := h[48:64], binary.LittleEndian.Uint16(h[64:])
	log = vhdxRegion{binary.LittleEndian.Uint64(h[72:]), uint64(binary.LittleEndian.Uint32(h[68:]))}
	valid, pending := version == 0 && log.at >= vhdxUnit && log.at%vhdxUnit == 0 && log.length%vhdxUnit == 0, false
	if valid && !isZero(id) {
		valid = in.entries(log.at, log.length/vhdxPage, vhdxPage, func(sector []byte) {
			pending = pending || string(sector[:4]) == "loge" && bytes.Equal(sector[32:48], id)
		})
	}
	switch {
	case !valid:
		in.problem("its VHDX log is damaged or truncated")
	case pending:
		in.problem("it is a VHDX that was not closed, and has changes in its log: shut its machine down and copy " +
			"it again, or replay the log with `qemu-img check -r all FILE`")
	}
	return log, valid && !pending
}

// vhdxRegionsAt finds the metadata region and the block allocation table. A required region of an
// unknown kind makes the file unreadable.
func (in *inspection) vhdxRegionsAt(log vhdxRegion) (at uint64, table vhdxRegion, ok bool) {
	b := in.vhdxSigned(vhdxRegions, vhdxTable, "regi")
	if b == nil || binary.LittleEndian.Uint32(b[8:]) > vhdxMaxEntries {
		return 0, table, false
	}
	taken, known := []vhdxRegion{log}, map[string]vhdxRegion{}
	for e := range slices.Chunk(b[16:][:32*binary.LittleEndian.Uint32(b[8:])], 32) {
		r := vhdxRegion{binary.LittleEndian.Uint64(e[16:]), uint64(binary.LittleEndian.Uint32(e[24:]))}
		kind, required := string(e[:16]), e[28]&1 != 0
		_, twice := known[kind]
		switch {
		case twice, slices.ContainsFunc(taken, r.overlaps):
			return 0, table, false
		case (kind == vhdxMetadata || kind == vhdxBAT) && in.within(r.at, r.length):
			known[kind] = r
		case required:
			return 0, table, false
		}
		taken = append(taken, r)
	}
	return known[vhdxMetadata].at, known[vhdxBAT], len(known) == 2
}

// checkVHDXMetadata also returns the size of a block in bytes, or 0 after a problem.
func (in *inspection) checkVHDXMetadata(at uint64) (blockSize uint64) {
	items := in.vhdxItems(at)
	if items == nil {
		return 0
	}
	u32 := binary.LittleEndian.Uint32
	in.virtual(binary.LittleEndian.Uint64(items[vhdxDiskSize]))
	switch block, sector := u32(items[vhdxParams]), u32(items[vhdxLogicalSector]); {
	case u32(items[vhdxParams][4:])&vhdxHasParent != 0:
		in.problem("it depends on another disk")
	case block < vhdxUnit || block > vhdxMaxBlock || block&(block-1) != 0:
		in.problem("its blocks of %d bytes are out of range", block)
	case sector != 512:
		in.problem("it is a VHDX with logical sectors of %d bytes, and QEMU reads only those with 512", sector)
	default:
		return uint64(block)
	}
	return 0
}

// vhdxItems returns the first eight bytes of each metadata item, or nil after a problem.
func (in *inspection) vhdxItems(at uint64) map[string][]byte {
	b := in.read(at, vhdxTable)
	if b == nil || string(b[:8]) != "metadata" || binary.LittleEndian.Uint16(b[10:]) > vhdxMaxEntries {
		in.problem("its VHDX metadata is damaged or truncated")
		return nil
	}
	needed := []string{vhdxParams, vhdxDiskSize, vhdxDiskID, vhdxLogicalSector, vhdxPhysicalSector}
	items := map[string][]byte{}
	for e := range slices.Chunk(b[32:][:32*int(binary.LittleEndian.Uint16(b[10:]))], 32) {
		kind, item := string(e[:16]), in.read(at+uint64(binary.LittleEndian.Uint32(e[16:])), 8)
		switch known := slices.Contains(needed, kind); {
		case kind == vhdxParent:
			in.problem("it names a parent disk")
			return nil
		case known && (item == nil || items[kind] != nil), !known && e[24]&vhdxRequired != 0:
			in.problem("its VHDX metadata is inconsistent, unknown or truncated")
			return nil
		case known:
			items[kind] = item
		}
	}
	if len(items) != len(needed) {
		in.problem("its VHDX metadata lacks its size or parameters")
		return nil
	}
	return items
}
