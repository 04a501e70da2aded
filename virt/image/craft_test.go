package image_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// Small images, made by hand from the specifications, that are all right. Tests spoil one thing each.

type edit func(b []byte) []byte

func apply(b []byte, edits ...edit) []byte {
	for _, e := range edits {
		b = e(b)
	}
	return b
}

func be32(at int, v uint32) edit {
	return func(b []byte) []byte { binary.BigEndian.PutUint32(b[at:], v); return b }
}

func be64(at int, v uint64) edit {
	return func(b []byte) []byte { binary.BigEndian.PutUint64(b[at:], v); return b }
}

func le32(at int, v uint32) edit {
	return func(b []byte) []byte { binary.LittleEndian.PutUint32(b[at:], v); return b }
}

func le64(at int, v uint64) edit {
	return func(b []byte) []byte { binary.LittleEndian.PutUint64(b[at:], v); return b }
}

func text(at int, s string) edit {
	return func(b []byte) []byte { copy(b[at:], s); return b }
}

func cut(n int) edit { return func(b []byte) []byte { return b[:n] } }

func more(n int) edit { return func(b []byte) []byte { return append(b, make([]byte, n)...) } }

const kib, mib = 1 << 10, 1 << 20

// qcow2 is version 3 with clusters of 64 KiB and a disk of 1 GiB: header, refcounts, L1 and one L2 table.
func qcow2(edits ...edit) []byte {
	const cluster = 64 * kib
	b := apply(make([]byte, 5*cluster),
		text(0, "QFI\xfb"), be32(4, 3), be32(20, 16), be64(24, 1<<30),
		be32(36, 2), be64(40, 3*cluster), be64(48, cluster), be32(56, 1),
		be32(96, 4), be32(100, 104), be64(cluster, 2*cluster), be64(3*cluster, 1<<63|4*cluster))
	return apply(b, edits...)
}

// vmdk is monolithicSparse with a disk of 1 GiB.
func vmdk(edits ...edit) []byte {
	b := apply(make([]byte, 64*kib),
		text(0, "KDMV"), le32(4, 1), le32(8, 3), le64(12, 1<<30/512), le64(20, 128),
		le64(28, 1), le64(36, 20), le32(44, 512), le64(48, 21), le64(56, 40), le64(64, 128),
		text(512, descriptor("monolithicSparse", `RW 2097152 SPARSE "d.vmdk"`)))
	return apply(b, edits...)
}

func descriptor(kind, extents string) string {
	return fmt.Sprintf("# Disk DescriptorFile\nversion=1\nCID=12345678\nparentCID=ffffffff\ncreateType=%q\n\n"+
		"# Extent description\n%s\n\n# The Disk Data Base\n#DDB\n\nddb.virtualHWVersion = \"4\"\n"+
		"ddb.geometry.cylinders = \"2080\"\n", kind, extents)
}

// streamVMDK has its header once more at its end.
func streamVMDK(edits ...edit) []byte {
	b := vmdk(le32(4, 3), le64(56, 1<<64-1), text(512, descriptor("streamOptimized", `RW 2097152 SPARSE "d.vmdk"`)), more(3*512))
	footer := len(b) - 2*512
	copy(b[footer:], b[:512])
	return apply(apply(b, le32(footer-512+12, 3), le64(footer+56, 30)), edits...)
}

// vdi is a dynamic disk of 2 MiB.
func vdi(edits ...edit) []byte {
	b := apply(make([]byte, 4*kib),
		text(0x40, "\x7f\x10\xda\xbe"), le32(0x44, 0x10001), le32(0x48, 400), le32(0x4c, 1), le32(0x154, 512),
		le32(0x158, 1024), le32(0x168, 512), le64(0x170, 2*mib), le32(0x178, mib), le32(0x180, 2))
	return apply(b, edits...)
}

// sum puts the checksum of b[from:to] at the given place, as VHD has it.
func sum(from, to, at int) edit {
	return func(b []byte) []byte {
		binary.BigEndian.PutUint32(b[at:], 0)
		var s uint32
		for _, c := range b[from:to] {
			s += uint32(c)
		}
		return be32(at, ^s)(b)
	}
}

