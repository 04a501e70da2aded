package disk

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The floor is the whole file system, and further options are added after it. The copy leaves nothing.
func TestCopy_KeepsAboveItsFloor(t *testing.T) {
	dir := t.TempDir()
	ctx := WithCopyOptions(t.Context(), CopyOptions{Floor: func(capacity int64) int64 { return capacity }})
	ctx = WithCopyOptions(ctx, CopyOptions{Gentle: true})
	err := WriteSparse(ctx, filepath.Join(dir, "copy"), 4, strings.NewReader("data"), []Extent{{Length: 4}}, nil)
	if left, _ := os.ReadDir(dir); !errors.Is(err, ErrFull) || len(left) > 0 {
		t.Errorf("the copy ends with %v, and leaves %v", err, left)
	}
}
