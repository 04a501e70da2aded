package image

import (
	"encoding/binary"
	"slices"
)

// QEMU reads zeros beyond the end of a file, so a sparse disk whose download broke off would convert
// without an error. These checks find the last block that a disk's tables refer to.

const lostData = "it is truncated: part of its data lies beyond its end"

// maxTableBytes limits the size of a table that is read to its end. The largest disk of each format
// needs less.
const maxTableBytes = 256 << 20

// entries calls each with every entry of a table. It returns false if the table cannot be read.
func (in *inspection) entries(at, count uint64, width int, each func(entry []byte)) bool {
	if count > maxTableBytes/uint64(width) || !in.within(at, count*uint64(width)) {
		return false
	}
	for left := int(count) * width; left > 0; {
		b := in.read(at, min(left, maxRead))
		if b == nil {
			return false
		}
		for entry := range slices.Chunk(b, width) {
			each(entry)
		}
		at, left = at+uint64(len(b)), left-len(b)
	}
	return true
}

// checkVMDKGrains checks a VMDK whose directory is named in its header. One with a footer is
// complete if the footer is there.
func (in *inspection) checkVMDKGrains(header []byte) {
	const (
		compressed = 1 << 16 // a flag in the header
		marker     = 12      // bytes before a compressed grain: its place and its length
	)
	u32, u64 := binary.LittleEndian.Uint32, binary.LittleEndian.Uint64
	capacity, grain, perTable := u64(header[12:]), u64(header[20:]), uint64(u32(header[44:]))
	var tables []uint32
	whole := in.entries(u64(header[56:])*vmdkSector, (capacity+grain*perTable-1)/(grain*perTable), 4, func(e []byte) {
		if u32(e) != 0 {
			tables = append(tables, u32(e))
		}
	})
	slices.Sort(tables) // The file is then read once, from front to back.
	whole = whole && uint64(len(tables))*perTable*4 <= uint64(in.info.Size)
	var last uint64
	for _, at := range tables {
		whole = whole && in.entries(uint64(at)*vmdkSector, perTable, 4, func(e []byte) { last = max(last, uint64(u32(e))) })
	}
	length := grain * vmdkSector
	if partial := capacity % grain; partial != 0 { // The disk's last grain may be stored in part.
		length = partial * vmdkSector
	}
	if u32(header[8:])&compressed != 0 {
		length = marker
		if b := in.read(last*vmdkSector, marker); b != nil {
			length += uint64(u32(b[8:]))
		}
	}
	if !whole || last > 1 && !in.within(last*vmdkSector, length) { // 0 and 1 stand for grains of zeros.
		in.beyondEnd(lostData)
	}
}

// checkVHDXBlocks checks the block allocation table of a VHDX.
func (in *inspection) checkVHDXBlocks(at, length, blockSize uint64) {
	const present, stateMask, offsetMask = 6, 7, 1<<64 - 1<<20
	blocks := (uint64(in.info.VirtualSize) + blockSize - 1) / blockSize
	perBitmap := (4 << 30) / blockSize // After so many blocks, the table has an entry for a bitmap.
	count := blocks + (max(blocks, 1)-1)/perBitmap
	if count > length/8 {
		if in.info.VirtualSize <= maxVirtualBytes { // Otherwise the size is the problem.
			in.problem("its block table of %d entries does not cover its size", length/8)
		}
		return
	}
	var last uint64
	used := false
	whole := in.entries(at, count, 8, func(e []byte) {
		if entry := binary.LittleEndian.Uint64(e); entry&stateMask == present {
			last, used = max(last, entry&offsetMask), true
		}
	})
	if partial := uint64(in.info.VirtualSize) % blockSize; partial != 0 {
		blockSize = partial // The disk's last block may be stored in part.
	}
	if !whole || used && !in.within(last, blockSize) {
		in.beyondEnd(lostData)
	}
}

// checkVHDBlocks checks the block table of a dynamic VHD. The footer after the last block is only a
// copy: old versions of Virtual PC write 511 bytes of it, and a copy of a logical volume is padded.
func (in *inspection) checkVHDBlocks(table, count, blockSize uint64, hasFooter bool) {
	const unused, sector = 1<<32 - 1, 512
	bitmap := (blockSize/(8*sector) + sector - 1) &^ (sector - 1)
	end := (table + count*4 + sector - 1) &^ (sector - 1)
	whole := in.entries(table, count, 4, func(e []byte) {
		if at := uint64(binary.BigEndian.Uint32(e)); at != unused {
			end = max(end, at*sector+bitmap+blockSize)
		}
	})
	switch {
	case !whole || !in.within(end, 0):
		in.beyondEnd(lostData)
	case !hasFooter && !in.within(end, vhdFooter-1):
		in.problem("it is truncated: its VHD footer is missing")
	}
}
