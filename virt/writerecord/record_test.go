package writerecord

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

const diskBytes = 20<<30 + 512

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectRanges(t *testing.T, r *Record, offsetsAndLengths ...int64) {
	t.Helper()
	var got []int64
	for _, e := range r.Ranges(true) {
		got = append(got, e.Offset, e.Length)
	}
	if !slices.Equal(got, offsetsAndLengths) {
		t.Errorf("the record marks %v, want %v", got, offsetsAndLengths)
	}
}

func newRecord(t *testing.T) (r *Record, reload func() *Record) {
	path := filepath.Join(t.TempDir(), "record")
	r, err := create(path, "label", diskBytes)
	must(t, err)
	t.Cleanup(r.close)
	return r, func() *Record {
		again, err := load(path)
		must(t, err)
		again.close()
		return again
	}
}

func TestRecord_KeepsAMarkUntilTheCheckpointAfterIt(t *testing.T) {
	r, reload := newRecord(t)
	must(t, r.Mark(regionBytes-1, 2))
	r.Age()
	must(t, r.Mark(diskBytes-512, 512))
	expectRanges(t, r, regionBytes-blockBytes, 2*blockBytes, 20<<30, 512)
	expectRanges(t, reload(), 0, 2*regionBytes, 20<<30, 512)
	r.ClearOlder()
	expectRanges(t, r, 20<<30, 512)

	r.Age()
	r.ClearOlder()
	must(t, r.Mark(0, 1)) // Its bit was cleared just now.
	expectRanges(t, reload(), 0, regionBytes, 20<<30, 512)
	if r.MarkOlder([]virt.Extent{{Offset: diskBytes, Length: 1}}) == nil {
		t.Error("a range beyond the disk was marked")
	}
}

func TestRecord_IsNotTrustedInDoubt(t *testing.T) {
	r, reload := newRecord(t)
	if reload().Check("label", time.Time{}) == nil {
		t.Error("an incomplete record is trusted")
	}
	written := time.Now()
	must(t, r.Complete())
	must(t, reload().Check("label", written))
	if reload().Check("other", written) == nil || reload().Check("label", time.Now().Add(2*CoverSpan)) == nil {
		t.Error("an outdated record is trusted")
	}
	for at := range r.content {
		flipped := bytes.Clone(r.content)
		flipped[at] ^= 4
		for _, torn := range [][]byte{flipped, r.content[:at]} {
			if _, err := verify(torn); err == nil {
				t.Fatalf("damage at byte %d is not noticed", at)
			}
		}
	}
	if _, err := verify(slices.Concat(r.content[:2*sectorBytes], r.content[sectorBytes:2*sectorBytes])); err == nil {
		t.Error("a misplaced sector is not noticed")
	}
}

// A daemon, its relay and the next daemon each mark a write. One that cannot be marked removes the record.
func TestStore_IsHandedOverThroughARelay(t *testing.T) {
	dir, sockets, name := t.TempDir(), t.TempDir(), NameOf("i", virt.DiskRoot)
	t.Chdir(sockets) // The whole path is too long for a socket.
	store := func() *Store { return NewStore(dir, func() string { return sockets }, slog.New(slog.DiscardHandler)) }
	write := func(offset int64) {
		c, err := nbd.Dial(t.Context(), string(name), "", "")
		must(t, err)
		defer c.Close()
		_, err = c.WriteAt(make([]byte, blockBytes), offset)
		must(t, err)
	}
	first, next := store(), store()
	defer next.Close()
	must(t, first.Open(t.Context()))
	_, err := first.Create(name, "label", diskBytes)
	must(t, err)
	write(0)
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- store().Relay(t.Context(), func() { close(ready) }) }()
	<-ready
	first.Close()
	write(1 << 30)
	must(t, next.Open(t.Context()))
	must(t, <-ended)
	write(2 << 30)
	r, err := next.Get(name)
	must(t, err)
	expectRanges(t, r, 0, regionBytes, 1<<30, regionBytes, 2<<30, blockBytes)

	r.close()
	write(3 << 30)
	if _, err := os.Stat(next.path(name)); !os.IsNotExist(err) {
		t.Errorf("the record has missed a write and is still there: %v", err)
	}
}

// A mirror of two disks starts from its outdated half. The record is newer than the file that it finds.
func TestRecord_RefusesADiskThatHasGoneBackInTime(t *testing.T) {
	r, reload := newRecord(t)
	written := time.Now()
	r.SetWritten(written)
	must(t, r.Complete())
	must(t, reload().Check("label", written))
	if err := reload().Check("label", written.AddDate(0, -1, 0)); !errors.Is(err, virt.ErrDamaged) {
		t.Errorf("the check of an older file gives %v", err)
	}
}
