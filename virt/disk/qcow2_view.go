package disk

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"

	"github.com/kilonova/kilonova/virt"
)

const (
	qcow2Copied        = 1 << 63          // in an L1 or L2 entry: the cluster's refcount is 1
	qcow2EntriesPerL2  = qcow2Cluster / 8 // also the entries in one cluster of the L1 or refcount table
	qcow2RefsPerBlock  = qcow2Cluster / 2
	qcow2RefTableStart = 1 // cluster
)

// QCOW2View presents the content of a raw disk as a qcow2 image without a backing file, so that one
// sequential copy creates the image. Its tables are computed when they are read, and its memory use
// follows only the number of extents. It is safe for concurrent use if the raw disk is.
//
// The clusters of the image are: header, refcount table, refcount blocks, L1 table, L2 tables, data.
type QCOW2View struct {
	raw     io.ReaderAt
	rawSize int64
	runs    []clusterRun
	l2      []int64 // the L1 index of each L2 table, ascending

	// The first cluster of each part of the image, and the number of all clusters.
	refBlocks, l1, l2Tables, data, end int64
}

// clusterRun is a sequence of guest clusters that have data.
type clusterRun struct {
	guest, count int64
	before       int64 // clusters in all earlier runs
}

// NewQCOW2View returns the image of a raw disk of size bytes whose data lies in the extents.
func NewQCOW2View(raw io.ReaderAt, size int64, extents []Extent) (*QCOW2View, error) {
	return newQCOW2View(raw, size, convertExtents[virt.Extent](extents))
}

func newQCOW2View(raw io.ReaderAt, size int64, extents []virt.Extent) (*QCOW2View, error) {
	if err := checkExtents(size, extents); err != nil {
		return nil, err
	}
	v := &QCOW2View{raw: raw, rawSize: size}
	var allocated int64
	for _, e := range extents {
		first, end := e.Offset/qcow2Cluster, divideUp(e.Offset+e.Length, qcow2Cluster)
		if n := len(v.runs); n == 0 || v.runs[n-1].guest+v.runs[n-1].count < first {
			v.runs = append(v.runs, clusterRun{guest: first, before: allocated})
		}
		last := &v.runs[len(v.runs)-1]
		last.count = end - last.guest
		allocated = last.before + last.count
		for table := first / qcow2EntriesPerL2; table*qcow2EntriesPerL2 < end; table++ {
			if n := len(v.l2); n == 0 || v.l2[n-1] < table {
				v.l2 = append(v.l2, table)
			}
		}
	}
	// The refcount structures also count themselves, so their size is found by iteration.
	for before := int64(-1); v.end != before; {
		before = v.end
		blocks := divideUp(before+1, qcow2RefsPerBlock)
		v.refBlocks = qcow2RefTableStart + divideUp(blocks, qcow2EntriesPerL2)
		v.l1 = v.refBlocks + blocks
		v.l2Tables = v.l1 + divideUp(divideUp(size, qcow2PerL1), qcow2EntriesPerL2)
		v.data = v.l2Tables + int64(len(v.l2))
		v.end = v.data + allocated
	}
	return v, nil
}

func divideUp(n, by int64) int64 { return (n + by - 1) / by }

// Size returns the length of the image in bytes.
func (v *QCOW2View) Size() int64 { return v.end * qcow2Cluster }

// ReadAt implements io.ReaderAt.
func (v *QCOW2View) ReadAt(p []byte, off int64) (n int, err error) {
	if off < 0 {
		return 0, errors.New("read at a negative offset")
	}
	for n < len(p) && err == nil {
		var got int
		switch at := off + int64(n); {
		case at >= v.Size():
			err = io.EOF
		case at < v.data*qcow2Cluster:
			got = copy(p[n:], v.metadata(at / qcow2Cluster)[at%qcow2Cluster:])
		default:
			got, err = v.readData(p[n:], at-v.data*qcow2Cluster)
		}
		n += got
	}
	return n, err
}

// readData reads from an offset in the data clusters, at most up to the end of one run.
func (v *QCOW2View) readData(p []byte, off int64) (int, error) {
	run := v.runs[sort.Search(len(v.runs), func(i int) bool { return v.runs[i].before*qcow2Cluster > off })-1]
	off -= run.before * qcow2Cluster
	p = p[:min(int64(len(p)), run.count*qcow2Cluster-off)]
	off += run.guest * qcow2Cluster
	inside := p[:min(int64(len(p)), max(0, v.rawSize-off))] // The last cluster may exceed the disk.
	clear(p[len(inside):])
	if len(inside) == 0 {
		return len(p), nil
	}
	if n, err := v.raw.ReadAt(inside, off); n < len(inside) {
		if err == nil || errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return 0, err
	}
	return len(p), nil
}

