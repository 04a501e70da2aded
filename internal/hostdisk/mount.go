package hostdisk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const (
	mountRoot     = "/srv/kilonova-pools" // AppArmor lets libvirt read disks below /srv.
	unitDir       = "/etc/systemd/system/"
	pendingSuffix = ".pending"
)

const unitText = `# Written by "kilonova pool add". Only the device wants this mount, so the boot never waits for it.
[Unit]
Description=Kilonova pool %s
Before=kilonova.service libvirtd.service virtqemud.service

[Mount]
What=/dev/disk/by-uuid/%s
Where=%s
Type=xfs
Options=noatime,nodev,nosuid,nofail
TimeoutSec=infinity

[Install]
WantedBy=%s.device
`

var unitUUID = lazyregexp.New(`(?m)^What=/dev/disk/by-uuid/(.*)$`)

// MountPoint returns where Format mounts a pool's file system.
func MountPoint(pool string) string { return mountRoot + "/" + pool }

// escape is "systemd-escape --path" for the characters that pools' names and UUIDs have.
func escape(path string) string { return strings.NewReplacer("-", `\x2d`, "/", "-").Replace(path[1:]) }

func unitName(pool string) string { return escape(MountPoint(pool)) + ".mount" }

func (h *Host) unitPath(pool string) string { return h.root + unitDir + unitName(pool) }

// readUnit returns the UUID of the file system that a unit mounts, or uuid.Nil if the file is missing.
func readUnit(path string) (uuid.UUID, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return uuid.Nil, nil
	} else if err != nil {
		return uuid.Nil, err
	}
	match := unitUUID.FindSubmatch(text)
	if match == nil {
		return uuid.Nil, fmt.Errorf("%s exists and mounts something else", path)
	}
	return uuid.ParseBytes(match[1])
}

func (h *Host) writePendingUnit(pool string, id uuid.UUID) error {
	path := h.unitPath(pool) + pendingSuffix
	text := fmt.Appendf(nil, unitText, pool, id, MountPoint(pool), escape("/dev/disk/by-uuid/"+id.String()))
	if err := durable.Replace(path, text); err != nil {
		return err
	}
	return os.Chmod(path, 0o644)
}

// mount mounts a pool's file system now, and whenever its device appears.
func (h *Host) mount(ctx context.Context, pool string, units, devices []string) error {
	for _, command := range [][]string{
		append([]string{"udevadm", "trigger", "--settle"}, devices...),
		append([]string{"systemctl", "reenable"}, units...),
		{"sync", "--file-system", h.unitPath(pool)},
		append([]string{"systemctl", "start"}, units...),
	} {
		if _, err := h.run(ctx, command[0], command[1:]...); err != nil {
			return err
		}
	}
	return nil
}
