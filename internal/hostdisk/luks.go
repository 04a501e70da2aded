package hostdisk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/internal/durable"
)

// On a host with a recovery key, a pool has LUKS2 between its disks and its file system. That key opens it, so
// one key recovers all of a host's disks, and a pool needs no TPM.

const unlockText = `# Written by "kilonova pool add". Only the device wants this unit, so the boot never waits for it.
[Unit]
Description=Unlock Kilonova pool %[1]s
DefaultDependencies=no
RequiresMountsFor=%[2]s
BindsTo=%[3]s.device
After=%[3]s.device
Wants=blockdev@%[4]s.target
Before=blockdev@%[4]s.target kilonova.service libvirtd.service virtqemud.service umount.target
Conflicts=umount.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/lib/systemd/systemd-cryptsetup attach %[5]s /dev/disk/by-uuid/%[6]s %[2]s luks,headless,discard,keyfile-size=%[7]d
ExecStartPost=/bin/systemctl start --no-block %[8]s
ExecStop=/lib/systemd/systemd-cryptsetup detach %[5]s

[Install]
WantedBy=%[3]s.device
`

// luksUUID returns the UUID of the LUKS container below a file system.
func luksUUID(fs uuid.UUID) string { return uuid.NewSHA1(fs, []byte("luks")).String() }

func unlockUnit(pool string) string { return "kilonova-pool-" + pool + ".service" }

func mapperName(fs uuid.UUID) string { return "kilonova_" + fs.String()[:8] }

// planEncryption encrypts a new pool if the host has a key. One that an earlier call has begun stays as it is.
func (h *Host) planEncryption(pool string, p *plan) error {
	unit, _ := os.ReadFile(h.root + unitDir + unlockUnit(pool))
	if len(p.begun) > 0 && !bytes.Contains(unit, []byte(luksUUID(p.id))) {
		return nil
	}
	key, err := h.RecoveryKey()
	if err != nil || key == "" && len(p.begun) == 0 {
		return err
	} else if key == "" {
		return fmt.Errorf("the pool is encrypted, and %s is missing", keyFile)
	}
	if _, err := h.find("cryptsetup"); err != nil {
		return errors.New("the package cryptsetup-bin is not installed")
	}
	if _, err := h.find("/lib/systemd/systemd-cryptsetup"); err != nil {
		return errors.New("the package systemd-cryptsetup is not installed")
	}
	p.keyBytes = len(key)
	return nil
}

func (h *Host) writeUnlockUnit(pool string, p *plan) error {
	key, err := filepath.EvalSymlinks(h.root + keyFile)
	if err != nil {
		return err
	}
	path, name := h.root+unitDir+unlockUnit(pool), mapperName(p.id)
	text := fmt.Appendf(nil, unlockText, pool, key, escape("/dev/disk/by-uuid/"+luksUUID(p.id)), escape("/dev/mapper/"+name),
		name, luksUUID(p.id), p.keyBytes, MountPoint(pool))
	if err := durable.Replace(path, text); err != nil {
		return err
	}
	return os.Chmod(path, 0o644)
}

// openLUKS returns the plain device above a pool's disk or mirror. It makes the container unless the pool is complete.
func (h *Host) openLUKS(ctx context.Context, device string, p *plan) (plain string, err error) {
	plain = "/dev/mapper/" + mapperName(p.id)
	if _, err := os.Stat(h.root + plain); err == nil {
		return plain, nil
	}
	key := []string{"--key-file", h.root + keyFile, "--keyfile-size", strconv.Itoa(p.keyBytes)}
	if !p.formatted { // Larger sectors would misalign the guests' direct I/O.
		_, err = h.run(ctx, "cryptsetup", append([]string{"luksFormat", device, "--batch-mode", "--type", "luks2", "--sector-size", "512",
			"--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000", "--uuid", luksUUID(p.id), "--label", poolLabel}, key...)...)
	}
	if err == nil {
		_, err = h.run(ctx, "cryptsetup", append([]string{"open", device, mapperName(p.id), "--allow-discards"}, key...)...)
	}
	return plain, err
}
