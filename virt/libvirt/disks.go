package libvirt

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// realDisks makes disks that QEMU reads.
type realDisks struct{}

// CreateOverlay passes on to the disk package.
func (realDisks) CreateOverlay(ctx context.Context, path, base, baseFormat string, sizeBytes int64) error {
	return disk.CreateOverlay(ctx, path, base, disk.Format(baseFormat), sizeBytes)
}

// CreateEmpty passes on to the disk package.
func (realDisks) CreateEmpty(ctx context.Context, path string, sizeBytes int64) error {
	return disk.CreateEmpty(ctx, path, sizeBytes)
}

// CreateFormatted passes on to the disk package.
func (realDisks) CreateFormatted(ctx context.Context, path, use string, sizeBytes int64) error {
	if use == useSwap {
		return disk.CreateSwap(path, sizeBytes)
	}
	if use == useFirstEphemeral {
		return disk.CreateExt4(ctx, path, sizeBytes, useFirstEphemeral)
	}
	return disk.CreateExt4(ctx, path, sizeBytes, strings.TrimPrefix(filepath.Base(path), diskPrefix))
}

// What a disk that Build makes is formatted for.
const (
	useSwap      = "swap"
	useEphemeral = "ephemeral"

	// useFirstEphemeral is also the label that cloud-init looks for. A guest without a layout keeps
	// the label "ephemeral", which its fstab may name.
	useFirstEphemeral = "ephemeral0"
)

// checkDisksPresent refuses to create a disk again that the guest has had. Its file system may only
// be unmounted. A guest that started from its image instead would overwrite its replica, and after a
// failover the original disk would be deleted.
func (d *Driver) checkDisksPresent(ctx context.Context, g virt.Guest, at place) error {
	var own []virt.DiskID
	if hasRoot(g) {
		own = append(own, virt.DiskRoot)
	}
	for _, m := range g.Disks {
		if m.Make.SizeMiB != 0 && m.Make.Use != useSwap {
			own = append(own, m.ID)
		}
	}
	for _, id := range own {
		path := at.disk(g.DiskEpoch, id)
		switch there, err := exists(path); {
		case err != nil:
			return err
		case there, slices.Contains(g.Overlays, id):
			continue
		}
		used, _, err := d.usedFiles(ctx, g.Stamp.Instance)
		if err != nil {
			return err
		}
		if used[path] || g.KeptDisks && id == virt.DiskRoot { // A restore may add an ephemeral disk.
			return fmt.Errorf("its %s disk %s is missing: mount its file system and hard-reboot the server, "+
				"or rebuild the server if the disk is lost", id, path)
		}
	}
	return nil
}

// makeDisks makes what is missing of the disks that go with the guest. The rescue disk is made afresh each time, and
// goes when the guest is built without one.
func (d *Driver) makeDisks(ctx context.Context, g virt.Guest, at place) error {
	if hasRoot(g) && !slices.Contains(g.Overlays, virt.DiskRoot) {
		if err := d.makeOverlay(ctx, at.disk(g.DiskEpoch, virt.DiskRoot), g.Root); err != nil {
			return fmt.Errorf("create root disk: %w", err)
		}
	}
	for _, m := range g.Disks {
		if m.Make.SizeMiB == 0 || slices.Contains(g.Overlays, m.ID) {
			continue
		}
		path := at.disk(g.DiskEpoch, m.ID)
		if m.ID == virt.DiskEphemeral && g.Layout != nil {
			m.Make.Use = useFirstEphemeral
		}
		there, err := exists(path)
		if err == nil && !there {
			err = d.cfg.Disks.CreateFormatted(ctx, path, m.Make.Use, m.Make.SizeMiB*mib)
		}
		if err != nil {
			return fmt.Errorf("create %s disk: %w", m.ID, err)
		}
	}
	rescue := at.disk(g.DiskEpoch, virt.DiskRescue)
	if err := removeFile(rescue); err != nil || g.Rescue == nil {
		return err
	}
	if err := d.makeOverlay(ctx, rescue, *g.Rescue); err != nil {
		return fmt.Errorf("create rescue disk: %w", err)
	}
	return nil
}

func (d *Driver) makeOverlay(ctx context.Context, path string, r virt.RootDisk) error {
	there, err := exists(path)
	if err != nil || there {
		return err
	}
	if r.Base == "" {
		return d.cfg.Disks.CreateEmpty(ctx, path, r.SizeGiB*gib)
	}
	if maker, ok := d.cfg.Disks.(subclusterDisks); ok && r.Subclusters {
		return maker.createSubclusterOverlay(ctx, path, r)
	}
	return d.cfg.Disks.CreateOverlay(ctx, path, r.Base, r.BaseFormat, r.SizeGiB*gib)
}

// hasRoot tells whether the guest has a root disk of its own.
func hasRoot(g virt.Guest) bool {
	for _, d := range g.Disks {
		if d.Boot {
			return false
		}
	}
	return !g.Root.None
}

// RemoveDisks deletes the disks that were made for the epochs up to through, but not those of keep, and with the last
// of them everything that the instance has below the data directory.
func (d *Driver) RemoveDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) error {
	if err := d.removeDisks(ctx, id, through, keep); err != nil {
		return fmt.Errorf("remove disks of %s: %w", id, err)
	}
	return nil
}

func (d *Driver) removeDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	used, defined, err := d.usedFiles(ctx, id)
	if err != nil {
		return err
	}
	epochs, err := at.epochs()
	if err != nil {
		return err
	}
	left := 0
	var gone []string
	for _, e := range epochs {
		if e > through || keep != 0 && e == keep {
			left++
			continue
		}
		gone = append(gone, at.disks(e))
	}
	if left == 0 && (len(gone) > 0 || keep == 0) {
		if defined {
			return errors.New("its domain is still defined")
		}
		return errors.Join(d.removeTPM(id), d.store.remove(at.dir))
	}
	for _, dir := range gone {
		for path := range used {
			if filepath.Dir(path) == dir {
				return fmt.Errorf("its domain still uses %s", path)
			}
		}
	}
	for _, dir := range gone {
		if err := d.store.remove(dir); err != nil {
			return err
		}
	}
	return nil
}

// usedFiles lists the files of the disks that the instance's domain has, running or as it is defined.
func (d *Driver) usedFiles(ctx context.Context, id cluster.InstanceID) (files map[string]bool, defined bool, err error) {
	u, err := parseID(id)
	if err != nil {
		return nil, false, err
	}
	dom, err := ask(ctx, d.rpc, "look up domain", func(l *rpc.Libvirt) (rpc.Domain, error) {
		return l.DomainLookupByUUID(rpc.UUID(u))
	})
	if errors.Is(err, virt.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	files = map[string]bool{}
	for _, flags := range []rpc.DomainXMLFlags{0, rpc.DomainXMLInactive} {
		v, err := d.look(ctx, dom, flags)
		if err != nil {
			return nil, false, err
		}
		for _, disk := range v.Disks {
			files[disk.Source.File] = true
		}
	}
	return files, true, nil
}
