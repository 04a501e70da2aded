package volumes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/virt"
)

// database makes a server that boots from one volume and has another.
func (h *volumeHost) database() (in cluster.InstanceID, volumes []cluster.VolumeID) {
	h.t.Helper()
	var disks []cluster.NewVolume
	for i := range 2 {
		id := cluster.VolumeID(rest.NewUUID())
		volumes = append(volumes, id)
		disks = append(disks, cluster.NewVolume{New: &cluster.Volume{ID: id, SizeGiB: 1, Type: "local"},
			Attachment: cluster.Attachment{ID: cluster.AttachmentID(rest.NewUUID()), Boot: i == 0, DeleteOnTermination: true}})
	}
	in = h.server(disks...)
	for _, id := range volumes {
		h.status(id, cluster.VolumeInUse)
	}
	return in, volumes
}

// save asks for an image of a server, and tells the files that its snapshots will have.
func (h *volumeHost) save(in cluster.InstanceID, volumes []cluster.VolumeID) (image cluster.ImageID, files []string) {
	h.t.Helper()
	image = cluster.ImageID(rest.NewUUID())
	o := &cluster.CaptureVolumes{ID: in, By: cluster.By{Project: h.Projs["demo"], User: h.Users["demo"]}, What: cluster.OpSnapshot, Together: true,
		Image: cluster.Image{ID: image, Name: "saved", Visibility: cluster.Private}}
	for _, v := range volumes {
		id := rest.NewUUID()
		o.Snapshots = append(o.Snapshots, cluster.NamedSnapshot{Volume: v, ID: cluster.SnapshotID(id)})
		files = append(files, filepath.Join(h.dir, "volumes", id, "snapshot.raw"))
	}
	h.Must(o)
	return image, files
}

// lastLine reads what a simulated guest put at the beginning of a raw disk.
func lastLine(t *testing.T, path string) string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	head := make([]byte, 4096)
	if _, err := f.Read(head); err != nil {
		t.Fatal(err)
	}
	text := strings.TrimRight(string(head), "\x00\n")
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// A database writes each entry to its log, on one volume, and then to its data, on another. An image of the server shows both as they were at one moment.
func TestVolumes_OfOneServerAreCopiedAtOneMoment(t *testing.T) {
	h := newVolumeHost(t)
	in, volumes := h.database()
	ctx, stop := context.WithCancel(t.Context())
	var guest sync.WaitGroup
	guest.Go(func() {
		for n := 1; ctx.Err() == nil; n++ {
			for _, v := range volumes {
				if err := h.sim.GuestPut(in, virt.DiskID(v), fmt.Sprint(n)); err != nil {
					t.Error(err)
					return
				}
			}
		}
	})
	image, files := h.save(in, volumes)
	h.until("the image is whole", func(v *cluster.View) bool { img, ok := v.Image(image); return ok && img.Status == cluster.ImageActive })
	stop()
	guest.Wait()
	var log, data int
	fmt.Sscan(lastLine(t, files[0]), &log)
	fmt.Sscan(lastLine(t, files[1]), &data)
	if log < 1 || data > log || data < log-1 {
		t.Errorf("the log ends with entry %d, and the data with entry %d", log, data)
	}
}

// The node lost its power when one of two snapshots had its name and the other did not. What would be copied now is of another moment, so both
// are taken again.
func TestVolumes_HalfAMomentIsNone(t *testing.T) {
	h := newVolumeHost(t)
	in, volumes := h.database()
	for _, v := range volumes {
		if err := h.sim.GuestPut(in, virt.DiskID(v), "now"); err != nil {
			t.Fatal(err)
		}
	}
	h.stop()
	image, files := h.save(in, volumes)
	if err := os.MkdirAll(filepath.Dir(files[1]), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(files[1], []byte("an earlier moment"), 0o600); err != nil {
		t.Fatal(err)
	}
	h.run()
	h.until("the image is whole", func(v *cluster.View) bool { img, ok := v.Image(image); return ok && img.Status == cluster.ImageActive })
	for _, path := range files {
		if got := lastLine(t, path); got != "now" {
			t.Errorf("%s holds %q", path, got)
		}
	}
	h.status(volumes[0], cluster.VolumeInUse)
}
