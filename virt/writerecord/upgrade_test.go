package writerecord

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The code of 0.4.0 completed this record, and then marked two writes. It is still trusted.
func TestRecord_OfTheLastReleaseIsRead(t *testing.T) {
	stored, err := os.ReadFile("testdata/record-0.4.0")
	must(t, err)
	path := filepath.Join(t.TempDir(), "record")
	must(t, os.WriteFile(path, stored, 0o600))
	r, err := load(path)
	must(t, err)
	defer r.close()
	must(t, r.Check("label", time.Unix(0, r.header.Until).Add(-CoverSpan)))
	expectRanges(t, r, 0, regionBytes, 19<<30, regionBytes)
}
