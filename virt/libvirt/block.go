package libvirt

import (
	"context"
	"fmt"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

// useBlockDevice gives a disk a block device as its source. An I/O error pauses the guest, as a full
// disk does, because the paths to a LUN usually return.
func useBlockDevice(d *libvirtxml.DomainDisk, path string) {
	d.Source = &libvirtxml.DomainDiskSource{Block: &libvirtxml.DomainDiskSourceBlock{Dev: path}}
	d.Driver.Cache, d.Driver.ErrorPolicy = "none", "stop" // That policy covers reads too.
}

// openBlock makes a block device appear until release is called.
func (d *Driver) openBlock(ctx context.Context, path string, use virt.BlockUse) (release func(), err error) {
	if d.cfg.Blocks == nil {
		return nil, fmt.Errorf("open %s: %w", path, virt.ErrUnsupported)
	}
	return d.cfg.Blocks.OpenBlock(ctx, path, use)
}

// openBlocks is openBlock for those of some disks that are block devices. After an error none is open.
func (d *Driver) openBlocks(ctx context.Context, disks ...virt.Disk) (release func(), err error) {
	var opened []func()
	release = func() {
		for _, f := range opened {
			f()
		}
	}
	for _, disk := range disks {
		if !disk.Block {
			continue
		}
		f, err := d.openBlock(ctx, disk.Path, virt.BlockUse{Write: !disk.ReadOnly && !disk.CDROM})
		if err != nil {
			release()
			return nil, err
		}
		opened = append(opened, f)
	}
	return release, nil
}

func (d *Driver) openBlocksIf(ctx context.Context, needed bool, disks ...virt.Disk) (release func(), err error) {
	if !needed {
		disks = nil
	}
	return d.openBlocks(ctx, disks...)
}

// openBlocksOf is openBlocks for the definition of a domain that is about to start.
func (d *Driver) openBlocksOf(ctx context.Context, dom rpc.Domain, defined []diskView) (release func(), err error) {
	var disks []virt.Disk
	for _, v := range defined {
		if v.Source.Dev != "" {
			disks = append(disks, virt.Disk{Path: v.Source.Dev, Block: true, ReadOnly: v.ReadOnly != nil})
		}
	}
	if len(disks) > 0 {
		if on, err := d.active(ctx, dom); err != nil || on { // Its definition may name older volumes.
			return func() {}, err
		}
	}
	return d.openBlocks(ctx, disks...)
}

// closerFunc lets a function be one of a backup's readers.
type closerFunc func()

func (f closerFunc) Close() error { f(); return nil }
