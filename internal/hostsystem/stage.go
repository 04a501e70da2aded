package hostsystem

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/durable"
)

const (
	// MaxPackageBytes is about ten times the size of Kilonova's package.
	MaxPackageBytes = 256 << 20

	// stagedFor is how long a package is safe from the staging of another one.
	stagedFor = time.Hour
)

// Staged returns the path of the package that was staged under an ID.
func (h *Host) Staged(id string) string { return filepath.Join(h.Staging, filepath.Base(id)+".deb") }

// CheckConsent returns an error unless this host takes packages. A package runs its scripts as root, so
// it needs the file Consent unless it comes from root on a node.
func (h *Host) CheckConsent(fromRoot bool) error {
	if h.Unmanaged {
		return errUnmanaged
	}
	if _, err := os.Stat(h.Consent); err != nil && !fromRoot {
		return fmt.Errorf(`it takes packages through the API only if root has created the file %s. `+
			`Otherwise run "kilonova cluster roll --upgrade --package FILE" as root on any node`, h.Consent)
	}
	return nil
}

// Stage keeps a package of Kilonova if this host consents and can install it, and returns its version.
func (h *Host) Stage(ctx context.Context, id string, data io.Reader, fromRoot bool) (version string, err error) {
	if err := h.CheckConsent(fromRoot); err != nil {
		return "", err
	}
	earlier, _ := filepath.Glob(h.Staged("*"))
	for _, path := range earlier {
		if info, err := os.Stat(path); err == nil && time.Since(info.ModTime()) > stagedFor {
			_ = os.Remove(path) // The next call tries again.
		}
	}
	if err := os.MkdirAll(h.Staging, 0o700); err != nil {
		return "", err
	}
	if err := durable.ReplaceFrom(h.Staged(id), data); err != nil {
		return "", err
	}
	if version, err = h.checkPackage(ctx, h.Staged(id)); err != nil {
		_ = os.Remove(h.Staged(id))
	}
	return version, err
}

func (h *Host) checkPackage(ctx context.Context, path string) (version string, _ error) {
	own, err := h.run(ctx, "dpkg", "--print-architecture")
	if err != nil {
		return "", err
	}
	out, err := h.run(ctx, "dpkg-deb", "--show", "--showformat=${Package} ${Architecture} ${Version}", path)
	fields := strings.Fields(out)
	if err != nil || len(fields) != 3 {
		return "", errors.New("the file is not a Debian package")
	}
	name, architecture, version := fields[0], fields[1], fields[2]
	installed, _ := h.run(ctx, "dpkg-query", "--show", "--showformat=${Version}", "kilonova")
	switch own = strings.TrimSpace(own); {
	case name != "kilonova":
		return "", fmt.Errorf("it is the package %.60s, not kilonova", name)
	case architecture != own:
		return "", fmt.Errorf("it is for %.20s, and the host is %s", architecture, own)
	case installed == "":
		return "", errors.New("the host's Kilonova was not installed from a package")
	case exec.CommandContext(ctx, "dpkg", "--compare-versions", version, "ge", installed).Run() != nil:
		return "", fmt.Errorf("its version %.60s is older than the installed %s", version, installed)
	}
	if _, err := h.run(ctx, "dpkg-deb", "--contents", path); err != nil {
		return "", errors.New("the file is damaged or incomplete")
	}
	if out, err := h.run(ctx, "apt-get", "--simulate", "--no-remove", "--no-install-recommends", "install", path); err != nil {
		if _, unmet, found := strings.Cut(out, "unmet dependencies:\n"); found {
			unmet, _, _ = strings.Cut(unmet, "\n")
			return "", fmt.Errorf("a dependency is missing: %s", strings.TrimSpace(unmet))
		}
		return "", err
	}
	return version, nil
}
