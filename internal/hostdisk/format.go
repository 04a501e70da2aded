package hostdisk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const minDiskBytes = 1 << 30

// poolLabel is the label of a pool's file system. The installer recognizes a pool by it, or by its mirror's name.
const poolLabel = "kilonovapool"

var poolName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// plan is what Format has found out before it writes.
type plan struct {
	id        uuid.UUID // of the file system
	formatted bool      // the file system is complete, and may hold data
	empty     []string  // disks without a signature
	begun     []string  // disks with the signature of an earlier call
	keyBytes  int       // the length of the key that encrypts the pool; 0: it is plain
}

// Format makes XFS on one empty disk or on a mirror of two, and mounts it at MountPoint(pool).
// Repeating a call finishes it, and never erases a file system that was mounted.
func (h *Host) Format(ctx context.Context, pool string, devices []string) error {
	if !h.writing.TryLock() {
		return errors.New("the host is still formatting disks: repeat the command later")
	}
	defer h.writing.Unlock()
	if err := h.checkRequest(pool, devices); err != nil {
		return err
	}
	p, err := h.plan(ctx, pool, devices)
	if err == nil {
		err = h.planEncryption(pool, p)
	}
	if err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	if err := h.execute(context.WithoutCancel(ctx), pool, p); err != nil {
		return fmt.Errorf("%w; repeat the command to continue", err)
	}
	return nil
}

func (h *Host) checkRequest(pool string, devices []string) error {
	switch {
	case !h.Managed:
		return errors.New("the node is not a systemd service: mount the disk yourself, and add its directory")
	case !poolName.MatchString(pool) || len(unitName(pool)) > 200:
		return fmt.Errorf("%q cannot name a mount point", pool)
	case len(devices) != 1 && len(devices) != 2:
		return errors.New("a pool needs one device, or two for a mirror")
	}
	if _, err := h.find("mkfs.xfs"); err != nil {
		return errors.New("the package xfsprogs is not installed")
	}
	if _, err := h.find("mdadm"); err != nil && len(devices) == 2 {
		return errors.New("the package mdadm is not installed")
	}
	return nil
}

func (h *Host) plan(ctx context.Context, pool string, devices []string) (*plan, error) {
	blocks, err := h.blocks(ctx)
	if err != nil {
		return nil, err
	}
	pending, pendingErr := readUnit(h.unitPath(pool) + pendingSuffix)
	complete, err := readUnit(h.unitPath(pool))
	if err := errors.Join(err, pendingErr); err != nil {
		return nil, err
	}
	p := &plan{id: pending}
	if pending == uuid.Nil || pending == complete {
		p.id, p.formatted = complete, true
	}
	luks := "crypto_LUKS " + luksUUID(p.id)
	own := []string{"xfs " + p.id.String(), luks, luks + " " + luks} // LUKS2 has two headers.
	if len(devices) == 2 {
		own = []string{"linux_raid_member " + mirrorUUID(p.id)}
	}
	for _, device := range devices {
		b, err := findDisk(blocks, device)
		if err != nil {
			return nil, err
		}
		out, err := h.query(ctx, "wipefs", "--no-act", "--noheadings", "--output", "TYPE,UUID", b.Name)
		switch signatures := strings.Fields(string(out)); {
		case err != nil:
			return nil, err
		case slices.Contains(p.empty, b.Name) || slices.Contains(p.begun, b.Name):
			return nil, fmt.Errorf("%s is given twice", b.Name)
		case p.id != uuid.Nil && slices.Contains(own, strings.Join(signatures, " ")):
			p.begun = append(p.begun, b.Name)
		default:
			if err := h.checkEmpty(b, signatures); err != nil {
				return nil, fmt.Errorf("%s %w", b.Name, err)
			}
			p.empty = append(p.empty, b.Name)
		}
	}
	for _, b := range blocks {
		if (b.UUID == p.id.String() || b.UUID == mirrorUUID(p.id) || b.UUID == luksUUID(p.id)) && !slices.Contains(slices.Concat(p.begun, p.empty), b.Name) {
			return nil, fmt.Errorf("%s was already formatted for pool %s: name that device, or wipe it", b.Name, pool)
		}
	}
	if len(p.begun) == 0 {
		p.id, p.formatted = uuid.New(), false
		return p, h.checkMountPoint(pool)
	}
	return p, nil
}

