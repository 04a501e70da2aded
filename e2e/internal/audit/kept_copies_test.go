package audit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAccount_FindsLostAndLeakedKeptCopies(t *testing.T) {
	kept := DiskCopy{ID: "1", Node: "b", State: "outdated"}
	pinned := DiskCopy{ID: "1", Node: "b", State: "outdated", Pinned: true}
	for name, tc := range map[string]struct {
		listed      DiskCopy
		dirs        string
		reservedGiB int
		replica     bool
		want        string
	}{
		"a kept copy":                 {kept, "i1/1", 0, false, ""},
		"a pinned copy":               {pinned, "i1/1", 1, true, ""},
		"the files are gone":          {kept, "", 0, false, "has no files"},
		"a dropped copy's files":      {kept, "i1/1 i1/2", 0, false, "leaked kept-copies/i1/2"},
		"a deleted server's files":    {kept, "i1/1 gone/1", 0, false, "leaked kept-copies/gone/1"},
		"an empty directory":          {kept, "i1/1 gone", 0, false, "leaked kept-copies/gone"},
		"a copy is never dropped":     {kept, "i1/1", 0, true, "still kept"},
		"a pinned copy has no space":  {pinned, "i1/1", 0, false, "GiB"},
		"an unpinned copy has space":  {kept, "i1/1", 1, false, "GiB"},
		"the damage was not resolved": {DiskCopy{ID: Primary, Node: "a", State: "changed"}, "", 0, true, "is changed"},
	} {
		a, data := consistentAccount(), t.TempDir()
		if tc.replica {
			a.copied()
		}
		for dir := range strings.FieldsSeq(tc.dirs) {
			if err := os.MkdirAll(filepath.Join(data, "kept-copies", dir), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		a.LookAtKeptCopies("b", data)
		a.Servers[0].Copies = []DiskCopy{tc.listed}
		a.Machines[1].Used.DiskGiB += tc.reservedGiB
		if got := strings.Join(a.Violations(), "; "); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
