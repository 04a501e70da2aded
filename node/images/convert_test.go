package images

import (
	"bytes"
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/image/chunk"
)

// made runs a shell script in a directory that has the given disk as "raw", and returns the file "out".
func made(t *testing.T, content []byte, script string) []byte {
	t.Helper()
	testenv.NeedPrograms(t, "qemu-img", "tar", "gzip")
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(cmd.Dir, "raw"), content, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return read(t, filepath.Join(cmd.Dir, "out"))
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// stored puts a file into the store without inspection, as an earlier version may have.
func stored(t *testing.T, s *Store, file []byte, format, container string) cluster.BootImage {
	t.Helper()
	blob, err := s.Import(t.Context(), bytes.NewReader(file), int64(len(file)), 0, anything)
	if err != nil {
		t.Fatal(err)
	}
	return cluster.BootImage{Part: cluster.BootDisk, Root: blob.Root, Format: format, Container: container}
}

// prepared returns the content of an image's base file, which must be raw and read-only.
func prepared(t *testing.T, s *Store, img cluster.BootImage) []byte {
	t.Helper()
	if err := s.Prepare(t.Context(), img, func(string) {}); err != nil {
		t.Fatal(err)
	}
	path, format, ok := s.Base(img)
	if info, err := os.Stat(path); err != nil || !ok || format != "raw" || info.Mode().Perm() != 0o444 {
		t.Fatalf("the base is %q in format %q: %v, %v", path, format, info, err)
	}
	return read(t, path)
}

const makeOVA = `qemu-img convert -f raw -O vmdk -o subformat=streamOptimized raw d.vmdk; echo '<Envelope/>' >d.ovf; tar cf out d.ovf d.vmdk`

func TestPrepare_TheBaseIsTheDiskInside(t *testing.T) {
	content, s := noise(1<<20), testStore(t, nil)
	const convert = "qemu-img convert -f raw raw out -O "
	for _, c := range []struct{ name, format, container, script string }{
		{"sparse VMDK", "vmdk", "", convert + "vmdk"},
		{"stream-optimized VMDK", "vmdk", "", convert + "vmdk -o subformat=streamOptimized"},
		{"dynamic VHD", "vhd", "", convert + "vpc -o force_size=on"},
		{"fixed VHD", "vhd", "", convert + "vpc -o force_size=on,subformat=fixed"},
		{"VHDX", "vhdx", "", convert + "vhdx -o block_size=1M"},
		{"VDI", "vdi", "", convert + "vdi"},
		{"OVA", "vmdk", "ova", makeOVA},
		{"OVA that was stored as raw", "raw", "ova", makeOVA},
		{"compressed qcow2", "qcow2", "compressed", "qemu-img convert -f raw -O qcow2 raw q; gzip -1 <q >out"},
		{"plain disk with the container ovf", "raw", "ovf", "cp raw out"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := prepared(t, s, stored(t, s, made(t, content, c.script), c.format, c.container)); !bytes.Equal(got, content) {
				t.Errorf("the base has %d bytes and begins with %.8q", len(got), got)
			}
		})
	}
	if left, _ := os.ReadDir(s.store.TempDir()); len(left) > 0 {
		t.Errorf("%s is left behind", left[0].Name())
	}
}

// A server that an earlier version built has no container in its record. Its overlay is based on the
// image's own bytes, and stays so when another server gets the disk inside.
func TestPrepare_ExistingServersKeepTheirBase(t *testing.T) {
	content, s := noise(1<<20), testStore(t, nil)
	ova := made(t, content, makeOVA)
	if !bytes.Equal(prepared(t, s, stored(t, s, ova, "raw", "ova")), content) || !bytes.Equal(prepared(t, s, stored(t, s, ova, "raw", "")), ova) {
		t.Error("the two bases were confused")
	}
}

// The geometry of a VHD rounds its size down. The end of the disk, where a GPT has its backup, is kept.
func TestPrepare_AVHDHasItsStatedSize(t *testing.T) {
	content, s := noise(1<<20), testStore(t, nil)
	file := made(t, content, "qemu-img convert -f raw -O vpc -o force_size=on,subformat=fixed raw out")
	footer := file[len(file)-512:]
	copy(footer[28:], "vpc ")
	copy(footer[56:], []byte{0, 30, 4, 17}) // cylinders, heads and sectors: 2,040 sectors of 2,048
	clear(footer[64:68])
	var sum uint32
	for _, b := range footer {
		sum += uint32(b)
	}
	binary.BigEndian.PutUint32(footer[64:], ^sum)
	if got := prepared(t, s, stored(t, s, file, "vhd", "")); !bytes.Equal(got, content) {
		t.Errorf("the base has %d bytes of %d", len(got), len(content))
	}
}

// What is exported from a volume passes the inspection and holds the same disk.
func TestPrepare_ReadsWhatVolumesExport(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img")
	content, s, dir := noise(1<<20), testStore(t, nil), t.TempDir()
	if err := os.WriteFile(dir+"/volume", content, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"vmdk", "vhd", "vhdx", "vdi"} {
		if err := disk.Export(t.Context(), dir+"/volume", disk.Raw, dir+"/"+format, disk.FormatOf(format)); err != nil {
			t.Fatal(err)
		}
		if got := prepared(t, s, stored(t, s, read(t, dir+"/"+format), format, "")); !bytes.Equal(got, content) {
			t.Errorf("%s: the base has %d bytes and begins with %.8q", format, len(got), got)
		}
	}
}

// An earlier version stored an OVA without looking inside. Its disk refers to another file.
func TestPrepare_InspectsBeforeItConverts(t *testing.T) {
	s := testStore(t, nil)
	ova := made(t, noise(1<<20), `qemu-img create -f qcow2 -F raw -b "$PWD/raw" d.qcow2; echo '<Envelope/>' >d.ovf; tar cf out d.ovf d.qcow2`)
	err := s.Prepare(t.Context(), stored(t, s, ova, "raw", "ova"), func(string) {})
	if cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), "backing file") {
		t.Error(err)
	}
}

// A small VMDK holds more than the node's disk has free. The conversion fails and leaves no file.
func TestPrepare_AFullDiskLeavesNothing(t *testing.T) {
	testenv.NeedRoot(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=8m"); err != nil {
		testenv.Missing(t, "cannot mount a tmpfs: %v", err)
	}
	defer syscall.Unmount(dir, 0)
	chunks, err := chunk.OpenStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer chunks.Close()
	s := NewStore(Config{Node: "here", Chunks: chunks})
	file := made(t, bytes.Repeat([]byte{1}, 16<<20), "qemu-img convert -f raw -O vmdk -o subformat=streamOptimized raw out")
	if err := s.Prepare(t.Context(), stored(t, s, file, "vmdk", ""), func(string) {}); cluster.CodeOf(err) != cluster.NoRoom {
		t.Error(err)
	}
	if left, _ := os.ReadDir(filepath.Join(dir, "base")); len(left) > 0 {
		t.Errorf("%s is left behind", left[0].Name())
	}
}
