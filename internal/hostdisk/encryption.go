package hostdisk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// keyFile has the key that unlocks an encrypted host's disks without its TPM. It can be a link.
const keyFile = "/etc/kilonova/recovery-key"

// wellFormedKey is too long to guess, so the pools need no slow derivation of their keys.
var wellFormedKey = lazyregexp.New(`^[!-~]{32,200}$`)

// RecoveryKey returns the host's recovery key, or "" if it has none. A key that lies on a plain disk is an error.
func (h *Host) RecoveryKey() (string, error) {
	if _, err := os.Lstat(h.root + keyFile); errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	text, err := os.ReadFile(h.root + keyFile)
	path, _ := filepath.EvalSymlinks(h.root + keyFile)
	switch text = bytes.TrimRight(text, " \t\r\n"); {
	case err != nil:
		return "", err
	case !wellFormedKey.Match(text):
		return "", fmt.Errorf("%s must have 32 to 200 characters without spaces", keyFile)
	case !h.IsEncrypted(path):
		return "", fmt.Errorf("%s is not on an encrypted disk", keyFile)
	}
	return string(text), nil
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// IsEncrypted reports whether a path without links is on a file system that has dm-crypt below all of it. It does
// not touch that file system, which may hang.
func (h *Host) IsEncrypted(path string) bool {
	device, _ := h.fileSystemOf(path)
	return h.isEncryptedDevice(device)
}

// IsPlain reports whether what is written to a path without links is neither encrypted nor only in memory.
func (h *Host) IsPlain(path string) bool {
	device, kind := h.fileSystemOf(path)
	return kind != "tmpfs" && !h.isEncryptedDevice(device)
}

func (h *Host) fileSystemOf(path string) (device, kind string) {
	text, _ := os.ReadFile(h.root + "/proc/self/mounts")
	var innermost string
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 2 {
			if at := mountOf(path, []string{mountEscapes.Replace(f[1])}); at != "" && len(at) >= len(innermost) { // A later mount hides an earlier one.
				device, kind, innermost = f[0], f[2], at
			}
		}
	}
	return device, kind
}

// HasPlainSwap reports whether the kernel may write guests' memory to a plain disk.
func (h *Host) HasPlainSwap() bool {
	text, _ := os.ReadFile(h.root + "/proc/swaps")
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) < 2 || strings.HasPrefix(f[0], "/dev/zram") {
			continue
		}
		if f[1] == "partition" && !h.isEncryptedDevice(f[0]) || f[1] == "file" && !h.IsEncrypted(mountEscapes.Replace(f[0])) {
			return true
		}
	}
	return false
}

func (h *Host) isEncryptedDevice(device string) bool {
	if !strings.HasPrefix(device, "/dev/") {
		return false
	}
	device = h.resolve(device)
	id, below := h.attribute(device, "dm/uuid"), h.related(device, "slaves")
	return strings.HasPrefix(id, "CRYPT-LUKS") || strings.HasPrefix(id, "CRYPT-PLAIN") ||
		len(below) > 0 && !slices.ContainsFunc(below, func(d string) bool { return !h.isEncryptedDevice(d) })
}

// resolve follows the link to a device, such as one in /dev/mapper.
func (h *Host) resolve(device string) string {
	if target, err := filepath.EvalSymlinks(h.root + device); err == nil {
		return target
	}
	return device
}
