package repository

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// Whatever has become of the parent, the new backup equals its source. Only the reading differs.
func TestWriteDisk_ReadsWhatTheParentCannotSupply(t *testing.T) {
	old, start := content(10, 1, 0, 2), newMemStore()
	r := newRepo(t, start)
	parent := backup(t, r, "parent", source(old))
	index := chunkName(r.project("p").dir, parent.Disks[0].index[0].Chunk)
	all, none := int64(len(old)), []Range{}
	for name, c := range map[string]struct {
		data    []byte
		ranges  []Range
		changed []Range
		prepare func(*memStore)
		read    int64
	}{
		"nothing changed":  {data: old, changed: none},
		"changes unknown":  {data: old, read: all},
		"across two":       {data: old, changed: []Range{{ChunkSize - 1, 2}}, read: 2 * ChunkSize},
		"overwritten":      {data: content(10, 0, 0, 2), changed: []Range{{0, ChunkSize}}, read: ChunkSize},
		"discarded":        {data: content(10, 0, 0, 2), ranges: []Range{{2 * ChunkSize, ChunkSize + 10}}, changed: []Range{{0, ChunkSize}}},
		"grown":            {data: append(bytes.Clone(old), content(0, 4)...), changed: none, read: ChunkSize + 10},
		"shrunk":           {data: old[:2*ChunkSize+100], changed: none, read: 100},
		"parent deleted":   {data: old, changed: none, prepare: func(s *memStore) { delete(s.objects, parent.object) }, read: all},
		"manifest altered": {data: old, changed: none, prepare: func(s *memStore) { s.flipBit(parent.object) }, read: all},
		"index altered":    {data: old, changed: none, prepare: func(s *memStore) { s.flipBit(index) }, read: all},
		"chunk lost": {data: old, changed: none, read: ChunkSize,
			prepare: func(s *memStore) { delete(s.objects, nameOf(r, content(0, 2))) }},
	} {
		t.Run(name, func(t *testing.T) {
			s := start.clone()
			if c.prepare != nil {
				c.prepare(s)
			}
			var last Progress
			src := source(c.data)
			src.Data, src.Parent, src.Changed, src.Progress = c.ranges, "parent", c.changed, func(p Progress) { last = p }
			m := backup(t, s.as(r, nil), "child", src)
			if m.ReadBytes != c.read || last.Read != c.read || last.Uploaded != m.UploadedBytes || last.Done != last.Total {
				t.Errorf("read %d bytes, want %d; the last progress is %+v", m.ReadBytes, c.read, last)
			}
			wantRestore(t, s.as(r, nil), "child", c.data)
		})
	}
}

func TestWriteDisk_ProjectsShareNothingAndNothingIsPlaintext(t *testing.T) {
	s := newMemStore()
	r, data := newRepo(t, s), content(5000)
	for _, project := range []string{"project-one", "project-two"} {
		w, err := r.Begin(t.Context(), Info{ID: project[8:], Project: project, Name: "payroll"})
		check(t, err)
		src := source(data)
		src.Parent, src.Changed = "one", []Range{}
		if p, err := w.WriteDisk(t.Context(), src); err != nil || p.Uploaded < 5000 {
			t.Errorf("%s uploaded %+v, %v", project, p, err)
		}
		_, err = w.Commit(t.Context())
		check(t, err)
		wantRestore(t, r, project[8:], data)
	}
	for name, o := range s.objects {
		for _, secret := range []string{string(data[:16]), "payroll", "project-", string(r.key[:]), r.key.Text()} {
			if strings.Contains(name+string(o.data), secret) {
				t.Errorf("%s reveals %q", name, secret)
			}
		}
	}
}

type readerFunc func(p []byte, offset int64) (int, error)

func (f readerFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }

func TestWriteDisk_FailedDiskCannotBeCommitted(t *testing.T) {
	s := newMemStore()
	r := newRepo(t, s)
	for name, src := range map[string]Source{
		"short":         {Name: "a", Size: 10, Reader: bytes.NewReader(make([]byte, 9))},
		"read error":    {Name: "a", Size: 10, Reader: readerFunc(func(p []byte, _ int64) (int, error) { return len(p), errors.New("I/O") })},
		"range outside": {Name: "a", Size: 10, Data: []Range{{5, 6}}},
		"too large":     {Name: "a", Size: MaxDiskSize + 1},
		"no name":       {},
	} {
		w, err := r.Begin(t.Context(), Info{ID: "x"})
		check(t, err)
		_, err = w.WriteDisk(t.Context(), src)
		_, commitErr := w.Commit(t.Context())
		w.Close()
		if err == nil || commitErr == nil || len(s.names("")) != 1 {
			t.Errorf("%s: %v, %v, and the objects %q", name, err, commitErr, s.names(""))
		}
	}
}

// numbered is a disk on which each chunk that is read starts with its offset plus one.
var numbered = readerFunc(func(p []byte, offset int64) (int, error) {
	clear(p)
	binary.BigEndian.PutUint64(p, uint64(offset)+1)
	return len(p), nil
})

func TestWriteDisk_SparseTebibyteCostsOnlyItsData(t *testing.T) {
	r := newRepo(t, newMemStore())
	src := Source{Name: "vda", Size: 1 << 40, Reader: numbered,
		Data: []Range{{1<<40 - ChunkSize, ChunkSize}, {(segmentChunks - 1) * ChunkSize, 2 * ChunkSize}}}
	m := backup(t, r, "sparse", src)
	d, err := r.OpenDisk(t.Context(), m, "vda")
	check(t, err)
	defer d.Close()
	ranges, err := d.Ranges(t.Context())
	if err != nil || len(ranges) != 2 || ranges[0] != src.Data[1] || ranges[1] != src.Data[0] || m.ReadBytes != 3*ChunkSize {
		t.Fatalf("read %d bytes, and the ranges are %v, %v", m.ReadBytes, ranges, err)
	}
	for offset, want := range map[int64]uint64{0: 0, 1 << 32: 1<<32 + 1, 1 << 39: 0, 1<<40 - ChunkSize: 1<<40 - ChunkSize + 1} {
		var got uint64
		if err := binary.Read(io.NewSectionReader(d, offset, 8), binary.BigEndian, &got); err != nil || got != want {
			t.Errorf("offset %d holds %d (%v), want %d", offset, got, err, want)
		}
	}
}

// An increment of a large disk learns from a list that the parent's chunks exist, and still notices
// one that is lost.
func TestWriteDisk_LargeIncrementListsInsteadOfLookingUp(t *testing.T) {
	testenv.Slow(t)
	testenv.NotWithRace(t)
	s := newMemStore()
	r := newRepo(t, s)
	src := Source{Name: "vda", Size: 2 * preloadMin * ChunkSize, Reader: numbered}
	backup(t, r, "parent", src)
	lost := make([]byte, ChunkSize)
	numbered(lost, 7*ChunkSize)
	delete(s.objects, nameOf(r, lost))

	var requests atomic.Int64
	src.Parent, src.Changed = "parent", []Range{}
	m := backup(t, s.as(r, func(string, string) error { requests.Add(1); return nil }), "child", src)
	if m.ReadBytes != ChunkSize || requests.Load() > 40 {
		t.Errorf("the increment read %d bytes and made %d requests", m.ReadBytes, requests.Load())
	}
	if report, err := r.Verify(t.Context(), VerifyOptions{}); err != nil || len(report.Intact) != 2 {
		t.Errorf("the verification gives %+v, %v", report, err)
	}
}
