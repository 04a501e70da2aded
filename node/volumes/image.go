package volumes

import (
	"context"
	"fmt"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/disk"
)

// sourceImage describes the image that a volume is created from.
func sourceImage(view *cluster.View, s *cluster.VolumeSource) cluster.BootImage {
	img := cluster.BootImage{Part: cluster.BootDisk, Image: s.Image, Root: s.Root, Format: s.Format, Container: s.Container}
	// A volume gets its file at its first use, so its record may be from a version that did not
	// record containers.
	if i, ok := view.Image(s.Image); ok && img.Container == "" && i.Data != nil && i.Data.Root == s.Root && i.Format.Wrapped() {
		img.Container = i.Format.Container
	}
	return img
}

// baseImage makes the disk inside a volume's image readable on this node.
func (l *Loop) baseImage(ctx context.Context, view *cluster.View, vol *cluster.Volume) (Source, error) {
	s := vol.Source
	img := sourceImage(view, s)
	path, format, ok := l.cfg.Images.Base(img)
	if !ok {
		if err := l.cfg.Images.Prepare(ctx, img, func(string) {}); err != nil {
			return Source{}, fmt.Errorf("fetch image %s: %w", s.Image, err)
		}
		if path, format, ok = l.cfg.Images.Base(img); !ok {
			return Source{}, cluster.Errorf(cluster.Unavailable, "image %s is not on this node yet", s.Image)
		}
	}
	// Versions that did not record containers recorded the size of an archive as the size of the disk.
	if info, err := os.Stat(path); err == nil && format == string(disk.Raw) && info.Size() > vol.SizeGiB*bytesPerGiB {
		return Source{}, cluster.Errorf(cluster.Invalid, "the disk in image %s has %d bytes, which is more than the volume's %d GiB",
			s.Image, info.Size(), vol.SizeGiB)
	}
	return Source{Location: path, Format: format}, nil
}
