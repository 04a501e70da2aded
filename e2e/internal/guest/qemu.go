package guest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// qemuLauncher runs the QEMU in the tree beside it with that tree's libraries and firmware.
const qemuLauncher = `#!/bin/sh
usr=${0%/*}/root/usr
lib=$usr/lib/x86_64-linux-gnu
export QEMU_MODULE_DIR=$lib/qemu
exec "$lib/ld-linux-x86-64.so.2" --library-path "$lib" "$usr/bin/qemu-system-x86_64" -L "$usr/share/qemu" -L "$usr/share/seabios" "$@"
`

// BuildQEMU returns the path of a program that runs Debian 13's qemu-system-x86_64 on any release.
// Unlike Debian 12's, it emulates a NIC with SR-IOV. The first call needs a Debian mirror.
func BuildQEMU(ctx context.Context, cacheDir string) (string, error) {
	mirror := cmp.Or(os.Getenv(MirrorEnv), debianMirror)
	dir, err := cached(ctx, cacheDir, "qemu", [][]byte{[]byte(mirror), []byte(qemuLauncher)}, func(ctx context.Context, dir string) error {
		err := run(ctx, "", "mmdebstrap", "--mode=root", "--variant=extract", "--quiet", "--include=qemu-system-x86",
			string(Debian13), filepath.Join(dir, "root"), mirror)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, "qemu"), []byte(qemuLauncher), 0o755)
	})
	if err != nil {
		return "", fmt.Errorf("unpack QEMU: %w", err)
	}
	return filepath.Join(dir, "qemu"), nil
}
