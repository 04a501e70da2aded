package disk

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestExtentList_StaysWithinItsLimitAndCoversEverything(t *testing.T) {
	var l ExtentList[Extent]
	offsets := make([]int64, maxExtents+1000)
	for i := 1; i < len(offsets); i++ {
		offsets[i] = offsets[i-1] + 1024 + int64(i%7)*2048
	}
	for _, at := range offsets {
		l.Add(at, 512)
	}
	if len(l.Extents) > maxExtents || len(l.Extents) < maxExtents/8 {
		t.Fatalf("the list has %d extents", len(l.Extents))
	}
	rest := l.Extents
	for _, at := range offsets {
		if rest[0].Offset+rest[0].Length <= at {
			rest = rest[1:]
		}
		if at < rest[0].Offset || at+512 > rest[0].Offset+rest[0].Length {
			t.Fatalf("offset %d is not covered", at)
		}
	}
}

// A source names all of itself as data. Its long runs of zeros become holes, and its short ones do not.
func TestWriteSparse_LeavesZerosUnallocated(t *testing.T) {
	data := make([]byte, 3*mib+100)
	for _, at := range []int{0, 3 * 4096, mib + 512<<10 + 7, len(data) - 1} {
		data[at] = 1
	}
	path, size := filepath.Join(t.TempDir(), "copy"), int64(len(data))
	if err := WriteSparse(t.Context(), path, size, bytes.NewReader(data), []Extent{{0, size}}, nil); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := []Extent{{0, 4 * 4096}, {mib + 512<<10, 4096}, {3 * mib, 100}}
	if got, err := Extents(f); err != nil || !slices.Equal(got, want) {
		t.Errorf("the copy has data in %v, want %v: %v", got, want, err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the copy differs: %v", err)
	}
}
