package image

import (
	"cmp"
	"context"
	"io"

	"github.com/kilonova/kilonova/cluster"
	virtimage "github.com/kilonova/kilonova/virt/image"
)

// unpackingStore is a Store that provides space in which archives are unpacked for inspection.
// With another Store, the system's temporary directory is used.
type unpackingStore interface {
	Unpacker() virtimage.Unpacker
}

// diskSize checks data against the formats of its record, and returns the size of the disk in it, or 0
// if that is not known.
func (s *server) diskSize(ctx context.Context, f cluster.ImageFormat, data io.ReaderAt, size int64) (int64, error) {
	claimed := virtimage.Format(f.Disk)
	switch {
	case f.Container == "docker" && claimed == virtimage.Raw && size > 0:
		info, err := virtimage.Inspect(data, size)
		info.Kind = "" // A container image is an archive. No disk is ever made from it.
		return size, cmp.Or(err, virtimage.Check(claimed, info))
	case !f.Wrapped() || size == 0 || claimed == virtimage.AKI || claimed == virtimage.ARI:
		return inspect(f.Disk, data, size)
	}
	unpacker := virtimage.Unpacker{RawIsAny: true}
	if store, ok := s.Store.(unpackingStore); ok {
		unpacker = store.Unpacker()
	}
	disk, err := unpacker.Open(ctx, data, size, claimed)
	if err != nil {
		return 0, err
	}
	defer disk.Close()
	return disk.Info.VirtualSize, nil
}

// checkUnsigned refuses data for an image that asks Glance to verify a signature. Like Glance, it
// ignores the properties unless all of them are set.
func checkUnsigned(i *cluster.Image) error {
	for _, suffix := range []string{"", "_hash_method", "_key_type", "_certificate_uuid"} {
		if i.Properties["img_signature"+suffix] == "" {
			return nil
		}
	}
	return cluster.Errorf(cluster.Invalid, "The property img_signature is not supported, because signatures are not verified: remove it.")
}
