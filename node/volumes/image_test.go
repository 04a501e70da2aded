package volumes

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/virt/disk"
)

// unpackedOVA has the disk of an OVA, and nothing for an image without that container.
type unpackedOVA struct{ path string }

func (u unpackedOVA) Base(img cluster.BootImage) (path, format string, ok bool) {
	return u.path, "raw", img.Container == "ova"
}

func (unpackedOVA) Prepare(context.Context, cluster.BootImage, func(string)) error { return nil }

// An earlier version recorded a volume from an OVA without the container, and took the archive's size
// for the disk's. The volume gets the disk inside, unless that is too large for it.
func TestBaseImage_UnpacksForOlderRecords(t *testing.T) {
	c, path := resttest.NewCloud(t), filepath.Join(t.TempDir(), "disk")
	if err := disk.CreateRaw(path, 2*bytesPerGiB); err != nil {
		t.Fatal(err)
	}
	c.Must(&cluster.PutImage{Image: cluster.Image{ID: "i", Status: cluster.ImageActive, Visibility: cluster.Public,
		Format: cluster.ImageFormat{Disk: "raw", Container: "ova"}, Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 1}}})
	l := &Loop{cfg: Config{Images: unpackedOVA{path}}}
	vol := &cluster.Volume{SizeGiB: 2, Source: &cluster.VolumeSource{Image: "i", Root: cluster.Hash{1}, Format: "raw"}}
	if from, err := l.baseImage(t.Context(), c.Local(), vol); err != nil || from.Location != path {
		t.Errorf("the source is %+v: %v", from, err)
	}
	vol.SizeGiB = 1
	if _, err := l.baseImage(t.Context(), c.Local(), vol); err == nil || !strings.Contains(err.Error(), "more than the volume's 1 GiB") {
		t.Errorf("a volume that is too small: %v", err)
	}
}
