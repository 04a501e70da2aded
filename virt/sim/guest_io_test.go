package sim_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/sim"
)

const farOffset = 900 << 20

func sector(value byte) []byte { return bytes.Repeat([]byte{value}, 512) }

// attachSparse gives the guest an empty volume of 1 GiB in a directory of its own.
func attachSparse(t *testing.T, d *sim.Driver) virt.Disk {
	v := virt.Disk{ID: "data", Format: "raw", Path: filepath.Join(t.TempDir(), "data")}
	must(t, disk.CreateRaw(v.Path, 1<<30), d.AttachDisk(t.Context(), vm, v))
	return v
}

func wantSector(t *testing.T, d *sim.Driver, which virt.DiskID, off int64, value byte) {
	t.Helper()
	got := make([]byte, 512)
	if must(t, d.GuestReadAt(vm, which, got, off)); !bytes.Equal(got, sector(value)) {
		t.Errorf("disk %s has %d at offset %d, want %d", which, got[0], off, value)
	}
}

func TestPowerCut_UndoesUnflushedWrites(t *testing.T) {
	d, ctx := open(t, sim.Config{}), t.Context()
	must(t, d.Build(ctx, guest(vm)), d.Start(ctx, vm))
	v := attachSparse(t, d)
	if got := d.GuestDisks(vm); !slices.Contains(got, v.ID) {
		t.Fatalf("the guest has the disks %v", got)
	}
	for _, which := range d.GuestDisks(vm) {
		must(t, d.GuestWriteAt(vm, which, sector(1), farOffset), d.GuestFlush(vm, which),
			d.GuestWriteAt(vm, which, sector(2), farOffset), d.GuestWriteAt(vm, which, sector(3), farOffset))
		wantSector(t, d, which, farOffset, 3)
		must(t, d.PowerCut())
		if err := d.GuestWriteAt(vm, which, sector(4), farOffset); !errors.Is(err, virt.ErrNotRunning) {
			t.Errorf("a write of a guest that is off: %v", err)
		}
		must(t, d.Start(ctx, vm))
		wantSector(t, d, which, farOffset, 1)
	}
}

func TestGuestDiscard_LeavesAHoleOnceItIsFlushed(t *testing.T) {
	d, ctx := open(t, sim.Config{}), t.Context()
	must(t, d.Build(ctx, guest(vm)), d.Start(ctx, vm))
	v, block := attachSparse(t, d), virt.Extent{Offset: farOffset, Length: 64 << 10}
	must(t, d.GuestWriteAt(vm, v.ID, sector(1), farOffset), d.GuestFlush(vm, v.ID), d.GuestDiscard(vm, v.ID, block))
	wantSector(t, d, v.ID, farOffset, 0)
	must(t, d.PowerCut(), d.Start(ctx, vm))
	wantSector(t, d, v.ID, farOffset, 1)
	must(t, d.GuestDiscard(vm, v.ID, block), d.GuestFlush(vm, v.ID), d.PowerCut())
	f, err := os.Open(v.Path)
	must(t, err)
	defer f.Close()
	if left, err := disk.FileReader(f); err != nil || len(left.Extents) > 0 {
		t.Errorf("the file has data in %v: %v", left.Extents, err)
	}
}

// A guest keeps its file when that is deleted. It waits for a directory that hangs, and gets errors
// from one that was replaced.
func TestGuestWriteAt_FollowsItsStorage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, ctx := open(t, sim.Config{}), t.Context()
		must(t, d.Build(ctx, guest(vm)), d.Start(ctx, vm))
		v := attachSparse(t, d)
		dir, began := filepath.Dir(v.Path), time.Now()
		d.SetHung(dir, true)
		time.AfterFunc(time.Minute, func() { d.SetHung(dir, false) })
		must(t, os.Remove(v.Path), d.GuestWriteAt(vm, v.ID, sector(1), farOffset))
		if waited := time.Since(began); waited != time.Minute {
			t.Errorf("the write waited for %v", waited)
		}
		wantSector(t, d, v.ID, farOffset, 1)
		must(t, os.Rename(dir, dir+".gone"), os.Mkdir(dir, 0o700))
		err := d.GuestWriteAt(vm, v.ID, sector(2), farOffset)
		if failed, _ := d.FailedDisks(ctx, vm, false); err == nil || !slices.Equal(failed, []virt.DiskID{v.ID}) {
			t.Errorf("the write returned %v, and the failed disks are %v", err, failed)
		}
	})
}

func TestGuestWriteAt_WaitsForTheMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTwins(t, "")
		v := attachSparse(t, w.from)
		copied := virt.ReplicaDisk{ID: v.ID, Path: filepath.Join(t.TempDir(), "copy")}
		l, err := w.wire.Listen("/a/data")
		must(t, err, disk.CreateRaw(copied.Path, 1<<30))
		defer l.Close()
		w.wg.Go(func() {
			if near, err := l.Accept(); err == nil {
				w.carry(near, copied)
			}
		})
		must(t, w.from.Mirror(t.Context(), vm, map[virt.DiskID]string{v.ID: "/a/data"}))
		time.Sleep(time.Second)
		w.to.SetHung(filepath.Dir(copied.Path), true)
		time.AfterFunc(time.Minute, func() { w.to.SetHung(filepath.Dir(copied.Path), false) })
		must(t, w.from.GuestWriteAt(vm, v.ID, sector(7), farOffset))
		f, err := os.Open(copied.Path)
		must(t, err)
		defer f.Close()
		got := make([]byte, 512)
		if _, err := f.ReadAt(got, farOffset); err != nil || !bytes.Equal(got, sector(7)) {
			t.Errorf("the replica lacks an acknowledged write: %v", err)
		}
	})
}
