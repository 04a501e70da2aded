package volumes

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// A server boots from a volume, has another, and writes to both. It is rebuilt from an image, while the daemon dies and comes back. Then the first volume
// holds the image, under the ID that it had, nothing is left of what it held before, and the other one is as it was.
func TestVolumes_RebuildMakesTheBootVolumeAnew(t *testing.T) {
	h := newVolumeHost(t)
	in, volumes := h.database()
	for _, v := range volumes {
		if err := h.sim.GuestPut(in, virt.DiskID(v), "of the guest"); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "image")
	if err := os.WriteFile(path, append([]byte("image"), make([]byte, 1<<20-5)...), 0o600); err != nil {
		t.Fatal(err)
	}
	const image cluster.ImageID = "33333333-3333-4333-8333-333333333333"
	h.Must(&cluster.PutImage{Image: cluster.Image{ID: image, Owner: h.Projs["demo"], Name: "i", Status: cluster.ImageActive,
		Visibility: cluster.Private, Format: cluster.ImageFormat{Disk: "raw", Container: "bare"},
		Data: &cluster.ImageData{Root: cluster.Hash{9}, Size: 1 << 20, VirtualSize: 1 << 20}}})
	boots := h.boots(in)
	h.Must(&cluster.RebuildInstance{ID: in, By: cluster.By{Project: h.Projs["demo"], User: h.Users["demo"]}, Boot: cluster.BootSource{Volume: true}, Reimage: image})
	h.stop()
	come := slowImage{path: path, let: make(chan struct{})}
	close(come.let)
	h.images = come
	h.run()
	h.until("the server runs again", func(v *cluster.View) bool {
		now, _ := v.Instance(in)
		return now.Status.VM == cluster.VMActive && now.Status.Task == cluster.TaskNone && h.boots(in) != boots
	})
	for i, want := range []string{"image", "KILONOVA"} {
		files, err := filepath.Glob(filepath.Join(h.dir, "volumes", string(volumes[i]), "*"))
		if err != nil || len(files) != 1 {
			t.Fatalf("volume %d has the files %v, %v", i, files, err)
		}
		f, err := os.Open(files[0]) // It has 1 GiB, which the race detector would multiply.
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 16)
		if _, err := f.ReadAt(b, 0); err != nil || !strings.HasPrefix(string(b), want) {
			t.Errorf("volume %d begins with %q, %v", i, b, err)
		}
		f.Close()
	}
	slices.Sort(volumes)
	if got := h.disks(in); got != string(volumes[0]+","+volumes[1]) {
		t.Errorf("the guest has %q", got)
	}
}

// boots tells one boot of a guest from another.
func (h *volumeHost) boots(in cluster.InstanceID) uint64 {
	held, _ := h.sim.Look(in)
	return held.Domain.Stamp.Epoch
}

// The image of a rebuild cannot be had. The server says why, instead of waiting for ever.
func TestVolumes_RebuildThatFailsIsTold(t *testing.T) {
	h := newVolumeHost(t)
	in, volumes := h.database()
	const image cluster.ImageID = "33333333-3333-4333-8333-333333333333"
	h.Must(&cluster.PutImage{Image: cluster.Image{ID: image, Owner: h.Projs["demo"], Name: "i", Status: cluster.ImageActive,
		Visibility: cluster.Private, Format: cluster.ImageFormat{Disk: "raw", Container: "bare"},
		Data: &cluster.ImageData{Root: cluster.Hash{9}, Size: 1 << 20, VirtualSize: 1 << 20}}})
	h.Must(&cluster.RebuildInstance{ID: in, By: cluster.By{Project: h.Projs["demo"], User: h.Users["demo"]}, Boot: cluster.BootSource{Volume: true}, Reimage: image})
	h.until("the server is in error", func(v *cluster.View) bool {
		now, _ := v.Instance(in)
		return now.Status.VM == cluster.VMError && strings.Contains(now.Status.Fault.Details, "could not be created")
	})
	h.status(volumes[0], cluster.VolumeError)
}