// vhd is a dynamic disk of 4 MiB: footer, header, block table, footer.
func vhd(edits ...edit) []byte {
	b := apply(make([]byte, 2048),
		text(0, "conectix"), be64(16, 512), be64(40, 4*mib), be64(48, 4*mib), be32(60, 3),
		text(512, "cxsparse"), be64(512+16, 1536), be32(512+28, 2), be32(512+32, 2*mib), be64(1536, 1<<64-1))
	b = apply(b, edits...)
	if len(b) >= 1536 {
		b = apply(b, sum(0, 512, 64), sum(512, 1536, 512+36))
	}
	return append(b, b[:512]...)
}

// fixedVHD is data and a footer.
func fixedVHD(edits ...edit) []byte {
	footer := apply(make([]byte, 512), text(0, "conectix"), be64(16, 1<<64-1), be64(48, 64*kib), be32(60, 2))
	return append(make([]byte, 64*kib), apply(footer, append(edits, sum(0, 512, 64))...)...)
}

// The places of a VHDX's structures.
const (
	vhdxHeader1, vhdxHeader2, vhdxRegions = 64 * kib, 128 * kib, 192 * kib
	vhdxMeta, vhdxItems, vhdxBAT, vhdxLog = 256 * kib, 320 * kib, 384 * kib, mib
)

// vhdx is an empty disk of 1 GiB. Its second header is the current one.
func vhdx(edits ...edit) []byte {
	b := apply(make([]byte, 512*kib),
		text(0, "vhdxfile"), text(vhdxRegions, "regi"), le32(vhdxRegions+8, 2),
		text(vhdxRegions+16, "\x06\xa2\x7c\x8b\x90\x47\x9a\x4b\xb8\xfe\x57\x5f\x05\x0f\x88\x6e"),
		le64(vhdxRegions+32, vhdxMeta), le32(vhdxRegions+40, 128*kib), le32(vhdxRegions+44, 1),
		text(vhdxRegions+48, "\x66\x77\xc2\x2d\x23\xf6\x00\x42\x9d\x64\x11\x5e\x9b\xfd\x4a\x08"),
		le64(vhdxRegions+64, vhdxBAT), le32(vhdxRegions+72, 64*kib), le32(vhdxRegions+76, 1),
		text(vhdxMeta, "metadata"), le32(vhdxMeta+8, 5<<16),
		le32(vhdxItems, 32*mib), le64(vhdxItems+8, 1<<30), le32(vhdxItems+16, 512), le32(vhdxItems+24, 512))
	for i, id := range []string{ // the parameters, the size, the two sector sizes and the disk's ID
		"\x37\x67\xa1\xca\x36\xfa\x43\x4d\xb3\xb6\x33\xf0\xaa\x44\xe7\x6b",
		"\x24\x42\xa5\x2f\x1b\xcd\x76\x48\xb2\x11\x5d\xbe\xd8\x3b\xf4\xb8",
		"\x1d\xbf\x41\x81\x6f\xa9\x09\x47\xba\x47\xf2\x33\xa8\xfa\xab\x5f",
		"\xc7\x48\xa3\xcd\x5d\x44\x71\x44\x9c\xc9\xe9\x88\x52\x51\xc5\x56",
		"\xab\x12\xca\xbe\xe6\xb2\x23\x45\x93\xef\xc3\x09\xe0\x00\xc7\x46",
	} {
		b = apply(b, text(vhdxMeta+32+32*i, id), le32(vhdxMeta+48+32*i, uint32(64*kib+8*i)))
	}
	for _, at := range []int{vhdxHeader1, vhdxHeader2} {
		b = apply(b, text(at, "head"), le64(at+8, uint64(at)), le32(at+64, 1<<16), le32(at+68, mib), le64(at+72, vhdxLog))
	}
	return apply(apply(b, edits...), crc(vhdxHeader1, 4*kib), crc(vhdxHeader2, 4*kib), crc(vhdxRegions, 64*kib))
}

// crc sets the checksum of a structure of a VHDX, unless the structure was cut off.
func crc(at, length int) edit {
	return func(b []byte) []byte {
		if len(b) < at+length {
			return b
		}
		clear(b[at+4 : at+8])
		return le32(at+4, crc32.Checksum(b[at:at+length], crc32.MakeTable(crc32.Castagnoli)))(b)
	}
}

// mbr is a disk with one partition.
func mbr(edits ...edit) []byte {
	b := apply(make([]byte, 64*kib), text(510, "\x55\xaa"), text(446, "\x80"), text(450, "\x83"), le32(458, 64))
	return apply(b, edits...)
}

func iso(edits ...edit) []byte {
	return apply(make([]byte, 64*kib), append([]edit{text(32*kib, "\x01CD001\x01")}, edits...)...)
}
