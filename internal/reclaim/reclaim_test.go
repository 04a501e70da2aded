package reclaim

import (
	"testing"

	"golang.org/x/sys/unix"
)

// everything claims more space than any file system has in use.
type everything struct{ asked int64 }

func (*everything) Reclaimable(uint64) int64            { return 1 << 60 }
func (e *everything) Reclaim(_ uint64, available int64) { e.asked = available }

func TestHolder_CountsAsFreeAndIsAskedWhileItIsRegistered(t *testing.T) {
	dir, h := t.TempDir(), &everything{}
	unregister := Register(h)
	var fs unix.Statfs_t
	if err := Statfs(dir, &fs); err != nil || fs.Bfree != fs.Blocks {
		t.Errorf("%d of %d blocks are free (%v)", fs.Bfree, fs.Blocks, err)
	}
	const tooMuch = 1 << 59
	Ensure(dir, tooMuch)
	Ensure(dir, 1) // That much is free.
	unregister()
	if Ensure(dir, tooMuch+1); h.asked != tooMuch {
		t.Errorf("the holder was asked for %d bytes", h.asked)
	}
}
