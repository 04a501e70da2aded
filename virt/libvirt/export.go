package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Export opens the disks of an instance that is off, for copying.
func (d *Driver) Export(ctx context.Context, id cluster.InstanceID, epoch uint64) ([]virt.ExportedDisk, error) {
	list, err := d.export(ctx, id, epoch)
	if err != nil {
		for _, e := range list {
			err = errors.Join(err, e.Close())
		}
		return nil, fmt.Errorf("export disks of %s: %w", id, err)
	}
	return list, nil
}

// export gives the disks that it opened even with an error.
func (d *Driver) export(ctx context.Context, id cluster.InstanceID, epoch uint64) ([]virt.ExportedDisk, error) {
	at, err := d.store.at(id)
	if err != nil {
		return nil, err
	}
	switch dom, _, err := d.findStamped(ctx, id); {
	case err == nil:
		on, err := d.active(ctx, dom)
		if err == nil && on {
			err = errors.New("the guest is running")
		}
		if err != nil {
			return nil, err
		}
		d.backups.interrupt(id, serverMigrated) // Its lock on a shared volume would stop the next host.
	case !errors.Is(err, virt.ErrNotFound):
		return nil, err
	}
	entries, err := os.ReadDir(at.disks(epoch))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("epoch %d: %w", epoch, virt.ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	var list []virt.ExportedDisk
	for _, e := range entries {
		// The rescue disk is made anew wherever it is needed; other names are not ours (a half-made file).
		if name, ours := strings.CutPrefix(e.Name(), diskPrefix); ours && madePattern.MatchString(name) && virt.DiskID(name) != virt.DiskRescue {
			one, err := exportDisk(filepath.Join(at.disks(epoch), e.Name()), virt.DiskID(name))
			if err != nil {
				return list, err
			}
			list = append(list, one)
		}
	}
	return list, nil
}

func exportDisk(path string, id virt.DiskID) (out virt.ExportedDisk, err error) {
	overlay := false
	if formatOf(id) == "qcow2" {
		if _, overlay, err = disk.Inspect(path); err != nil {
			return out, err
		}
	}
	out, err = disk.OpenIdle(path, false)
	out.ID, out.Format, out.Overlay = id, formatOf(id), overlay
	return out, err
}

// DiskFile implements virt.DiskFiles.
func (d *Driver) DiskFile(ctx context.Context, id cluster.InstanceID, diskID virt.DiskID) (string, error) {
	f, err := d.fit(ctx, id)
	if err == nil {
		if view, ok := f.live.disk(diskID); ok && view.Source.File != "" {
			return view.Source.File, nil
		}
		err = virt.ErrNotFound
	}
	return "", fmt.Errorf("find the file of disk %s of %s: %w", diskID, id, err)
}

// formatOf gives the format in which Build makes a disk.
func formatOf(id virt.DiskID) string {
	if id == virt.DiskRoot || id == virt.DiskRescue {
		return "qcow2"
	}
	return "raw"
}

// Import creates a disk of an instance from the result of Export on another node. It does not
// change an existing disk of that name and epoch that a domain uses.
func (d *Driver) Import(ctx context.Context, id cluster.InstanceID, epoch uint64, e virt.ExportedDisk, base virt.RootDisk, minBytes int64) error {
	if err := d.importDisk(ctx, id, epoch, e, importOnto{base, minBytes}); err != nil {
		return fmt.Errorf("import disk %s of %s: %w", e.ID, id, err)
	}
	return nil
}

// importOnto is what an imported disk gets here.
type importOnto struct {
	base     virt.RootDisk
	minBytes int64
}

func (d *Driver) importDisk(ctx context.Context, id cluster.InstanceID, epoch uint64, e virt.ExportedDisk, onto importOnto) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	switch {
	case !madePattern.MatchString(string(e.ID)):
		return errors.New("the ID is not valid for a disk that the driver creates")
	case e.Format != formatOf(e.ID):
		return fmt.Errorf("the disk has format %q: want %q", e.Format, formatOf(e.ID))
	case e.Overlay && (!plainPath(onto.base.Base) || e.Format != "qcow2"):
		return errors.New("an overlay must be qcow2 and have a base image")
	}
	path := at.disk(epoch, e.ID)
	used, _, err := d.usedFiles(ctx, id)
	if err != nil {
		return err
	}
	if used[path] {
		return errors.New("the disk is in use by a domain")
	}
	if err := errors.Join(at.make(epoch), removeFile(path)); err != nil {
		return err
	}
	adopt := func(temp string) error { return settle(ctx, temp, e, onto) }
	return disk.Copy(ctx, disk.Source{Reader: e}, disk.Target{Location: path, BeforeCommit: adopt})
}

// settle makes a disk that came from elsewhere one of this node: on its base image, and large enough. What it says of
// itself is not believed: an image that names a file of the node's own would read it.
func settle(ctx context.Context, path string, e virt.ExportedDisk, onto importOnto) error {
	format, size := disk.Format(e.Format), e.Bytes
	if format == disk.QCOW2 {
		bytes, overlay, err := disk.Inspect(path)
		if err != nil {
			return err
		}
		if overlay != e.Overlay {
			return errors.New("the disk's header does not match its description")
		}
		size = bytes
	}
	if e.Overlay {
		if err := disk.Rebase(ctx, path, onto.base.Base, disk.Format(onto.base.BaseFormat)); err != nil {
			return err
		}
	}
	if size >= onto.minBytes {
		return nil
	}
	return disk.Resize(ctx, path, format, onto.minBytes)
}
