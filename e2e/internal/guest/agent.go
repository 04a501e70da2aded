package guest

import (
	"context"
	"fmt"
	"path/filepath"
)

// startAgent is the command "agent", which starts QEMU's guest agent.
var startAgent = ramdiskFile{"bin/agent", []byte(`#!/bin/sh
mkdir -p /var/run
port=$(grep -l org.qemu.guest_agent.0 /sys/class/virtio-ports/*/name | cut -d/ -f5)
exec qemu-ga --daemonize --path "/dev/$port" --statedir /var/run </dev/null >/dev/null 2>&1
`)}

// BuildAgent is BuildSmall for a guest with QEMU's own guest agent, which the command "agent" starts.
// The agent's package is only unpacked, because installing it would start it on a virtual machine.
func BuildAgent(ctx context.Context, cacheDir string, progress func(string)) (Small, error) {
	const unpack = `cd "$0" && apt-get download qemu-guest-agent && dpkg-deb --extract ./*.deb .`
	dir, err := cached(ctx, cacheDir, "qemu-ga", [][]byte{[]byte(unpack)}, func(ctx context.Context, dir string) error {
		return run(ctx, "", "sh", "-c", unpack, dir)
	})
	if err != nil {
		return Small{}, fmt.Errorf("build guest with an agent: %w", err)
	}
	files, err := withLibraries(ctx, filepath.Join(dir, "usr/sbin/qemu-ga"))
	if err != nil {
		return Small{}, fmt.Errorf("build guest with an agent: %w", err)
	}
	files[0].path = "bin/qemu-ga"
	return buildVariant(ctx, cacheDir, "agent", append(files, startAgent), progress)
}