// metadata computes one cluster that comes before the data.
func (v *QCOW2View) metadata(cluster int64) []byte {
	b := make([]byte, qcow2Cluster)
	entry := func(i, target int64, flags uint64) {
		binary.BigEndian.PutUint64(b[8*i:], uint64(target*qcow2Cluster)|flags)
	}
	switch {
	case cluster < qcow2RefTableStart:
		v.writeHeader(b)
	case cluster < v.refBlocks:
		first := v.refBlocks + (cluster-qcow2RefTableStart)*qcow2EntriesPerL2
		for i := range min(qcow2EntriesPerL2, v.l1-first) {
			entry(i, first+i, 0)
		}
	case cluster < v.l1:
		for i := range min(qcow2RefsPerBlock, v.end-(cluster-v.refBlocks)*qcow2RefsPerBlock) {
			binary.BigEndian.PutUint16(b[2*i:], 1)
		}
	case cluster < v.l2Tables:
		for i, table := range v.l2 {
			if table/qcow2EntriesPerL2 == cluster-v.l1 {
				entry(table%qcow2EntriesPerL2, v.l2Tables+int64(i), qcow2Copied)
			}
		}
	default:
		first := v.l2[cluster-v.l2Tables] * qcow2EntriesPerL2
		from := sort.Search(len(v.runs), func(i int) bool { return v.runs[i].guest+v.runs[i].count > first })
		for _, run := range v.runs[from:] {
			if run.guest >= first+qcow2EntriesPerL2 {
				break
			}
			for c := max(run.guest, first); c < min(run.guest+run.count, first+qcow2EntriesPerL2); c++ {
				entry(c-first, v.data+run.before+c-run.guest, qcow2Copied)
			}
		}
	}
	return b
}

func (v *QCOW2View) writeHeader(b []byte) {
	u32, u64 := binary.BigEndian.PutUint32, binary.BigEndian.PutUint64
	copy(b, qcow2Magic)
	u32(b[4:], 3)
	u32(b[20:], qcow2ClusterBits)
	u64(b[24:], uint64(divideUp(v.rawSize, sector)*sector))
	u32(b[36:], uint32(divideUp(v.rawSize, qcow2PerL1)))
	u64(b[40:], uint64(v.l1*qcow2Cluster))
	u64(b[48:], qcow2RefTableStart*qcow2Cluster)
	u32(b[56:], uint32(v.refBlocks-qcow2RefTableStart))
	u32(b[96:], qcow2RefOrder)
	u32(b[100:], qcow2HeadV3)
}

// PushTo implements Pusher if the raw disk does.
func (v *QCOW2View) PushTo(ctx context.Context, w io.WriterAt) error {
	raw, ok := v.raw.(Pusher)
	if !ok {
		return errors.ErrUnsupported
	}
	err := raw.PushTo(ctx, writerFunc(func(p []byte, off int64) error {
		at, ok := v.place(virt.Extent{Offset: off, Length: int64(len(p))})
		if !ok {
			return fmt.Errorf("%d bytes at offset %d are outside the disk's extents", len(p), off)
		}
		_, err := w.WriteAt(p, at)
		return err
	}))
	for cluster := int64(0); cluster < v.data && err == nil; cluster++ {
		_, err = w.WriteAt(v.metadata(cluster), cluster*qcow2Cluster)
	}
	return err
}

// place returns the offset in the image of a range of the raw disk, if the image has all of it.
func (v *QCOW2View) place(e virt.Extent) (int64, bool) {
	i := sort.Search(len(v.runs), func(i int) bool { return v.runs[i].guest*qcow2Cluster > e.Offset }) - 1
	if i < 0 || e.Offset+e.Length > (v.runs[i].guest+v.runs[i].count)*qcow2Cluster {
		return 0, false
	}
	return e.Offset + (v.data+v.runs[i].before-v.runs[i].guest)*qcow2Cluster, true
}

// AsQCOW2 returns a raw disk as a qcow2 image. A copy of it reads and allocates only the tables and
// the disk's extents, not the rest of their clusters.
func AsQCOW2(raw virt.ExportedDisk) (virt.ExportedDisk, error) {
	v, err := newQCOW2View(raw.File, raw.Bytes, raw.Extents)
	if err != nil {
		return raw, err
	}
	extents := []virt.Extent{{Length: v.data * qcow2Cluster}}
	for _, e := range raw.Extents {
		e.Offset, _ = v.place(e)
		extents = append(extents, e)
	}
	raw.Format, raw.File, raw.Bytes, raw.Extents = string(QCOW2), v, v.Size(), extents
	return raw, nil
}
