package poolusage

import (
	"bytes"
	"crypto/rand"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

// A disk is sparse, has a second name among the set-aside copies, and shares half of its blocks with
// a snapshot. Each block counts once, for the disk.
func TestMeasure_CountsEachBlockOnce(t *testing.T) {
	const size = 64 << 10
	dir := t.TempDir()
	data := bytes.Repeat([]byte(rand.Text()), size)[:size]
	for _, err := range []error{
		os.WriteFile(filepath.Join(dir, Disk), data, 0o600), os.Truncate(filepath.Join(dir, Disk), 1<<30),
		os.Link(filepath.Join(dir, Disk), filepath.Join(dir, SetAside)), os.WriteFile(filepath.Join(dir, Snapshot), data, 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	items, err := Scan{
		Dir: dir, OwnerOf: func(path []string) Owner { return Owner{Kind: path[0]} },
		Shared: func(string) []Range { return []Range{{1 << 20, size / 2}} },
	}.Measure()
	r := Summarize(items)
	if want := map[string]int64{Disk: size, Snapshot: size / 2}; err != nil || !maps.Equal(r.ByKind, want) || r.Largest[0].Kind != Disk {
		t.Errorf("got %+v and %v, want %v", r, err, want)
	}
	if _, err := (Scan{Dir: filepath.Join(dir, "missing")}).Measure(); err == nil {
		t.Error("a missing directory is taken for an empty one")
	}
}
