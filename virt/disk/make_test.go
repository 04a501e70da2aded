package disk

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// QEMU's own checker finds nothing wrong with the images that are written here, from a sector to the largest size,
// and reads what was meant.
func TestQCOW2Image_IsSoundInQEMUsEyes(t *testing.T) {
	needQemuImg(t)
	for _, size := range []int64{1, 512, 512*mib - 512, 512 * mib, 512*mib + 512, 20 << 30, MaxSize} {
		path := filepath.Join(t.TempDir(), "d.qcow2")
		if err := CreateEmpty(t.Context(), path, size); err != nil {
			t.Fatalf("%d bytes: %v", size, err)
		}
		out, err := exec.Command("qemu-img", "check", "-f", "qcow2", path).CombinedOutput()
		if err != nil || !strings.Contains(string(out), "No errors") {
			t.Errorf("%d bytes: %v: %s", size, err, out)
		}
		info, err := Stat(t.Context(), path, QCOW2)
		if want := (size + 511) / 512 * 512; err != nil || info.VirtualSize != want || info.Backing != "" || info.Dirty {
			t.Errorf("%d bytes: %+v, %v", size, info, err)
		}
	}
}

// Data that QEMU wrote into an image made here is there afterwards, and the image is still sound.
func TestQCOW2Image_TakesWrites(t *testing.T) {
	needQemuImg(t)
	testenv.NeedPrograms(t, "qemu-io")
	path := filepath.Join(t.TempDir(), "d.qcow2")
	if err := CreateOverlay(t.Context(), path, base(t), Raw, 3<<30); err != nil {
		t.Fatal(err)
	}
	script := []string{"-c", "write -P 7 2684354560 1M", "-c", "read -P 7 2684354560 1M", "-c", "read -P 0 1M 1M"}
	if out, err := exec.Command("qemu-io", append(script, "-f", "qcow2", path)...).CombinedOutput(); err != nil ||
		strings.Contains(string(out), "failed") {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := exec.Command("qemu-img", "check", "-f", "qcow2", path).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestCreateSwap_IsSwapSpace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "swap")
	if err := CreateSwap(path, 64*mib); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Size() != 64*mib {
		t.Errorf("%+v, %v", info, err)
	}
	if out, err := exec.Command("/sbin/swaplabel", path).CombinedOutput(); err != nil || !strings.Contains(string(out), "UUID") {
		t.Errorf("swaplabel: %v: %s", err, out)
	}
	if err := CreateSwap(path, mib); !errors.Is(err, fs.ErrExist) {
		t.Errorf("on an existing file: %v", err)
	}
	if err := CreateSwap(path+"2", 4096); err == nil {
		t.Error("one page was taken for enough")
	}
	nothingLeft(t, filepath.Dir(path), "swap")
}

func TestCreateExt4_IsAFileSystem(t *testing.T) {
	testenv.NeedPrograms(t, "mkfs.ext4")
	path := filepath.Join(t.TempDir(), "eph")
	if err := CreateExt4(t.Context(), path, 32*mib, "ephemeral0"); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("e2fsck", "-fn", path).CombinedOutput(); err != nil {
		t.Errorf("e2fsck: %v: %s", err, out)
	}
	if out, _ := exec.Command("e2label", path).Output(); strings.TrimSpace(string(out)) != "ephemeral0" {
		t.Errorf("its label is %q", out)
	}
}

// A disk goes to another node: what it holds arrives, and its holes stay holes.
func TestWriteSparse_CopiesDataAndKeepsHoles(t *testing.T) {
	from, err := os.Create(filepath.Join(t.TempDir(), "from"))
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	for at, text := range map[int64]string{0: "first", 8 * mib: "second", 40*mib - 5: "third"} {
		if _, err := from.WriteAt([]byte(text), at); err != nil {
			t.Fatal(err)
		}
	}
	list, err := Extents(from)
	if err != nil {
		t.Fatal(err)
	}
	to := filepath.Join(t.TempDir(), "to")
	if err := WriteSparse(t.Context(), to, 40*mib, from, list, nil); err != nil {
		t.Fatal(err)
	}
	want, _ := os.ReadFile(from.Name())
	got, _ := os.ReadFile(to)
	if !bytes.Equal(got, want) {
		t.Error("the copy differs")
	}
	if out, err := exec.Command("du", "-k", to).Output(); err != nil || strings.HasPrefix(string(out), "40") {
		t.Errorf("the copy takes %s", out)
	}
	if err := WriteSparse(t.Context(), to, mib, from, nil, nil); !errors.Is(err, fs.ErrExist) {
		t.Errorf("on an existing file: %v", err)
	}
}

