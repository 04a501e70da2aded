package vmimport

import (
	"encoding/binary"
	"fmt"
	"slices"
)

func errOtherSize(d Disk, has, want int64) error {
	return fmt.Errorf("%s has %s instead of %s, so it is incomplete or another disk; copy it again, or correct the size in the descriptor",
		d.Origin, sizeText(has), sizeText(want))
}

func sizeText(bytes int64) string {
	if bytes >= 1<<30 {
		return fmt.Sprintf("%d bytes (%.5g GiB)", bytes, float64(bytes)/(1<<30))
	}
	return fmt.Sprintf("%d bytes (%.4g MiB)", bytes, float64(bytes)/(1<<20))
}

// checkUnsized checks a raw disk whose descriptor gives no size against the size that its content needs.
func checkUnsized(m *Machine, d Disk) error {
	if !d.raw {
		return nil
	}
	head, err := d.file.head(contentHead)
	switch needed := contentBytes(head); {
	case err != nil:
		return err
	case d.Bytes == 0:
		return fmt.Errorf("%s is empty; copy it again", d.Origin)
	case needed > d.Bytes:
		return fmt.Errorf("%s has %s, but its partitions or its file system need %s; copy it again or, if it is complete, convert it to qcow2",
			d.Origin, sizeText(d.Bytes), sizeText(needed))
	case needed == 0:
		m.Warn("Nothing shows whether %s is complete. Check that its original has %s.", d.Origin, sizeText(d.Bytes))
	}
	return nil
}

// contentHead is how many bytes of a disk contentBytes reads.
const contentHead = 2048

// contentBytes returns the least size of a disk according to its partition table, its LVM label or
// its file system, or 0 if it has none that is known.
func contentBytes(head []byte) int64 {
	if len(head) < contentHead {
		return 0
	}
	le, be := binary.LittleEndian, binary.BigEndian
	has := func(at int, magic string) bool { return string(head[at:at+len(magic)]) == magic }
	times := func(count uint64, unit int64) int64 { return scaled(max(int64(count), 0), unit) }
	switch {
	case has(512, "EFI PART"): // The header names the sector of its copy, which is the last one.
		return times(le.Uint64(head[544:])+1, sectorBytes)
	case has(512, "LABELONE") && has(536, "LVM2 001"):
		return times(le.Uint64(head[576:]), 1)
	case has(0, "XFSB"):
		return times(be.Uint64(head[8:]), int64(be.Uint32(head[4:])))
	case has(3, "NTFS    "):
		return times(le.Uint64(head[40:]), int64(le.Uint16(head[11:])))
	case has(510, "\x55\xaa"):
		return mbrBytes(head[446:510])
	case has(1080, "\x53\xef") && le.Uint32(head[1048:]) <= 6: // ext2 to ext4, with blocks of up to 64 KiB
		return times(uint64(le.Uint32(head[1028:])), 1024<<le.Uint32(head[1048:]))
	}
	return 0
}

// mbrBytes returns the end of the last partition of a DOS partition table.
func mbrBytes(table []byte) (end int64) {
	const bootable, protective = 0x80, 0xee
	for entry := range slices.Chunk(table, 16) {
		if entry[0]&^bootable != 0 { // This is the code of a boot sector.
			return 0
		}
		if kind := entry[4]; kind != 0 && kind != protective {
			end = max(end, int64(binary.LittleEndian.Uint32(entry[8:]))+int64(binary.LittleEndian.Uint32(entry[12:])))
		}
	}
	return end * sectorBytes
}
