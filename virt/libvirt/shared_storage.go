package libvirt

import (
	"context"
	"fmt"
	"os"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/virt"
)

// dacModel is libvirt's security driver for file ownership.
const dacModel = "dac"

// cacheAndLabel sets a disk's cache mode, and keeps libvirt from changing the owner of a file on
// shared storage. libvirt gives a disk back to root whenever a domain ends outside a migration. NFS
// checks permissions at every write, so that would cut off the guest on another host that has the
// file by then. The driver gives such a file to QEMU's user itself, for good.
func cacheAndLabel(d *libvirtxml.DomainDisk, of virt.Disk, p platform) {
	if !of.SharedStorage {
		d.Driver.Cache = p.diskCache(d.Source.File.File)
		return
	}
	d.Driver.Cache = "none" // The file system is not probed here, because it may hang.
	if of.Buffered {
		d.Driver.Cache = "writeback"
	}
	d.Source.File.SecLabel = []libvirtxml.DomainDeviceSecLabel{{Model: dacModel, Relabel: "no"}}
}

// labelView is a disk's exception from a security driver.
type labelView struct {
	Model   string `xml:"model,attr"`
	Relabel string `xml:"relabel,attr"`
}

// prepareDisks gives QEMU's user those disks of a domain whose owner libvirt does not change, and
// opens its block devices until release is called.
func (d *Driver) prepareDisks(ctx context.Context, dom rpc.Domain) (release func(), err error) {
	if d.cfg.mock() {
		return func() {}, nil
	}
	v, err := d.look(ctx, dom, rpc.DomainXMLInactive)
	if err != nil {
		return nil, err
	}
	if err := d.checkOverlays(ctx, dom, v.Disks); err != nil {
		return nil, err
	}
	if err := d.avoidDirectIO(ctx, dom, v.Disks); err != nil {
		return nil, err
	}
	for _, disk := range v.Disks {
		for _, label := range disk.Source.Labels {
			if label != (labelView{Model: dacModel, Relabel: "no"}) {
				continue
			}
			if err := d.giveToQEMU(ctx, disk.Source.File); err != nil {
				return nil, err
			}
		}
	}
	return d.openBlocksOf(ctx, dom, v.Disks)
}

// ownSharedDisk gives a disk to QEMU's user if it is on shared storage.
func (d *Driver) ownSharedDisk(ctx context.Context, disk virt.Disk) error {
	if !disk.SharedStorage || d.cfg.mock() {
		return nil
	}
	return d.giveToQEMU(ctx, disk.Path)
}

func (d *Driver) giveToQEMU(ctx context.Context, path string) error {
	caps, err := d.capabilities(ctx)
	if err != nil {
		return err
	}
	uid, gid := emulatorUser(caps)
	if uid <= 0 { // Root opens any file, and an unprivileged libvirt runs QEMU as its own user.
		return nil
	}
	err = abandon.On(ctx, func() error {
		// An NFS client revalidates its cached attributes when it opens a file, but not for a stat.
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		var st unix.Stat_t
		if err := unix.Fstat(int(f.Fd()), &st); err != nil || int(st.Uid) == uid {
			return err
		}
		return f.Chown(uid, gid)
	})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: the file system does not answer: %w", virt.ErrUnavailable, err)
	}
	if err != nil {
		return fmt.Errorf("give %s to QEMU's user %d: %w", path, uid, err)
	}
	return nil
}
