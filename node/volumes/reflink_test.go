package volumes

import (
	"bytes"
	"encoding/binary"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/disk"
)

// mountXFS mounts a new XFS file system through a loop device, with reflink=0 or reflink=1.
func mountXFS(t *testing.T, option string) string {
	t.Helper()
	testenv.Slow(t)
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "mkfs.xfs", "mount", "qemu-img")
	s, image, dir := subject{T: t}, filepath.Join(t.TempDir(), "xfs"), t.TempDir()
	s.must(os.WriteFile(image, nil, 0o600))
	s.must(os.Truncate(image, 512*mib))
	for _, args := range [][]string{{"mkfs.xfs", "-q", "-m", option, image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
	t.Cleanup(func() { s.must(unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

func (s subject) usedBytes(dir string) int64 {
	var st unix.Statfs_t
	s.must(unix.Statfs(dir, &st))
	return int64(st.Blocks-st.Bfree) * st.Bsize
}

// A snapshot, a clone and a revert of 32 MiB take no space on XFS with reflinks, and three times
// 32 MiB without them. Either way a later write to the volume reaches none of them.
func TestDirectory_SharesBlocksWhereItCan(t *testing.T) {
	const size = 32 * mib
	for option, shares := range map[string]bool{"reflink=1": true, "reflink=0": false} {
		t.Run(option, func(t *testing.T) {
			dir := mountXFS(t, option)
			store, err := openStore(dir, "")
			if err != nil || store.Reflinks() != shares {
				t.Fatalf("the store has reflinks: %t, %v", !shares, err)
			}
			s := subject{t, Directories(store, "n1", slog.New(slog.DiscardHandler)).builtIn[cluster.BackendLocal]}
			v, clone, reverted := Ref{Name: "v"}, Ref{Name: "clone"}, Ref{Name: "v-1"}
			text := string(bytes.Repeat([]byte("data"), size/4))
			image := filepath.Join(t.TempDir(), "image")
			s.must(os.WriteFile(image, []byte(text), 0o600))
			s.must(s.b.Create(t.Context(), v, Source{Location: image, Format: "raw"}, size))

			before := s.usedBytes(dir)
			format, err := snapshotIdle(t.Context(), s.b, v, SnapshotRef{Name: "n"})
			s.must(err)
			from, _, err := readIdle(t.Context(), s.b, v)
			s.must(err)
			s.must(s.b.Create(t.Context(), clone, from, size))
			s.must(s.revert(reverted, SnapshotRef{Name: "n", Format: format}, size))
			if more := s.usedBytes(dir) - before; shares && more > mib || !shares && more < 3*size-mib {
				t.Errorf("three copies of %d bytes take %d", size, more)
			}

			s.writeAt(from.Location, "later")
			inSnapshot, err := s.readSnapshot("n", format)
			s.must(err)
			inClone, _, err := s.read(clone)
			s.must(err)
			inReverted, _, err := s.read(reverted)
			s.must(err)
			if inSnapshot != text || inClone != text || inReverted != text {
				t.Errorf("the copies begin with %.8q, %.8q and %.8q", inSnapshot, inClone, inReverted)
			}
		})
	}
}

// A reflink must not get round the lock of a QEMU that writes to a file which the state takes for idle.
func TestConvert_DoesNotReflinkAFileInUse(t *testing.T) {
	s, dir := subject{T: t}, mountXFS(t, "reflink=1")
	from := filepath.Join(dir, "disk")
	s.must(os.WriteFile(from, make([]byte, mib), 0o600))
	f, err := os.Open(from)
	s.must(err)
	defer f.Close()
	const qemuWriteLock = 101
	s.must(unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart, Start: qemuWriteLock, Len: 1}))
	if err := disk.Convert(t.Context(), from, disk.Raw, filepath.Join(dir, "copy"), disk.Raw); !disk.IsInUse(err) {
		t.Errorf("the copy of a file in use: %v", err)
	}
}

// A writer numbers scattered blocks with direct I/O, one after the other and round and round. Each
// reflink that is taken meanwhile must hold exactly the writes up to some number.
func TestReflink_ShowsOneMomentUnderDirectWrites(t *testing.T) {
	const blocks, blockBytes, stride = 512, 4096, 197
	s, dir := subject{T: t}, mountXFS(t, "reflink=1")
	from, to := filepath.Join(dir, "disk"), filepath.Join(dir, "copy")
	s.must(os.WriteFile(from, make([]byte, blocks*blockBytes), 0o600))
	f, err := os.OpenFile(from, os.O_WRONLY|unix.O_DIRECT, 0)
	s.must(err)
	defer f.Close()
	block, err := unix.Mmap(-1, 0, blockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // aligned
	s.must(err)
	defer unix.Munmap(block)
	offset := func(n uint64) int64 { return int64(n*stride%blocks) * blockBytes }

	var stop atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop.Store(true)
	writer.Go(func() {
		for n := uint64(1); !stop.Load(); n++ {
			binary.BigEndian.PutUint64(block, n)
			if _, err := f.WriteAt(block, offset(n)); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for copies, newest := 0, uint64(0); (copies < 50 || newest < 4*blocks) && !t.Failed(); copies++ {
		s.must(disk.Reflink(from, to))
		data, err := os.ReadFile(to)
		s.must(err)
		for at := 0; at < len(data); at += blockBytes {
			newest = max(newest, binary.BigEndian.Uint64(data[at:]))
		}
		for n := newest; n > 0 && n+blocks > newest; n-- {
			if got := binary.BigEndian.Uint64(data[offset(n):]); got != n {
				t.Fatalf("the copy has write %d, but write %d in the place of %d", newest, got, n)
			}
		}
	}
}

// A file of many extents is reflinked only while no guest would wait for that.
func TestReflink_IsDeclinedForAFragmentedFileInUse(t *testing.T) {
	s := subject{T: t}
	f, err := os.Create(filepath.Join(mountXFS(t, "reflink=1"), "disk"))
	s.must(err)
	defer f.Close()
	s.must(f.Truncate(1 << 30))
	for _, extents := range []int64{100, 5000} {
		for i := range extents {
			_, err := f.WriteAt([]byte{1}, i<<17)
			s.must(err)
		}
		s.must(f.Sync())
		inUse, idle := Reflink(Source{Location: f.Name()}, true), Reflink(Source{Location: f.Name()}, false)
		if (inUse != nil) != (extents == 100) || idle == nil {
			t.Errorf("%d extents: a reflink in use: %t; when idle: %t", extents, inUse != nil, idle != nil)
		}
	}
}

// The deletion of a file frees only what it no longer shares with its reflink. It has more extents than one request lists.
func TestUnsharedBytes_LeavesOutWhatAReflinkShares(t *testing.T) {
	const extents, block = 5000, 4096
	s, dir := subject{T: t}, mountXFS(t, "reflink=1")
	old, reused := filepath.Join(dir, "old"), filepath.Join(dir, "reused")
	f, err := os.Create(old)
	s.must(err)
	defer f.Close()
	s.must(f.Truncate(2 * extents * block))
	for i := range int64(extents) {
		_, err = f.WriteAt(bytes.Repeat([]byte{1}, block), 2*i*block)
		s.must(err)
	}
	s.must(f.Sync())
	want := func(blocks int64) {
		t.Helper()
		if got, known := disk.UnsharedBytes(old); !known || got != blocks*block {
			t.Errorf("got %d blocks (%t), want %d", got/block, known, blocks)
		}
	}
	want(extents)
	s.must(exec.Command("cp", "--reflink=always", old, reused).Run())
	want(0)
	s.must(os.Truncate(reused, 2*100*block))
	want(extents - 100)
}

// A database writes scattered blocks with direct I/O. Its new disk, and a clone of that, keep few extents.
func TestReflink_StaysPossibleAfterScatteredWrites(t *testing.T) {
	s, dir := subject{T: t}, mountXFS(t, "reflink=1")
	created, cloned := filepath.Join(dir, "created"), filepath.Join(dir, "cloned")
	s.must(disk.CreateRaw(created, 64*mib))
	s.must(disk.Reflink(created, cloned))
	block, err := unix.Mmap(-1, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	s.must(err)
	for _, path := range []string{created, cloned} {
		f, err := os.OpenFile(path, os.O_WRONLY|unix.O_DIRECT, 0)
		s.must(err)
		for _, n := range rand.New(rand.NewPCG(1, 1)).Perm(8192) {
			_, err := f.WriteAt(block, int64(n)*4096)
			s.must(err)
		}
		s.must(f.Close())
		if disk.Fragmented(path) {
			t.Errorf("%s is too fragmented for a reflink", path)
		}
	}
}
