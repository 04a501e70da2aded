package oldcopies

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// The old copy of a volume is in a pool. It is not forgotten while that is unmounted, and is deleted
// when the pool is back.
func TestRemove_FollowsALinkIntoAPool(t *testing.T) {
	links, pool := t.TempDir(), t.TempDir()
	link, file := filepath.Join(links, "v"), filepath.Join(pool, "v.old-copy")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Symlink(file, link),
		os.Rename(pool, pool+".away"), remove(links), os.Rename(pool+".away", pool), remove(links)); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, links} {
		if _, err := os.Lstat(path); err == nil {
			t.Errorf("%s is left", path)
		}
	}
}
