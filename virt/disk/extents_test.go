package disk

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// A source names all of itself as data. Its long runs of zeros become holes, and its short ones do not.
func TestWriteSparse_LeavesZerosUnallocated(t *testing.T) {
	data := make([]byte, 3*mib+100)
	for _, at := range []int{0, 3 * 4096, mib + 512<<10 + 7, len(data) - 1} {
		data[at] = 1
	}
	path, size := filepath.Join(t.TempDir(), "copy"), int64(len(data))
	if err := WriteSparse(t.Context(), path, size, bytes.NewReader(data), []Extent{{Offset: 0, Length: size}}, nil); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := []Extent{{Offset: 0, Length: 4 * 4096}, {Offset: mib + 512<<10, Length: 4096}, {Offset: 3 * mib, Length: 100}}
	if got, err := Extents(f); err != nil || !slices.Equal(got, want) {
		t.Errorf("the copy has data in %v, want %v: %v", got, want, err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the copy differs: %v", err)
	}
}
