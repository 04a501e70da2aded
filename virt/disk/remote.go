package disk

import (
	"context"
	"errors"
	"fmt"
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

// Transfer describes a copy into an RBD image.
type Transfer struct {
	From string
	As   Format
	To   string // the URI of a new image that is at least as large as the source

	// With a Passphrase, the source is decrypted if Decrypt is set. Otherwise the data is encrypted
	// into the LUKS container that To already is.
	Passphrase []byte
	Decrypt    bool
}

// CopyToRBD writes an image into an RBD image. The data is in Ceph when it returns.
func CopyToRBD(ctx context.Context, t Transfer) error {
	if !IsRBD(t.To) {
		return fmt.Errorf("a copy to %q is not supported", t.To)
	}
	from, to := Source{Location: t.From, Format: string(t.As)}, Target{Location: t.To, Secret: t.Passphrase}
	if t.Decrypt && t.Passphrase != nil {
		from.Encrypted, from.Secret, to.Secret = true, t.Passphrase, nil
	}
	return from.read(ctx, func(r virt.ExportedDisk) error { return to.fill(ctx, r) })
}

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
