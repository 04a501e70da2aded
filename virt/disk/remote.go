package disk

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

// IsRBD reports whether a location is the URI of a Ceph RBD image. The functions that read an image
// accept one in place of a path.
func IsRBD(location string) bool { return nbd.IsRBD(location) }

// checkSource is checkPaths for an image that is only read, and that need not be a file.
func checkSource(location string) error {
	if IsRBD(location) || strings.HasPrefix(location, "nbd+unix://") {
		return nil
	}
	return checkPaths(location)
}

// FileOptions returns the image options that name the file or the RBD image under a format driver.
func FileOptions(location string) string { return nbd.FileOptions(location) }

// DataBytes returns about how much space a sparse copy of a raw image takes.
func DataBytes(ctx context.Context, from string) (bytes int64, err error) {
	err = Source{Location: from, Format: string(Raw)}.read(ctx, func(r virt.ExportedDisk) error {
		bytes = Length(r.Extents)
		return nil
	})
	return bytes, err
}

// CheckRBDDriver returns an error unless QEMU can open RBD images.
func CheckRBDDriver(ctx context.Context) error {
	out, err := run(ctx, quick, "--help")
	if err != nil {
		return err
	}
	if !regexp.MustCompile(`\srbd\s`).Match(out) {
		return errors.New("QEMU has no RBD driver: install the Debian package qemu-block-extra")
	}
	return nil
}
