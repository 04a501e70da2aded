package disk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// rbdURI matches the URIs of Ceph RBD images that this package accepts: a pool, optionally a
// namespace, an image, optionally a snapshot, a user, and a configuration file in which a backslash
// escapes the next character.
var rbdURI = regexp.MustCompile(`^rbd:([\w.-]+)/(?:([\w.-]+)/)?([\w.-]+)(?:@([\w.-]+))?:id=([\w.-]+):conf=(/(?:[^\\:]|\\.)+)$`)

// IsRBD reports whether a location is the URI of a Ceph RBD image. The functions that read an image
// accept one in place of a path.
func IsRBD(location string) bool { return rbdURI.MatchString(location) }

// checkSource is checkPaths for an image that is only read, and that need not be a file.
func checkSource(location string) error {
	if IsRBD(location) || strings.HasPrefix(location, "nbd+unix://") {
		return nil
	}
	return checkPaths(location)
}

// luksOptions returns the image options that open a LUKS container with the secret sec0.
func luksOptions(location string) string {
	return "driver=luks,key-secret=sec0," + FileOptions(location)
}

// FileOptions returns the image options that name the file or the RBD image under a format driver.
// In image options, QEMU does not take a file name for a URI.
func FileOptions(location string) string {
	m := rbdURI.FindStringSubmatch(location)
	if m == nil {
		return "file.filename=" + escapeOption(location)
	}
	options := fmt.Sprintf("file.driver=rbd,file.pool=%s,file.image=%s,file.user=%s,file.conf=%s",
		m[1], m[3], m[5], escapeOption(strings.ReplaceAll(m[6], `\`, "")))
	if m[2] != "" {
		options += ",file.namespace=" + m[2]
	}
	if m[4] != "" {
		options += ",file.snapshot=" + m[4]
	}
	return options
}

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
	if err := checkSource(t.From); err != nil {
		return err
	}
	if !IsRBD(t.To) || !readable(t.As) {
		return fmt.Errorf("a copy from format %q to %q is not supported", t.As, t.To)
	}
	convert := func(args ...string) error {
		// With a cache, a write that fails while the image is being closed would go unnoticed.
		options := []string{"convert", "-q", "-n", "-W", "-t", "none"}
		_, err := run(ctx, copyLimits(workSize(ctx, t.From, t.As)), append(options, args...)...)
		return err
	}
	if t.Passphrase == nil {
		return convert("--target-is-zero", "-f", string(t.As), "-O", string(Raw), "--", t.From, t.To)
	}
	return withSecret(t.Passphrase, func(object string) error {
		if t.Decrypt {
			return convert("--object", object, "--target-is-zero", "-O", string(Raw), "--image-opts", "--", luksOptions(t.From), t.To)
		}
		return convert("--object", object, "-f", string(t.As), "--target-image-opts", "--", t.From, luksOptions(t.To))
	})
}

// DataBytes returns about how much space a sparse copy of a raw image takes.
func DataBytes(ctx context.Context, from string) (int64, error) {
	if err := checkSource(from); err != nil {
		return 0, err
	}
	out, err := run(ctx, long, "measure", "--output=json", "-f", string(Raw), "-O", string(QCOW2), "--", from)
	if err != nil {
		return 0, err
	}
	var size struct {
		Required int64 `json:"required"`
	}
	if err := json.Unmarshal(out, &size); err != nil || size.Required <= 0 {
		return 0, errors.Join(errors.New("qemu-img did not report the required size"), err)
	}
	return size.Required, nil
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
