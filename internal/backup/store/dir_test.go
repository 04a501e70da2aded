package store

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

func TestDir_Conforms(t *testing.T) {
	conform(t, open(t, Config{Dir: t.TempDir()}), batchFiles+3)
}

func TestDir_ConformsWithSeveralPages(t *testing.T) {
	testenv.Slow(t)
	conform(t, open(t, Config{Dir: t.TempDir()}), 2*listPage+1)
}

// The directory is removed, or an unmount leaves an empty one. Nothing may look like an absent
// object then, and nothing may be created.
func TestDir_VanishedDirectoryIsAnErrorAndStaysAway(t *testing.T) {
	for _, mountPoint := range []bool{false, true} {
		ctx, dir := t.Context(), t.TempDir()
		s := open(t, Config{Dir: dir})
		check(t, s.Put(ctx, Marker, nil))
		check(t, s.Put(ctx, "a/b", nil))
		batch := s.NewBatch()
		check(t, batch.Put(ctx, "a/c", nil))
		check(t, os.RemoveAll(dir))
		if mountPoint {
			check(t, os.Mkdir(dir, 0o700))
		}
		_, getErr := s.Get(ctx, "a/b", nil, 1)
		_, statErr := s.Stat(ctx, "a/b")
		for _, err := range []error{getErr, statErr, s.Put(ctx, "a/b", nil), s.Delete(ctx, "a/b"), batch.Flush(ctx),
			s.NewBatch().Put(ctx, "a/d", nil), s.List(ctx, "a/", func(Object) error { return nil })} {
			wantError(t, err, ErrUnavailable)
		}
		if entries, err := os.ReadDir(dir); len(entries) > 0 || (err == nil) != mountPoint {
			t.Errorf("the directory was created again: %v, %v", entries, err)
		}
	}
}

// A system call that hangs, as on a dead file server, does not hold a caller who cancels.
func TestDir_CancelledCallerDoesNotWaitForTheFileSystem(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	release := make(chan struct{})
	defer close(release)
	err := (&dirStore{t.TempDir()}).run(ctx, "read", "a/b", func() error {
		cancel()
		<-release
		return nil
	})
	wantError(t, err, context.Canceled)
}

func TestDir_FullFileSystemIsReportedAndLeavesNoPartialFile(t *testing.T) {
	testenv.NeedRoot(t)
	ctx, dir := t.Context(), t.TempDir()
	check(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"))
	defer syscall.Unmount(dir, syscall.MNT_DETACH)
	s := open(t, Config{Dir: dir})
	check(t, s.Put(ctx, Marker, nil))
	wantError(t, s.Put(ctx, "a/b", make([]byte, 1<<20)), ErrFull)
	batch := s.NewBatch()
	check(t, batch.Put(ctx, "a/small", []byte("x")))
	wantError(t, batch.Put(ctx, "a/large", make([]byte, 1<<20)), ErrFull)
	batch.Discard(ctx)
	if files, _ := filepath.Glob(dir + "/*/*"); len(files) > 0 {
		t.Errorf("these files were left: %q", files)
	}
}
