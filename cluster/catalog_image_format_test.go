package cluster

import (
	"strings"
	"testing"
)

// A fixed VHD in an OVA is larger than its disk of 1 GiB. Once every node is upgraded, it fits a volume
// of that size, and volumes and instances record its container.
func TestImageFormats_FollowTheVersionGate(t *testing.T) {
	w := newTestCluster(t)
	old, _ := w.s.View().Image(disk)
	img := old.Clone()
	img.Format, img.Data.Size, img.Data.VirtualSize = ImageFormat{Disk: "vhd", Container: "ova"}, gib+512, gib
	w.do(&PutImage{Image: *img})
	volume := someVolume("v")
	volume.Volume.Source = &VolumeSource{Image: disk}

	w.knows(first, commandSet11-1)
	w.refuse(volume, Invalid, "smaller than the image")
	w.do(create("before", first))
	if w.instance("before").Images[0].Container != "" {
		t.Errorf("before the upgrade: %+v", w.instance("before").Images)
	}

	w.knows(first, commandSet11)
	w.do(volume)
	w.do(create("after", first))
	clone := someVolume("clone")
	clone.Volume.Source = &VolumeSource{Volume: "v"}
	w.do(clone)
	for _, got := range []string{w.instance("after").Images[0].Container, w.volume("v").Source.Container, w.volume("clone").Source.Container} {
		if got != "ova" {
			t.Errorf("the container is %q", got)
		}
	}
	for format, says := range map[ImageFormat]string{
		{Disk: "raw", Container: "docker"}: "container format docker", {Disk: "ploop", Container: "bare"}: "disk format ploop",
	} {
		img.Format = format
		if err := w.s.View().CheckImageFormat(img); CodeOf(err) != Invalid || !strings.Contains(err.Error(), says) {
			t.Errorf("%+v: %v", format, err)
		}
	}
}
