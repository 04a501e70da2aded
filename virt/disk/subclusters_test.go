package disk

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// QEMU takes the file for one of its own, at any size. A write of 4 KiB allocates only that much, and
// the rest of its cluster still comes from the base image, also after the file has moved to another.
func TestCreateSubclusterOverlay_AllocatesSmallWritesAlone(t *testing.T) {
	needQemuImg(t)
	run := func(program string, args ...string) string {
		out, err := exec.Command(program, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s %q: %v: %s", program, args, err, out)
		}
		return string(out)
	}
	for _, size := range []int64{2 * mib, 1<<30 + sector, MaxSize} {
		path := filepath.Join(t.TempDir(), "root")
		if err := CreateSubclusterOverlay(t.Context(), path, base(t), Raw, size); err != nil {
			t.Fatal(err)
		}
		if got, overlay, err := Inspect(path); got != size || !overlay || err != nil {
			t.Errorf("Inspect = %d, %v, %v", got, overlay, err)
		}
		run("qemu-io", "-f", "qcow2", "-c", "write -P 7 8k 4k", path)
		if err := Rebase(t.Context(), path, base(t), Raw); err != nil {
			t.Fatal(err)
		}
		run("qemu-img", "check", "-f", "qcow2", path)
		if out := run("qemu-io", "-f", "qcow2", "-c", "alloc 0 128k", path); !strings.HasPrefix(out, "4096/131072 ") {
			t.Errorf("%d bytes: %s", size, out)
		}
		flat := path + ".raw"
		run("qemu-img", "dd", "-f", "qcow2", "-O", "raw", "bs=4096", "count=3", "if="+path, "of="+flat)
		got, err := os.ReadFile(flat)
		if err != nil || !bytes.HasPrefix(got, []byte("hello")) || !bytes.HasSuffix(got, bytes.Repeat([]byte{7}, 4096)) {
			t.Errorf("%d bytes: the disk has other data: %v", size, err)
		}
	}
}

// The cache is 4 KiB short of the L2 tables, plus the refcount cache, until QEMU's default is short too.
func TestSubclusterCacheSize(t *testing.T) {
	for size, kib := range map[int64]int64{0: 0, mib: 636, 1 << 30: 636, 20 << 30: 3068, 256 << 30: 33276, 257 << 30: 0} {
		if got := SubclusterCacheSize(size); got != kib<<10 {
			t.Errorf("%d bytes: %d, want %d KiB", size, got, kib)
		}
	}
}
