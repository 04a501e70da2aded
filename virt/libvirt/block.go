package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// useBlockDevice gives a disk a block device as its source. An I/O error pauses the guest, as a full
// disk does, because the paths to a LUN usually return.
func useBlockDevice(d *libvirtxml.DomainDisk, path string) {
	d.Source = &libvirtxml.DomainDiskSource{Block: &libvirtxml.DomainDiskSourceBlock{Dev: path}}
	d.Driver.Cache, d.Driver.ErrorPolicy = "none", "stop" // That policy covers reads too.
}

// useLayers gives a disk on a block device all its layers, so that libvirt trusts no header. It does
// nothing if there are none.
func useLayers(d *libvirtxml.DomainDisk, layers virt.BlockLayers) {
	if len(layers) == 0 {
		return
	}
	d.Source.Block.Dev, d.Source.Index, d.BackingStore = layers[0], 0, nil
	if d.Driver.Type, d.Driver.Discard = layers.Format(0), "unmap"; len(layers) == 1 {
		return
	}
	d.Driver.Discard = "ignore" // See keepClusters.
	d.BackingStore = &libvirtxml.DomainDiskBackingStore{}
	for i := len(layers) - 1; i > 0; i-- {
		d.BackingStore = &libvirtxml.DomainDiskBackingStore{
			Format:       &libvirtxml.DomainDiskFormat{Type: layers.Format(i)},
			Source:       &libvirtxml.DomainDiskSource{Block: &libvirtxml.DomainDiskSourceBlock{Dev: layers[i]}},
			BackingStore: d.BackingStore,
		}
	}
}

// layersOf returns the layers that a definition gives a disk, or nil if that is not on a block device.
func layersOf(d *libvirtxml.DomainDisk) (layers virt.BlockLayers) {
	for source, next := d.Source, d.BackingStore; source != nil && source.Block != nil; source, next = next.Source, next.BackingStore {
		if layers = append(layers, source.Block.Dev); next == nil {
			break
		}
	}
	return layers
}

// openBlock makes a volume's block devices appear until release is called.
func (d *Driver) openBlock(ctx context.Context, path string, use virt.BlockUse) (layers virt.BlockLayers, release func(), err error) {
	if d.cfg.Blocks == nil {
		return nil, nil, fmt.Errorf("open %s: %w", path, virt.ErrUnsupported)
	}
	return d.cfg.Blocks.OpenBlock(ctx, path, use)
}

// openBlocks is openBlock for those of a guest's disks that are block devices. After an error none is open.
func (d *Driver) openBlocks(ctx context.Context, id cluster.InstanceID, disks ...virt.Disk) (all map[virt.DiskID]virt.BlockLayers, release func(), err error) {
	var opened []func()
	release = func() {
		for _, f := range opened {
			f()
		}
	}
	all = map[virt.DiskID]virt.BlockLayers{}
	for _, disk := range disks {
		if !disk.Block {
			continue
		}
		layers, f, err := d.openBlock(ctx, disk.Path, virt.BlockUse{Write: !disk.ReadOnly && !disk.CDROM})
		if err == nil {
			all[disk.ID], opened = layers, append(opened, f)
			err = d.store.recordLayers(id, disk.ID, disk.Path, layers, true)
		}
		if err != nil {
			release()
			return nil, nil, err
		}
	}
	return all, release, nil
}

// openLayersIf is openBlocks for one disk, which has no layers unless they are needed.
func (d *Driver) openLayersIf(ctx context.Context, needed bool, id cluster.InstanceID, disk virt.Disk) (virt.BlockLayers, func(), error) {
	disk.Block = disk.Block && needed
	all, release, err := d.openBlocks(ctx, id, disk)
	return all[disk.ID], release, err
}

// openBlocksOf is openBlocks for a domain that is about to start. It gives the definition and the saved
// memory the present layers, because snapshots and merges change those while the guest is off.
func (d *Driver) openBlocksOf(ctx context.Context, dom rpc.Domain, defined []diskView) (release func(), err error) {
	if !slices.ContainsFunc(defined, func(v diskView) bool { return v.Source.Dev != "" }) {
		return func() {}, nil
	}
	if on, err := d.active(ctx, dom); err != nil || on { // Its definition may name older volumes.
		return func() {}, err
	}
	id := instanceID(dom.UUID)
	var disks []virt.Disk
	for _, v := range defined {
		if v.Source.Dev == "" {
			continue
		}
		path, err := d.store.volumeOf(id, v)
		if err != nil {
			return nil, err
		}
		disks = append(disks, virt.Disk{ID: v.id(), Path: path, Block: true, ReadOnly: v.ReadOnly != nil})
	}
	all, release, err := d.openBlocks(ctx, id, disks...)
	if err != nil {
		return nil, err
	}
	if err := d.defineLayers(ctx, dom, all); err != nil {
		release()
		return nil, fmt.Errorf("define the layers of its disks: %w", err)
	}
	return release, nil
}

func (d *Driver) defineLayers(ctx context.Context, dom rpc.Domain, all map[virt.DiskID]virt.BlockLayers) error {
	text, err := d.definition(ctx, dom)
	if err == nil {
		err = withLayers(text, all, func(text string) error { return d.define(ctx, text) })
	}
	if err != nil {
		return err
	}
	if saved, err := d.hasUsableMemory(ctx, dom); err != nil || !saved {
		return err
	}
	text, err = ask(ctx, d.rpc, "read saved definition", func(l *rpc.Libvirt) (string, error) {
		return l.DomainManagedSaveGetXMLDesc(dom, rpc.DomainXMLSecure)
	})
	if err != nil {
		return err
	}
	return withLayers(text, all, func(text string) error {
		return tell(ctx, d.rpc, "change saved definition", func(l *rpc.Libvirt) error {
			return l.DomainManagedSaveDefineXML(dom, rpc.OptString{text}, 0)
		})
	})
}

// withLayers calls save with a definition that has these layers, unless it has them already.
func withLayers(text string, all map[virt.DiskID]virt.BlockLayers, save func(string) error) error {
	var dom libvirtxml.Domain
	view, err := parseView(text)
	if err = errors.Join(err, xml.Unmarshal([]byte(text), &dom)); err != nil {
		return err
	}
	changed := false
	for i, v := range view.Disks {
		disk, layers := &dom.Devices.Disks[i], all[v.id()]
		if v.Source.Dev != "" && layers != nil && (!slices.Equal(layersOf(disk), layers) || len(layers) > 1 && disk.Driver.Discard == "unmap") {
			useLayers(disk, layers)
			changed = true
		}
	}
	if !changed {
		return nil
	}
	if text, err = dom.Marshal(); err != nil {
		return err
	}
	return save(text)
}

// closerFunc lets a function be one of a backup's readers.
type closerFunc func()

func (f closerFunc) Close() error { f(); return nil }

// blockObserver is an optional interface of Config.Blocks.
type blockObserver interface {
	// BlockFailed says that a guest was paused because of an error of the disk with that path, which may
	// be no block device. It must not block.
	BlockFailed(path string)
}
