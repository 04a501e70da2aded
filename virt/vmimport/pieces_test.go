package vmimport

import (
	"archive/tar"
	"bytes"
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
)

// newXVA packs a disk with the sectors A, zeros, B, zeros and C. An empty block comes before B.
func newXVA() []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	add := func(name string, data []byte) {
		must(0, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(data))}))
		must(w.Write(data))
	}
	add("ova.xml", must(os.ReadFile("testdata/ova.xml")))
	for i, fill := range []string{"A", "-", "", "B", "-", "C"} {
		name, data := fmt.Sprintf("Ref:3/%08d", i), bytes.Repeat([]byte(fill), 512)
		if fill == "-" {
			continue
		}
		if add(name, data); i == 0 {
			add(name+".checksum", fmt.Appendf(nil, "%x", sha1.Sum(data)))
		} else {
			add(name+".xxhash", fmt.Appendf(nil, "%016X", xxhash.Sum64(data)))
		}
	}
	return b.Bytes()
}

// Each block arrives at its place. An archive that is cut anywhere, or has a changed block, is not read.
func TestXVA_IsReadExactlyOrNotAtAll(t *testing.T) {
	path, whole := filepath.Join(t.TempDir(), "a.xva"), newXVA()
	read := func(archive []byte) (*Machine, string) {
		must(0, os.WriteFile(path, archive, 0o600))
		all, err := ReadFile(t.Context(), path, nil)
		if err != nil || len(all[0].Refusals) > 0 {
			return nil, ""
		}
		data := make([]byte, 2558)
		if _, err := must(all[0].Disks[0].Open(t.Context())).ReadAt(data, 1); err != nil {
			return nil, err.Error()
		}
		return all[0], string(data)
	}
	m, got := read(whole)
	want := ""
	for _, fill := range "A\x00B\x00C" {
		want += strings.Repeat(string(fill), 512)
	}
	if got != want[1:2559] {
		t.Fatalf("the disk holds %q", got)
	}
	expectFacts(t, m, "hw_cpu_cores:2 hw_disk_bus:ide hw_machine_type:pc hw_vif_model:e1000;LinkDown:true;snapshots;imported: VGPUs.")
	for size := 0; size < len(whole); size += 256 {
		if m, _ := read(whole[:size]); m != nil {
			t.Errorf("the first %d bytes are accepted", size)
		}
	}
	for _, fill := range []string{"AAAA", "BBBB"} {
		if _, got := read(bytes.Replace(whole, []byte(fill), []byte("xxxx"), 1)); !strings.Contains(got, "checksum") {
			t.Errorf("a damaged block gives %q", got)
		}
	}
}

const splitDisk = `qemu-img create -f vmdk -o subformat=twoGbMaxExtent%s shop-disk1.vmdk 3G
	qemu-io -t unsafe -c 'write -P 66 2G 64k' -c 'write -P 65 2147483646 3' shop-disk1.vmdk;`

// A folder's disk is read across the border between two of its files.
func TestVMX_ReadsASplitDisk(t *testing.T) {
	for _, kind := range []string{"Sparse", "Flat"} {
		m := must(ReadFile(t.Context(), newSource(t, fmt.Sprintf(splitDisk, kind)), nil))[0]
		if len(m.Refusals) > 0 {
			t.Fatal(m.Refusals)
		}
		c, got := must(m.Disks[0].Open(t.Context())), make([]byte, 5)
		if must(c.ReadAt(got, 2<<30-3)); string(got) != "\x00AAAB" || m.Disks[0].Bytes != 3<<30 || kind == "Sparse" && c.Remaining(0) != 128<<10 {
			t.Errorf("%s: %q in %v", kind, got, c.Data)
		}
	}
}

// No name leads out of the folder, and an incomplete disk or a snapshot is refused.
func TestVMX_Refuses(t *testing.T) {
	for script, want := range map[string]string{
		`mv shop-disk1* ..; sed -i 's|"shop-disk1|"..\\shop-disk1|' shop.vmx`:                               "outside the descriptor's folder",
		`mv *s002.vmdk ..; ln -s ../*s002.vmdk .`:                                                           "outside the descriptor's folder",
		`sed -i 's|"shop-disk1-s002|"../shop-disk1-s002|' shop-disk1.vmdk`:                                  "outside its folder",
		`truncate -s -512 *s002.vmdk`:                                                                       "truncated",
		`qemu-img create -f vmdk -F vmdk -b "shop data.vmdk" shop-disk1.vmdk`:                               "scsi0:2 cannot be read",
		`mkdir data; mv shop-disk1.vmdk *s001.vmdk data; sed -i 's|"shop-disk1|"data/shop-disk1|' shop.vmx`: "is not beside the descriptor",
		`mkdir shop.vmx.lck`: "Shut it down",
	} {
		expectFacts(t, must(ReadFile(t.Context(), newSource(t, fmt.Sprintf(splitDisk, "Sparse")+script), nil))[0], want)
	}
}

func checkPieces(t *testing.T, all pieces, fileBytes int) {
	var end int64
	for _, p := range all {
		if p.Offset < end || p.Length <= 0 || p.at+p.Length > int64(fileBytes) {
			t.Fatalf("%+v is out of order, or outside the file", p)
		}
		end = p.Offset + p.Length
	}
}

func FuzzXVAArchive(f *testing.F) {
	f.Add(newXVA())
	f.Fuzz(func(t *testing.T, b []byte) {
		_, disks, _ := parseXVAArchive(t.Context(), io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b))), nil)
		for _, d := range disks {
			checkPieces(t, d.blocks, len(b))
		}
	})
}

func FuzzSparseExtent(f *testing.F) {
	seed := make([]byte, 7*512)
	must(binary.Encode(seed, binary.LittleEndian, sparseHeader{Magic: [4]byte([]byte("KDMV")), Capacity: 1, Grain: 128, TableEntries: 512, Directory: 1}))
	seed[512], seed[1024] = 2, 6
	f.Add(seed, uint32(1))
	f.Fuzz(func(t *testing.T, b []byte, sectors uint32) {
		all, _ := parseSparseExtent(io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b))), int64(sectors)*512)
		checkPieces(t, all, len(b))
	})
}
