package audit

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
)

// What two hosts have of one server and of two volumes is paired. A copy that does not count, or whose disk a guest may have written to since it ended, is no twin.
func TestTwins_PairWhatShouldBeEqual(t *testing.T) {
	server := []Spot{{"a", "instances/" + oneID + "/disks-4/disk.root"}, {"b", "instances/" + oneID + "/disks-5/disk.root"}}
	data := []Spot{{"a", "volumes/" + dataVolume}, {"b", "volumes/" + dataVolume + "-1"}}
	loose := []Spot{{"a", "volumes/" + looseVolume}, {"b", "volumes/" + looseVolume + "-1"}}
	for name, tc := range map[string]struct {
		change func(a *Account)
		want   [][]Spot
	}{
		"all is well":          {func(*Account) {}, [][]Spot{server, data, loose}},
		"the guest is paused":  {func(a *Account) { a.Servers[0].Status = "PAUSED" }, [][]Spot{server, data, loose}},
		"the guest is off":     {func(a *Account) { a.Servers[0].Status = "SHUTOFF" }, [][]Spot{loose}},
		"the copy is filled":   {func(a *Account) { a.Servers[0].Copy.State = cluster.ReplicaBuilding }, [][]Spot{loose}},
		"the volume is copied": {func(a *Account) { a.Volumes[1].Status = "in-use" }, [][]Spot{server, data}},
	} {
		account, a, b := twoHosts(t)
		for name, h := range map[string]*fakeHost{"a": a, "b": b} {
			if err := account.Look(t.Context(), name, h); err != nil {
				t.Fatal(err)
			}
		}
		tc.change(account)
		var got [][]Spot
		for _, w := range account.Twins() {
			got = append(got, []Spot{w.Disk, w.Copy})
		}
		if !slices.EqualFunc(got, tc.want, slices.Equal[[]Spot]) {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// Two disks are equal, though one says less of what it lies over. Then one byte differs.
func TestCompare_FindsAByteThatDiffers(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img")
	const size = 1 << 20
	a, b := &fakeHost{dir: t.TempDir()}, &fakeHost{dir: t.TempDir()}
	volume := Twin{Disk: Spot{"a", "volumes/v"}, Copy: Spot{"b", "volumes/v-1"}}
	root := Twin{Disk: Spot{"a", "instances/i/disks-1/disk.root"}, Copy: Spot{"b", "instances/i/disks-2/disk.root"}, Overlay: true}
	a.has(t, "volumes/v/disk", "base/image", root.Disk.File)
	b.has(t, "volumes/v-1/disk", "base/image", root.Copy.File)
	write := func(h *fakeHost, file string, at int64, text string) {
		f, err := os.OpenFile(filepath.Join(h.dir, h.DataDir(), file), os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteAt([]byte(text), at); err != nil {
			t.Fatal(err)
		}
		if err := f.Truncate(size); err != nil {
			t.Fatal(err)
		}
	}
	for h, overlay := range map[*fakeHost]string{a: root.Disk.File, b: root.Copy.File} {
		write(h, "base/image", 9, "system")
		out, err := exec.CommandContext(t.Context(), "qemu-img", "create", "-q", "-u", "-f", "qcow2", "-F", "raw", "-b", "/data/base/image", filepath.Join(h.dir, h.DataDir(), overlay), "1M").CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	write(a, "volumes/v/disk", 7, "record")
	write(b, "volumes/v-1/disk", 7, "record")
	for _, w := range []Twin{volume, root} {
		if err := w.Compare(t.Context(), a, b); err != nil {
			t.Error(err)
		}
	}
	write(b, "volumes/v-1/disk", 7, "recore")
	write(b, "base/image", 9, "systen")
	for _, w := range []Twin{volume, root} {
		if err := w.Compare(t.Context(), a, b); err == nil {
			t.Errorf("%s differs in a byte, and that is not found", w.Disk.File)
		}
	}
}

// A resynchronization skips a block that the guest wrote, or leaves a block of the old copy where the
// guest's disk reads the base image. The checker finds both.
func TestCompare_FindsASkippedBlockAndAStaleOne(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img", "qemu-io")
	for name, tc := range map[string]struct {
		disk, replica string
		equal         bool
	}{
		"both have the block": {"write -P 7 64k 4k", "write -P 7 64k 4k", true},
		"a skipped block":     {"write -P 7 64k 4k", "flush", false},
		"a stale block":       {"flush", "write -P 9 128k 4k", false},
		"an outdated block":   {"write -P 7 64k 4k", "write -P 9 64k 4k", false},
	} {
		a, b := &fakeHost{dir: t.TempDir()}, &fakeHost{dir: t.TempDir()}
		root := Twin{Disk: Spot{"a", "instances/i/disk.root"}, Copy: Spot{"b", "instances/i/disk.root"}, Overlay: true}
		for h, write := range map[*fakeHost]string{a: tc.disk, b: tc.replica} {
			h.has(t, "base/image", root.Disk.File)
			const script = `truncate -s 1M base/image && qemu-img create -q -f qcow2 -F raw -b "$PWD/base/image" "$0" &&
				qemu-io -c "$1" "$0" && qemu-img rebase -u -F raw -b /data/base/image "$0"`
			cmd := exec.CommandContext(t.Context(), "sh", "-c", script, root.Disk.File, write)
			cmd.Dir = filepath.Join(h.dir, h.DataDir())
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		}
		if err := root.Compare(t.Context(), a, b); tc.equal != (err == nil) || err != nil && !strings.Contains(err.Error(), "mismatch") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
