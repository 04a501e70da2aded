package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
)

// The qcow2 format, as in QEMU's docs/interop/qcow2.txt, as far as empty images and the sizes of others need it.
// Its numbers are big-endian. Writing an empty image here takes a tenth of what starting qemu-img does, and that
// lies on every guest's way to its first start.
const (
	qcow2Magic       = "QFI\xfb"
	qcow2HeadV2      = 72 // bytes
	qcow2HeadV3      = 104
	qcow2ClusterBits = 16
	qcow2Cluster     = 1 << qcow2ClusterBits
	qcow2PerL1       = qcow2Cluster / 8 * qcow2Cluster // bytes of the guest's under one entry of the L1 table
	qcow2RefOrder    = 4                               // refcounts of 16 bits
	qcow2ExtBacking  = 0xe2792aca
	qcow2MaxBacking  = 1023 // bytes of the backing file's name

	qcow2Dirty       = 1 << 0 // the incompatible features
	qcow2Corrupt     = 1 << 1
	qcow2Compression = 1 << 3
	qcow2ExtendedL2  = 1 << 4
)

// qcow2Header is what is read of an image without qemu-img.
type qcow2Header struct {
	version  uint32
	backing  uint64 // where the name of the file is that it lies on; 0: on none
	size     uint64
	features uint64 // the incompatible ones
	crypt    uint32
}

// qcow2Layout says how a new image divides the disk.
type qcow2Layout struct {
	clusterBits uint32
	perL1       int64  // the guest's bytes under one entry of the L1 table
	features    uint64 // the incompatible ones
}

var (
	plainClusters   = qcow2Layout{clusterBits: qcow2ClusterBits, perL1: qcow2PerL1}
	withSubclusters = qcow2Layout{clusterBits: subclusterBits, perL1: subclusterPerL1, features: qcow2ExtendedL2}
)

// image renders an image that holds nothing: all that it is before its first write. Its clusters are: header,
// refcount table, refcount block, L1 table. base may be "".
func (l qcow2Layout) image(sizeBytes int64, base string, baseFormat Format) ([]byte, error) {
	if len(base) > qcow2MaxBacking {
		return nil, fmt.Errorf("the base image's path is longer than %d bytes", qcow2MaxBacking)
	}
	cluster := int64(1) << l.clusterBits
	entries := (sizeBytes + l.perL1 - 1) / l.perL1
	tableClusters := (entries*8 + cluster - 1) / cluster
	const table = 3 // cluster
	b := make([]byte, (table+tableClusters)*cluster)

	u32, u64 := binary.BigEndian.PutUint32, binary.BigEndian.PutUint64
	copy(b, qcow2Magic)
	u32(b[4:], 3)
	u32(b[20:], l.clusterBits)
	u64(b[24:], uint64(sizeBytes))
	u32(b[36:], uint32(entries))
	u64(b[40:], uint64(table*cluster))
	u64(b[48:], uint64(1*cluster))
	u32(b[56:], 1) // cluster of refcount table
	u64(b[72:], l.features)
	u32(b[96:], qcow2RefOrder)
	u32(b[100:], qcow2HeadV3)
	if base != "" {
		at := qcow2HeadV3
		u32(b[at:], qcow2ExtBacking)
		u32(b[at+4:], uint32(len(baseFormat)))
		copy(b[at+8:], baseFormat)
		at += 8 + (len(baseFormat)+7)/8*8
		at += 8 // the extension that ends the list is all zeros
		u64(b[8:], uint64(at))
		u32(b[16:], uint32(len(base)))
		copy(b[at:], base)
	}
	u64(b[1*cluster:], uint64(2*cluster))
	for i := range table + tableClusters {
		binary.BigEndian.PutUint16(b[2*cluster+2*i:], 1)
	}
	return b, nil
}

// readQCOW2 reads the header of an image that is to be a base.
func readQCOW2(r io.ReaderAt) (qcow2Header, error) {
	b := make([]byte, qcow2HeadV3)
	n, err := r.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return qcow2Header{}, err
	}
	if n < qcow2HeadV2 || !bytes.HasPrefix(b, []byte(qcow2Magic)) {
		return qcow2Header{}, errors.New("it is not a qcow2 image")
	}
	h := qcow2Header{version: binary.BigEndian.Uint32(b[4:]), size: binary.BigEndian.Uint64(b[24:]),
		backing: binary.BigEndian.Uint64(b[8:]), crypt: binary.BigEndian.Uint32(b[32:])}
	bits := binary.BigEndian.Uint32(b[20:])
	switch {
	case h.version != 2 && h.version != 3, h.version == 3 && n < qcow2HeadV3:
		return h, fmt.Errorf("it is qcow version %d, or truncated", h.version)
	case bits < 9 || bits > 21:
		return h, fmt.Errorf("its clusters of 2^%d bytes are out of range", bits)
	case h.size > math.MaxInt64:
		return h, fmt.Errorf("its size of %d bytes is out of range", h.size)
	}
	if h.version == 3 {
		h.features = binary.BigEndian.Uint64(b[72:])
	}
	return h, nil
}

// baseSize gives the size that a guest sees of a base image, and refuses one that no guest should read from.
func baseSize(path string, format Format) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if !info.Mode().IsRegular() {
		return 0, errors.New("the base image is not a regular file")
	}
	if format == Raw {
		// QEMU reads a last, partial sector as if zeros followed.
		return (info.Size() + sector - 1) / sector * sector, nil
	}
	h, err := soundQCOW2(f)
	if err != nil {
		return 0, fmt.Errorf("base image %s: %w", path, err)
	}
	return int64(h.size), nil
}

// soundQCOW2 is readQCOW2, and refuses what no guest should read from.
func soundQCOW2(r io.ReaderAt) (qcow2Header, error) {
	h, err := readQCOW2(r)
	switch known := uint64(qcow2Dirty | qcow2Compression | qcow2ExtendedL2); {
	case err != nil:
		return h, err
	case h.crypt != 0:
		return h, errors.New("it is encrypted")
	case h.features&qcow2Corrupt != 0:
		return h, errors.New("it is marked as corrupt")
	case h.features&^known != 0:
		return h, fmt.Errorf("it has features %#x, which are not supported", h.features&^known)
	}
	return h, nil
}

// Inspect returns the virtual size of a qcow2 file, and whether it has a backing file. Before any
// other program opens the file, it refuses one that is encrypted, is marked corrupt, or has an
// unsupported feature such as an external data file.
func Inspect(path string) (bytes int64, overlay bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, false, err
	}
	defer f.Close()
	h, err := soundQCOW2(f)
	if err != nil {
		return 0, false, fmt.Errorf("inspect disk %s: %w", path, err)
	}
	return int64(h.size), h.backing != 0, nil
}

// liesOn tells whether a qcow2 file names its base image just as a new overlay would, so that qemu-img has nothing to change.
func liesOn(path, base string, baseFormat Format) bool {
	fresh, err := plainClusters.image(sector, base, baseFormat)
	if err != nil {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head := make([]byte, binary.BigEndian.Uint64(fresh[8:])+uint64(len(base)))
	if _, err := f.ReadAt(head, 0); err != nil {
		return false
	}
	const place, length = 20, qcow2HeadV3 - 4 // the name's place and length end at the one; the header's length, and what follows it, begin at the other
	return bytes.Equal(head[:place], fresh[:place]) && bytes.Equal(head[length:], fresh[length:len(head)])
}