// The other node lies or is cut off: nothing is left of such a copy.
func TestWriteSparse_BadExtentsLeaveNothing(t *testing.T) {
	dir := t.TempDir()
	from := strings.NewReader("0123456789")
	for name, list := range map[string][]Extent{
		"beyond the end": {{Offset: 0, Length: 11}}, "negative": {{Offset: -1, Length: 2}}, "empty": {{Offset: 0, Length: 0}}, "overlapping": {{Offset: 0, Length: 5}, {Offset: 4, Length: 2}},
		"descending": {{Offset: 5, Length: 1}, {Offset: 0, Length: 1}}, "overflow": {{Offset: 1, Length: 1<<63 - 1}},
	} {
		if err := WriteSparse(t.Context(), filepath.Join(dir, "to"), 10, from, list, nil); err == nil {
			t.Errorf("%s: was accepted", name)
		}
	}
	if err := WriteSparse(t.Context(), filepath.Join(dir, "to"), 20, from, []Extent{{Offset: 0, Length: 20}}, nil); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("data that ends early: %v", err)
	}
	nothingLeft(t, dir)
}

func TestRebase_NamesTheNewBase(t *testing.T) {
	needQemuImg(t)
	path, other := filepath.Join(t.TempDir(), "d.qcow2"), base(t)
	if err := CreateOverlay(t.Context(), path, base(t), Raw, 4*mib); err != nil {
		t.Fatal(err)
	}
	if err := Rebase(t.Context(), path, other, Raw); err != nil {
		t.Fatal(err)
	}
	if info, err := Stat(t.Context(), path, QCOW2); err != nil || info.Backing != other || info.VirtualSize != 4*mib {
		t.Errorf("%+v, %v", info, err)
	}
}

// A disk that a guest has written to moves to a node that has its image at the same place, as most do. No program is started for it.
func TestRebase_OntoTheSameBaseNeedsNoProgram(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-io")
	path, b := filepath.Join(t.TempDir(), "d.qcow2"), base(t)
	if err := CreateOverlay(t.Context(), path, b, Raw, 4*mib); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("qemu-io", "-f", "qcow2", "-c", "write -P 7 1M 1M", path).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Setenv("PATH", "")
	if err := Rebase(t.Context(), path, b, Raw); err != nil {
		t.Error(err)
	}
	for name, err := range map[string]error{
		"another base":   Rebase(t.Context(), path, base(t), Raw),
		"another format": Rebase(t.Context(), path, b, QCOW2),
		"a longer name":  Rebase(t.Context(), path, b+"x", Raw),
		"a shorter name": Rebase(t.Context(), path, b[:len(b)-1], Raw),
	} {
		if !errors.Is(err, ErrNoTool) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A disk that comes from another node says itself how large it is, and whether it lies on an image. One whose data would be elsewhere is not even looked at.
func TestInspect_SeesWhatADiskIs(t *testing.T) {
	overlay, alone := filepath.Join(t.TempDir(), "overlay"), filepath.Join(t.TempDir(), "alone")
	if err := errors.Join(CreateOverlay(t.Context(), overlay, base(t), Raw, 4*mib), CreateEmpty(t.Context(), alone, 8*mib)); err != nil {
		t.Fatal(err)
	}
	if size, lies, err := Inspect(overlay); size != 4*mib || !lies || err != nil {
		t.Errorf("an overlay: %d bytes, %t, %v", size, lies, err)
	}
	if size, lies, err := Inspect(alone); size != 8*mib || lies || err != nil {
		t.Errorf("one that stands alone: %d bytes, %t, %v", size, lies, err)
	}
	for name, bit := range map[string]byte{"broken": qcow2Corrupt, "with its data elsewhere": 1 << 2} {
		f, err := os.OpenFile(alone, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteAt([]byte{bit}, 79) // the last byte of the incompatible features
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		if _, _, err := Inspect(alone); err == nil {
			t.Errorf("one that is %s was let pass", name)
		}
	}
}

func FuzzReadQCOW2(f *testing.F) {
	good, err := plainClusters.image(mib, "/base", Raw)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good[:qcow2HeadV3])
	f.Add(good[:qcow2HeadV2])
	f.Add([]byte("QFI\xfb"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := readQCOW2(bytes.NewReader(b)); err == nil && (int64(h.size) < 0 || h.version < 2 || h.version > 3) {
			t.Errorf("accepted %+v", h)
		}
	})
}
