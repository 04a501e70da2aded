package backupfiles

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// kernelEnv returns the variables that give supermin a kernel which it can read. On Ubuntu only root
// can read those in /boot, so such a one is copied to the folder scratch.
func kernelEnv(root, scratch string) (env []string, err error) {
	if modules := os.Getenv("SUPERMIN_MODULES"); modules != "" {
		env = append(env, "SUPERMIN_MODULES="+modules)
	}
	kernel := os.Getenv("SUPERMIN_KERNEL")
	if kernel == "" {
		version := newestKernel(root)
		kernel = filepath.Join(root, "boot", "vmlinuz-"+version)
		if !isPrivate(kernel) {
			return env, nil // supermin finds one itself.
		}
		env = append(env, "SUPERMIN_KERNEL_VERSION="+version)
	}
	if isPrivate(kernel) {
		data, err := os.ReadFile(kernel)
		kernel = filepath.Join(scratch, filepath.Base(kernel))
		if err := errors.Join(err, os.WriteFile(kernel, data, 0o644), os.Chmod(kernel, 0o644), os.Chmod(scratch, 0o755)); err != nil {
			return nil, err
		}
	}
	return append(env, "SUPERMIN_KERNEL="+kernel), nil
}

func isPrivate(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&0o004 == 0
}

var digits = lazyregexp.New(`\d+`)

// newestKernel returns the highest version that has a kernel and modules, or "".
func newestKernel(root string) (newest string) {
	sortable := func(version string) string {
		return digits.ReplaceAllStringFunc(version, func(n string) string { return fmt.Sprintf("%020s", n) })
	}
	kernels, _ := filepath.Glob(filepath.Join(root, "boot", "vmlinuz-*"))
	for _, kernel := range kernels {
		version := strings.TrimPrefix(filepath.Base(kernel), "vmlinuz-")
		if _, err := os.Stat(filepath.Join(root, "lib/modules", version, "modules.dep")); err == nil && sortable(version) > sortable(newest) {
			newest = version
		}
	}
	return newest
}