// findDisk also accepts links, such as those in /dev/disk/by-id.
func findDisk(blocks []block, device string) (block, error) {
	path, _ := filepath.EvalSymlinks(device)
	for _, b := range blocks {
		if b.Name == path {
			return b, nil
		}
	}
	return block{}, fmt.Errorf("%q is not the path of a whole disk of this host", device)
}

// checkEmpty returns a predicate that says why a disk must not be formatted.
func (h *Host) checkEmpty(b block, signatures []string) error {
	switch mounts, holders := b.mounts(), h.related(b.Name, "holders"); {
	case len(mounts) > 0:
		return fmt.Errorf("is in use for %s", slices.Min(mounts))
	case len(holders) > 0:
		return fmt.Errorf("is in use by %s", holders[0])
	case len(b.Children) > 0:
		return errors.New("has partitions")
	case len(signatures) > 0:
		return fmt.Errorf("has the signature of a file system, partition table or other data (%s)", signatures[0])
	case b.RO:
		return errors.New("is read-only")
	case b.Size < minDiskBytes:
		return errors.New("is smaller than 1 GiB")
	}
	if user := h.writerOf(b.Name); user != "" {
		return fmt.Errorf("is in use by %s", user)
	}
	f, err := os.OpenFile(b.Name, os.O_RDONLY|syscall.O_EXCL, 0)
	if errors.Is(err, syscall.EBUSY) {
		return errors.New("is in use")
	} else if err == nil {
		defer f.Close()
		_, err = f.ReadAt(make([]byte, 1<<20), 0) // An unreadable disk shows no signature either.
	}
	if err != nil {
		return fmt.Errorf("cannot be read: %w", err)
	}
	return nil
}

// writerOf finds the users that do not claim a device exclusively, such as QEMU and loop devices.
func (h *Host) writerOf(device string) string {
	links, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range links {
		if target, _ := os.Readlink(link); target != device {
			continue
		}
		if info, err := os.Lstat(link); err == nil && info.Mode()&0o200 != 0 {
			return "process " + strings.Split(link, "/")[2]
		}
	}
	loops, _ := filepath.Glob("/dev/loop[0-9]*")
	for _, loop := range loops {
		if h.attribute(loop, "loop/backing_file") == device {
			return loop
		}
	}
	return ""
}

// checkMountPoint refuses to hide files or another mount.
func (h *Host) checkMountPoint(pool string) error {
	dir := h.root + MountPoint(pool)
	if mounts, _ := os.ReadFile("/proc/self/mounts"); strings.Contains(string(mounts), " "+dir+" ") {
		return fmt.Errorf("another file system is mounted at %s", dir)
	}
	for path := dir; len(path) > len(h.root)+1; path = filepath.Dir(path) {
		if _, err := os.Readlink(path); err == nil {
			return fmt.Errorf("systemd cannot mount below the symbolic link %s", path)
		}
	}
	entries, err := os.ReadDir(dir)
	if len(entries) > 0 {
		return fmt.Errorf("the mount point %s is not empty", dir)
	} else if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

func (h *Host) execute(ctx context.Context, pool string, p *plan) (err error) {
	if p.keyBytes > 0 {
		if err := h.writeUnlockUnit(pool, p); err != nil {
			return err
		}
	}
	if !p.formatted {
		if err := h.writePendingUnit(pool, p.id); err != nil {
			return err
		}
	}
	disks := slices.Concat(p.begun, p.empty)
	device := disks[0]
	if len(disks) == 2 {
		if device, err = h.buildMirror(ctx, p); err != nil {
			return err
		}
	}
	units, devices := []string{unitName(pool)}, []string{device}
	if p.keyBytes > 0 {
		if device, err = h.openLUKS(ctx, device, p); err != nil {
			return err
		}
		units, devices = append(units, unlockUnit(pool)), append(devices, device)
	}
	if !p.formatted {
		// Discarding a large disk can take many minutes, so -K leaves it out. With sectors of 4 KiB, a
		// mirror still mounts after it has got a disk that has no smaller ones.
		args := []string{"-q", "-K", "-s", "size=4096", "-L", poolLabel, "-m", "reflink=1,uuid=" + p.id.String(), device}
		if len(p.begun) > 0 || len(disks) == 2 { // A new mirror can expose the remains of a wiped partition.
			args = slices.Insert(args, 0, "-f")
		}
		if _, err := h.run(ctx, "mkfs.xfs", args...); err != nil {
			return err
		}
		if err := durable.Rename(h.unitPath(pool)+pendingSuffix, h.unitPath(pool)); err != nil {
			return err
		}
	}
	return h.mount(ctx, pool, units, devices)
}
