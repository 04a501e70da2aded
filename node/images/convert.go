package images

import (
	"context"
	"errors"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/disk"
	virtimage "github.com/kilonova/kilonova/virt/image"
)

// convertedSuffix ends the name of a base image that holds the raw disk from inside an image. The
// base image with the suffix "raw" holds the image's own bytes, and older servers may depend on it.
const convertedSuffix = "disk"

// errPlain means that an image can be used as it is, although its container format names an archive.
var errPlain = errors.New("the image is a plain disk")

// base is a file that the disks of guests can be based on.
type base struct{ path, format string }

// materialize returns the base image of img, and creates it from the local chunks if necessary.
func (s *Store) materialize(ctx context.Context, img cluster.BootImage) (base, error) {
	converted := cluster.ImageFormat{Disk: img.Format}.Converted()
	if (img.Part == cluster.BootDisk || img.Part == cluster.BootCDROM) && (converted || img.Container != "") {
		path, err := s.store.Derive(ctx, img.Root, convertedSuffix, func(temp string) error { return s.convert(ctx, img, temp) })
		if !errors.Is(err, errPlain) {
			return base{path, string(disk.Raw)}, err
		}
	}
	format := baseFormat(img.Format)
	path, err := s.store.Materialize(ctx, img.Root, format)
	return base{path, format}, err
}

// convert writes the disk in an image to path. It inspects the image again, because an earlier
// version may have stored it without looking inside.
func (s *Store) convert(ctx context.Context, img cluster.BootImage, path string) error {
	data, err := s.store.Open(img.Root)
	if err != nil {
		return err
	}
	unpacker := s.Unpacker()
	found, err := unpacker.Open(ctx, data, data.Size(), virtimage.Format(img.Format))
	if err != nil {
		return err
	}
	defer found.Close()
	format := disk.FormatOf(string(found.Format))
	if found.Archive == "" && (format == disk.Raw || format == disk.QCOW2) {
		return errPlain
	}
	file, err := os.CreateTemp(unpacker.Dir, "convert-*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	if err := errors.Join(unpacker.Save(ctx, found, file), file.Close(), found.Close()); err != nil {
		return err
	}
	return disk.ConvertUntrusted(ctx, file.Name(), format, found.Info.VirtualSize, path)
}

// Unpacker returns an unpacker that works on the store's file system and leaves its reserve free.
func (s *Store) Unpacker() virtimage.Unpacker {
	dir := s.store.TempDir()
	return virtimage.Unpacker{Dir: dir, RawIsAny: true, Reserve: func(bytes int64) error {
		err := disk.CheckFreeSpace(dir, bytes)
		if errors.Is(err, disk.ErrFull) {
			return cluster.Errorf(cluster.NoRoom, "the disk of node %s is full", s.self)
		}
		return err
	}}
}
