package setaside

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/reclaim"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/disk"
)

// newMoveOnXFS is newMove with the source on a new XFS file system of 1 GiB.
func newMoveOnXFS(t *testing.T) *move {
	testenv.Slow(t)
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "mkfs.xfs", "mount")
	m, image := newMove(t), filepath.Join(t.TempDir(), "xfs")
	for _, args := range [][]string{{"mkfs.xfs", "-q", "-d", "file,size=1g,name=" + image}, {"mount", "-o", "loop", image, m.source.Dir}} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
	t.Cleanup(func() { m.must(unix.Unmount(m.source.Dir, unix.MNT_DETACH)) })
	t.Cleanup(reclaim.Register(m.source))
	return m
}

// fragment writes a file of 500 MiB in 8,000 extents, which XFS takes a while to free.
func (m *move) fragment(path string) {
	f, err := os.Create(path)
	m.must(err)
	defer f.Close()
	for i := range int64(8000) {
		m.must(unix.Fallocate(int(f.Fd()), 0, i*128<<10, 64<<10))
	}
}

func TestReclaim_OnXFSTheSpaceOfADeletedCopyIsThereAtOnce(t *testing.T) {
	m := newMoveOnXFS(t)
	m.fragment(m.old)
	m.setAside()
	m.after(0, true)
	m.must(disk.CheckFreeSpace(m.source.Dir, 700<<20))
	m.after(0, false)
}

// Another file has just been deleted, and its space is enough.
func TestReclaim_OnXFSNoCopyGoesForSpaceThatIsBeingFreed(t *testing.T) {
	m := newMoveOnXFS(t)
	m.write(m.old)
	m.setAside()
	m.after(0, true)
	m.source.headroom = func(int64) int64 { return 700 << 20 }
	other := filepath.Join(m.source.Dir, "other")
	for _, then := range []func(){func() { m.after(0, true) }, func() { m.must(disk.CheckFreeSpace(m.source.Dir, 700<<20)) }} {
		m.fragment(other)
		m.must(os.Remove(other))
		then()
	}
	m.after(0, true)
}
