package disk

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

// readerFunc is a disk of ones that calls the function before each read.
type readerFunc func(offset int64) error

func (f readerFunc) ReadAt(p []byte, offset int64) (int, error) {
	if err := f(offset); err != nil {
		return 0, err
	}
	return copy(p, bytes.Repeat([]byte{1}, len(p))), nil
}

// pieces returns a disk with count extents of 4 KiB, one in each stride.
func pieces(count, stride int64, read readerFunc) virt.ExportedDisk {
	d := virt.ExportedDisk{File: read, Bytes: count * stride}
	for i := range count {
		d.Extents = append(d.Extents, virt.Extent{Offset: i * stride, Length: 4096})
	}
	return d
}

func copyToTemp(ctx context.Context, t testing.TB, from Source) (string, error) {
	path := filepath.Join(t.TempDir(), "copy")
	err := Copy(ctx, from, Target{Location: path})
	if left, _ := filepath.Glob(path + "*"); err != nil && len(left) > 0 {
		t.Errorf("the failed copy has left %v", left)
	}
	return path, err
}

// Each read takes a second. They overlap, and the copy outlasts the stall limit because it makes progress.
func TestCopy_KeepsReadsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		from := pieces((blocksInFlight+1)*blockExtents, 4096, func(int64) error { time.Sleep(time.Second); return nil })
		if _, err := copyToTemp(t.Context(), t, Source{Reader: from}); err != nil || time.Since(began) != 2*blockExtents*time.Second {
			t.Errorf("the copy took %s: %v", time.Since(began), err)
		}
	})
}

func TestCopy_EndsWhenItsSourceHangsOrFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("the source is broken")
		for want, last := range map[error]func() error{
			broken:       func() error { return broken },
			ErrTimeLimit: func() error { <-t.Context().Done(); return nil },
		} {
			from := pieces(blockExtents+1, 4096, func(offset int64) error {
				if offset == blockExtents*4096 {
					return last()
				}
				return nil
			})
			if _, err := copyToTemp(t.Context(), t, Source{Reader: from}); !errors.Is(err, want) {
				t.Errorf("the copy ends with %v, want %v", err, want)
			}
		}
	})
}

func TestCopy_ReportsProgressAtItsSpeedLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, seen := time.Now(), []int64{}
		ctx := WithCopyOptions(t.Context(), CopyOptions{Progress: func(done, total int64) error { seen = append(seen, 100*done/total); return nil }})
		ctx = WithCopyOptions(ctx, CopyOptions{BytesPerSecond: 1})
		_, err := copyToTemp(ctx, t, Source{Reader: pieces(4, mib, func(int64) error { return nil })})
		if took := time.Since(began); err != nil || took != 4*4096*time.Second || !slices.Equal(seen, []int64{0, 25, 50, 75, 100}) {
			t.Errorf("the copy took %s and reported %v: %v", took, seen, err)
		}
	})
}

// Pushed zeros are not allocated, and neither is the rest of a qcow2 cluster.
func TestCopy_StaysThin(t *testing.T) {
	data, all := make([]byte, mib), []virt.Extent{{Length: mib}}
	data[8192] = 1
	image, err := AsQCOW2(pieces(100, mib, func(int64) error { return nil }))
	if err != nil {
		t.Fatal(err)
	}
	for most, from := range map[int64]virt.ExportedDisk{
		4096:                      {File: backwards{bytes.NewReader(data), convertExtents[Extent](all)}, Bytes: mib, Extents: all},
		100*4096 + 5*qcow2Cluster: image,
	} {
		path, err := copyToTemp(t.Context(), t, Source{Reader: from})
		if used, _ := DataBytes(t.Context(), path); err != nil || used == 0 || used > most {
			t.Errorf("the copy has %d bytes, want at most %d: %v", used, most, err)
		}
	}
}

// An overlay came from a node that keeps its base image at another path.
func TestCopy_ReadsAnOverlayOnTheGivenBase(t *testing.T) {
	dir, data := t.TempDir(), bytes.Repeat([]byte("base"), 1024)
	overlay, old, now := filepath.Join(dir, "overlay"), filepath.Join(dir, "old"), filepath.Join(dir, "a,b")
	if err := errors.Join(os.WriteFile(old, data, 0o600), CreateOverlay(t.Context(), overlay, old, Raw, 0), os.Rename(old, now)); err != nil {
		t.Fatal(err)
	}
	path, err := copyToTemp(t.Context(), t, Source{Location: overlay, Format: "qcow2", Base: virt.RootDisk{Base: now, BaseFormat: "raw"}})
	if got, _ := os.ReadFile(path); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the copy has %d bytes, or other data: %v", len(got), err)
	}
}

// Blocks are bounded in bytes and in extents, and hold every byte once, in order.
func TestBlocks_CoverEveryByteOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var want []virt.Extent
		for i, length := range rapid.SliceOf(rapid.Int64Range(1, 150)).Draw(t, "lengths") {
			want = append(want, virt.Extent{Offset: int64(i) * 200, Length: length})
		}
		size, count := rapid.Int64Range(1, 100).Draw(t, "size"), rapid.IntRange(1, 4).Draw(t, "count")
		var got nbd.ExtentList
		var total int64
		for block := range blocks(want, size, count) {
			if total += Length(block); Length(block) > size || len(block) > count {
				t.Fatalf("a block is %v", block)
			}
			for _, e := range block {
				got.Add(e.Offset, e.Length)
			}
		}
		if !slices.Equal(got.Extents, want) || total != Length(want) {
			t.Fatalf("the blocks cover %v with %d bytes", got.Extents, total)
		}
	})
}

// BenchmarkCopy_Scattered copies 100,000 extents of 4 KiB in 1 TiB from qemu-nbd. Deleting such files
// can take minutes, unless TMPDIR is in memory.
func BenchmarkCopy_Scattered(b *testing.B) {
	from := pieces(100_000, 10*mib, func(int64) error { return nil })
	path, err := copyToTemp(b.Context(), b, Source{Reader: from})
	if err != nil {
		b.Fatal(err)
	}
	p, err := nbd.Start(b.Context(), nbd.Source{Path: path, Format: "raw"}, false)
	if err != nil {
		b.Fatal(err)
	}
	defer p.Close()
	for from.File = p; b.Loop(); {
		if path, err = copyToTemp(b.Context(), b, Source{Reader: from}); err != nil {
			b.Fatal(err)
		}
	}
	used, _ := DataBytes(b.Context(), path)
	b.ReportMetric(float64(used)/float64(Length(from.Extents)), "allocated/source")
}
