package disk

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// backwards is a Pusher that begins with its last extent.
type backwards struct {
	io.ReaderAt
	extents []Extent
}

func (b backwards) PushTo(_ context.Context, w io.WriterAt) error {
	for _, e := range slices.Backward(b.extents) {
		if _, err := io.Copy(io.NewOffsetWriter(w, e.Offset), io.NewSectionReader(b, e.Offset, e.Length)); err != nil {
			return err
		}
	}
	return nil
}

// qemu-img must find the view of a raw disk consistent, and equal to that disk.
func TestQCOW2View_EqualsTheRawDisk(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img")
	for name, c := range map[string]struct {
		size    int64
		extents []Extent
	}{
		"empty":              {1 << 30, nil},
		"partial cluster":    {100 << 10, []Extent{{Offset: 512, Length: 512}, {Offset: 2048, Length: 100<<10 - 2048}}},
		"across L2 tables":   {2 << 30, []Extent{{Offset: 0, Length: 4096}, {Offset: qcow2PerL1 - 70000, Length: 200000}, {Offset: 2<<30 - 512, Length: 512}}},
		"second L1 cluster":  {5 << 40, []Extent{{Offset: 1 << 20, Length: 1 << 20}, {Offset: 5<<40 - 1<<20, Length: 4096}}},
		"extents that touch": {8 << 20, []Extent{{Offset: 0, Length: 1000}, {Offset: 1000, Length: 65536}, {Offset: 2 * 65536, Length: 10}}},
	} {
		t.Run(name, func(t *testing.T) {
			raw, err := os.Create(filepath.Join(t.TempDir(), "raw"))
			if err == nil {
				defer raw.Close()
				err = raw.Truncate(c.size)
			}
			for _, e := range c.extents {
				if err == nil {
					_, err = io.CopyN(io.NewOffsetWriter(raw, e.Offset), rand.Reader, e.Length)
				}
			}
			if err != nil {
				t.Fatal(err)
			}
			image, pushed := raw.Name()+".qcow2", raw.Name()+".pushed"
			for path, source := range map[string]io.ReaderAt{image: raw, pushed: backwards{raw, c.extents}} {
				view, err := NewQCOW2View(source, c.size, c.extents)
				if err == nil {
					err = WriteSparse(t.Context(), path, view.Size(), view, []Extent{{Offset: 0, Length: view.Size()}}, nil)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			if out, err := exec.Command("cmp", image, pushed).CombinedOutput(); err != nil {
				t.Errorf("the pushed image differs from the one that was read: %v\n%s", err, out)
			}
			for _, args := range [][]string{{"check", image}, {"compare", "-f", "raw", "-F", "qcow2", raw.Name(), image}} {
				if out, err := exec.Command("qemu-img", args...).CombinedOutput(); err != nil {
					t.Errorf("qemu-img %s: %v\n%s", args[0], err, out)
				}
			}
		})
	}
}

// An image with more than 2 GiB of data needs several refcount blocks. Only its tables are written.
func TestQCOW2View_CountsEveryClusterOfALargeImage(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img")
	view, err := NewQCOW2View(bytes.NewReader(nil), 8<<30, []Extent{{Offset: 1 << 20, Length: 5 << 30}})
	if err != nil {
		t.Fatal(err)
	}
	image := filepath.Join(t.TempDir(), "image")
	if err := WriteSparse(t.Context(), image, view.Size(), view, []Extent{{Offset: 0, Length: view.data * qcow2Cluster}}, nil); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("qemu-img", "check", image).CombinedOutput(); err != nil {
		t.Errorf("qemu-img check: %v\n%s", err, out)
	}
	if _, err := view.ReadAt(make([]byte, 1), view.Size()-1); err != io.ErrUnexpectedEOF {
		t.Errorf("reading beyond the end of the raw disk: %v", err)
	}
}
