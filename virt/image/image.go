package image

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// Format is the declared or detected format of an image, as Glance names it.
type Format string

// The formats that can be declared for an image.
const (
	Raw   Format = "raw"
	QCOW2 Format = "qcow2"
	VMDK  Format = "vmdk"
	VDI   Format = "vdi"
	VHD   Format = "vhd"
	VHDX  Format = "vhdx"
	ISO   Format = "iso"
	AMI   Format = "ami" // a file system or disk
	AKI   Format = "aki" // a kernel
	ARI   Format = "ari" // an initial ramdisk
)

// The formats that can be detected but not declared.
const (
	GPT       Format = "gpt"     // a disk with a GUID partition table
	MBR       Format = "mbr"     // a disk with a DOS partition table
	Kernel    Format = "kernel"  // something that a boot loader would start
	Ramdisk   Format = "ramdisk" // a cpio archive or something compressed
	LUKS      Format = "luks"
	QCOW      Format = "qcow" // version 1
	QED       Format = "qed"
	COWD      Format = "cowd" // VMware's older sparse disk
	Bochs     Format = "bochs"
	Parallels Format = "parallels"
	CLoop     Format = "cloop"
	DMG       Format = "dmg"
)

// Info is what Inspect found.
type Info struct {
	// Formats lists every format that the data matches, except Raw, which matches anything. It is
	// empty for plain data.
	Formats []Format

	// Kind is set if the file is an archive or a document instead of a disk. A compressed kernel or
	// ramdisk does not count as an archive.
	Kind Kind

	Size        int64 // bytes of the image itself
	VirtualSize int64 // bytes that a guest would see
	Encrypted   bool
	Snapshots   int // internal snapshots; they do no harm

	// Problems are reasons never to open the image, as parts of a sentence ("it names a backing file").
	Problems []string

	BeyondEnd []string // those of the Problems that a longer file might not have
}

// Inspect examines an image of size bytes. An error means that the data could not be read, not that
// it is invalid.
func Inspect(r io.ReaderAt, size int64) (Info, error) { return inspect(r, size, false) }

// InspectFully is Inspect for a disk that a guest has written to. Any table of such a qcow2 image can
// refer to the end of the file, so it reads them all to find out whether the file is truncated.
func InspectFully(r io.ReaderAt, size int64) (Info, error) { return inspect(r, size, true) }

func inspect(r io.ReaderAt, size int64, fully bool) (Info, error) {
	if size < 0 {
		return Info{}, fmt.Errorf("inspect image: invalid size of %d bytes", size)
	}
	in := &inspection{r: r, fully: fully, info: Info{Size: size, VirtualSize: size}}
	for _, look := range []func(*inspection){
		lookMagic, lookQCOW2, lookVMDK, lookVDI, lookVHD, lookVHDX, lookISO, lookPartitions, lookKernel, lookRamdisk,
		lookKind,
	} {
		look(in)
	}
	if size == 0 {
		in.problem("it is empty")
	} else if in.info.VirtualSize == 0 && len(in.info.Problems) == 0 {
		in.problem("the disk in it has no sectors")
	}
	if in.err != nil {
		return Info{}, fmt.Errorf("inspect image: %w", in.err)
	}
	return in.info, nil
}

// maxRead bounds what is read at once, in bytes.
const maxRead = 1 << 20

// inspection is one call of Inspect. After the first read error every read gives nothing.
type inspection struct {
	r    io.ReaderAt
	info Info
	err  error

	fully bool // see InspectFully
}

// found records that the bytes look like a format.
func (in *inspection) found(f Format) { in.info.Formats = append(in.info.Formats, f) }

func (in *inspection) problem(format string, args ...any) {
	in.info.Problems = append(in.info.Problems, fmt.Sprintf(format, args...))
}

func (in *inspection) beyondEnd(format string, args ...any) {
	in.problem(format, args...)
	in.info.BeyondEnd = append(in.info.BeyondEnd, fmt.Sprintf(format, args...))
}

// virtual records the size that a guest would see, which comes from the image and may be anything.
func (in *inspection) virtual(bytes uint64) {
	if bytes > 1<<63-1 {
		in.problem("its virtual size of %d bytes is out of range", bytes)
		bytes = 1<<63 - 1
	}
	in.info.VirtualSize = int64(bytes)
}

// read gives n bytes at off, or nil if the image does not have them.
func (in *inspection) read(off uint64, n int) []byte {
	if in.err != nil || n < 0 || n > maxRead || !in.within(off, uint64(n)) {
		return nil
	}
	b := make([]byte, n)
	if _, err := in.r.ReadAt(b, int64(off)); err != nil && !errors.Is(err, io.EOF) {
		in.err = err
		return nil
	} else if err != nil {
		return in.short(b, off)
	}
	return b
}

// short tells a reader that reports the end together with its last bytes from one that is shorter than its
// size says, which is an error of the caller's.
func (in *inspection) short(b []byte, off uint64) []byte {
	n, err := io.ReadFull(io.NewSectionReader(in.r, int64(off), int64(len(b))), b)
	if n < len(b) {
		in.err = fmt.Errorf("it is shorter than its stated %d bytes: %w", in.info.Size, err)
		return nil
	}
	return b
}

// within tells whether the image has n bytes at off.
func (in *inspection) within(off, n uint64) bool {
	size := uint64(in.info.Size)
	return off <= size && n <= size-off
}

// has tells whether magic stands at off.
func (in *inspection) has(off uint64, magic string) bool {
	return bytes.Equal(in.read(off, len(magic)), []byte(magic))
}

// lookMagic finds formats that need no more than their mark to be refused.
func lookMagic(in *inspection) {
	for _, m := range []struct {
		off    uint64
		magic  string
		format Format
	}{
		{0, "LUKS\xba\xbe", LUKS},
		{0, "SKUL\xba\xbe", LUKS}, // second header
		{0, "QFI\xfb\x00\x00\x00\x01", QCOW},
		{0, "QED\x00", QED},
		{0, "COWD", COWD},
		{0, "Bochs Virtual HD Image", Bochs},
		{0, "WithoutFreeSpace", Parallels},
		{0, "WithouFreSpacExt", Parallels},
		{0, "#!/bin/sh\n#V2.0 Format\nmodprobe cloop", CLoop},
		{uint64(max(in.info.Size, 512)) - 512, "koly", DMG},
	} {
		if in.has(m.off, m.magic) {
			in.found(m.format)
		}
	}
}

// isZero tells whether all bytes are zero.
func isZero(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }
