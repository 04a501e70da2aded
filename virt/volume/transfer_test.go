package volume

import (
	"errors"
	"io"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// A volume is copied to another node. A copy that is complete is left alone when the node that made it asks again, because it did not hear that it was done.
func TestTake_IsTheWholeVolumeOnce(t *testing.T) {
	here, there := openAs(t, t.TempDir(), "", "c1"), openAs(t, t.TempDir(), "", "c1")
	must(t, here.Make(t.Context(), Volume{ID: "v"}, Origin{}, 4*mib))
	path, err := here.Path(Volume{ID: "v"})
	must(t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("written"), 3*mib)
	must(t, errors.Join(err, f.Close()))

	d, err := here.Open(Volume{ID: "v"})
	must(t, err)
	must(t, there.Take(t.Context(), Volume{ID: "v-1"}, d))
	must(t, d.Close())
	if !there.Has(Volume{ID: "v-1"}) || there.Has(Volume{ID: "v"}) {
		t.Error("it is not where it should be")
	}
	must(t, there.Take(t.Context(), Volume{ID: "v-1"}, virt.ExportedDisk{}))
	path, err = there.Path(Volume{ID: "v-1"})
	must(t, err)
	got, err := os.Open(path)
	must(t, err)
	defer got.Close()
	text := make([]byte, 7)
	_, err = got.ReadAt(text, 3*mib)
	if size, _ := got.Seek(0, io.SeekEnd); err != nil || string(text) != "written" || size != 4*mib {
		t.Errorf("the copy has %d bytes and holds %q, %v", size, text, err)
	}
}

// A QEMU holds its lock on the file, whatever the cluster believes: the volume is neither copied nor made anew.
func TestOpen_RefusesWhatAGuestWritesTo(t *testing.T) {
	s := openAs(t, t.TempDir(), "", "c1")
	must(t, s.Make(t.Context(), Volume{ID: "v"}, Origin{}, mib))
	path, err := s.Path(Volume{ID: "v"})
	must(t, err)
	const writeLock = 101 // the byte that a writing QEMU locks
	guest, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	must(t, unix.FcntlFlock(guest.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart, Start: writeLock, Len: 1}))
	if _, err := s.Open(Volume{ID: "v"}); !errors.Is(err, virt.ErrUnavailable) {
		t.Errorf("it is opened: %v", err)
	}
	if err := s.Await(t.Context(), Volume{ID: "v"}, mib); !errors.Is(err, virt.ErrUnavailable) {
		t.Errorf("it is made anew: %v", err)
	}
	must(t, guest.Close())
	must(t, s.Await(t.Context(), Volume{ID: "v"}, 2*mib))
	if size, err := s.Size(t.Context(), Volume{ID: "v"}); err != nil || size != 2*mib {
		t.Errorf("it has %d bytes, %v", size, err)
	}
}

// unread is a file that must not be read.
type unread struct{ t *testing.T }

// ReadAt implements io.ReaderAt.
func (u unread) ReadAt([]byte, int64) (int, error) {
	u.t.Error("it is read")
	return 0, io.EOF
}

// A volume has more data than the disk of the other node has room for. Nothing comes: the disk holds the node's log, too, and a node whose log cannot be written stops.
func TestTake_LeavesRoomForTheLog(t *testing.T) {
	s := openAs(t, t.TempDir(), "", "c1")
	const large = 1 << 43
	err := s.Take(t.Context(), Volume{ID: "v-1"}, virt.ExportedDisk{Bytes: large, Extents: []virt.Extent{{Length: large}}, File: unread{t}})
	if !errors.Is(err, disk.ErrFull) || s.Has(Volume{ID: "v-1"}) {
		t.Errorf("it is taken: %v", err)
	}
}

func TestTake_NeedsSpaceOnlyForAMissingFile(t *testing.T) {
	s := openAs(t, t.TempDir(), "", "c1")
	huge := virt.ExportedDisk{Bytes: 1 << 43, Extents: []virt.Extent{{Length: 1 << 43}}}
	if err := s.Take(t.Context(), Volume{ID: "v"}, huge); !errors.Is(err, disk.ErrFull) {
		t.Fatalf("a volume that does not fit gives %v", err)
	}
	must(t, s.Make(t.Context(), Volume{ID: "v"}, Origin{}, mib))
	must(t, s.Take(t.Context(), Volume{ID: "v"}, huge))
}
