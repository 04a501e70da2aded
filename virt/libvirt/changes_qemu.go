package libvirt

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/changes"
	"github.com/kilonova/kilonova/virt/nbd"
)

// changesNode holds copies of a disk's bitmaps while they are read. It has no data, because an export
// of the disk itself would activate a disk that a migration has handed over.
const changesNode = snapshotNode + "bits-"

// newContinuation names a bitmap that continues a changes.Record. It has no series, and is removed
// wherever the bitmaps of backups are.
func newContinuation() string { return bitmapPrefix + rand.Text() }

// trackableDisk is a disk of a running guest that only this QEMU writes to.
type trackableDisk struct {
	view   diskView
	base   blockNode
	device blockDevice
}

func (d *Driver) trackableDisks(ctx context.Context, dom rpc.Domain) ([]trackableDisk, error) {
	view, err := d.look(ctx, dom, 0)
	if err != nil {
		return nil, err
	}
	nodes, nodesErr := d.namedNodes(ctx, dom)
	devices, err := d.blockDevices(ctx, dom)
	if err := errors.Join(nodesErr, err); err != nil {
		return nil, err
	}
	var disks []trackableDisk
	for _, v := range view.Disks {
		device, known := devices[v.id()]
		if base, err := baseNode(nodes, v); err == nil && known && v.Source.File != "" && v.ReadOnly == nil && v.Shareable == nil {
			disks = append(disks, trackableDisk{v, base, device})
		}
	}
	return disks, nil
}

// trackedDisks returns the disks that have a bitmap. It does not talk to a QEMU that never had one.
func (d *Driver) trackedDisks(ctx context.Context, dom rpc.Domain) ([]trackableDisk, error) {
	if d.cfg.mock() || !d.touched(ctx, dom) {
		return nil, nil
	}
	disks, err := d.trackableDisks(ctx, dom)
	return slices.DeleteFunc(disks, func(t trackableDisk) bool {
		return !slices.ContainsFunc(t.base.Bitmaps, func(b dirtyBitmap) bool { return strings.HasPrefix(b.Name, bitmapPrefix) })
	}), err
}

// continues reports whether the node has every write that a record of its disk lacks.
func (n blockNode) continues(r changes.Record, size int64) bool {
	return r.Bitmap != "" && r.Size == size && n.records(r.Bitmap)
}

// continueChanges starts the bitmaps that continue records, and stores those for which accept then
// returns true. The caller makes sure that the guest has not written since they were complete.
func (d *Driver) continueChanges(ctx context.Context, dom rpc.Domain, set changes.Set, accept func(diskView, changes.Record) bool) error {
	disks, err := d.trackableDisks(ctx, dom)
	if err != nil {
		return err
	}
	continued, name := changes.Set{}, newContinuation()
	for _, t := range disks {
		r, there := set[t.view.id()]
		if !there || r.Size != t.device.size {
			continue
		}
		if err := d.addBitmap(ctx, dom, t.base, name); err != nil {
			return err
		}
		if accept(t.view, r) {
			continued[t.view.id()] = changes.Record{Size: r.Size, Backups: r.Backups, Bitmap: name}
		}
	}
	return d.storeChanges(instanceID(dom.UUID), continued)
}

func (d *Driver) addBitmap(ctx context.Context, dom rpc.Domain, node blockNode, name string) error {
	return d.qmp(ctx, dom, "block-dirty-bitmap-add", qmpObject{"node": node.Name, "name": name, "granularity": bitmapBlockBytes}, nil)
}

// readChanges returns all that was written before the call, from QEMU's bitmaps and the earlier
// records that those continue. The caller excludes backups, and has cleanUpBackup called afterwards.
func (d *Driver) readChanges(ctx context.Context, dom rpc.Domain, earlier changes.Set) (changes.Set, error) {
	disks, err := d.trackableDisks(ctx, dom)
	if err != nil {
		return nil, err
	}
	reader := bitmapReader{driver: d, dom: dom}
	defer os.Remove(d.seen(reader.socket()))
	set := changes.Set{}
	for _, t := range disks {
		r, err := reader.record(ctx, t, earlier[t.view.id()])
		if err != nil {
			return nil, fmt.Errorf("read the bitmaps of disk %s: %w", t.view.id(), err)
		}
		if len(r.Backups) > 0 {
			set[t.view.id()] = r
		}
	}
	return set, nil
}

// bitmapReader reads bitmaps through QEMU's NBD server, which is the only way to get at them.
type bitmapReader struct {
	driver *Driver
	dom    rpc.Domain
	nodes  int // how many it has added
}

func (b *bitmapReader) socket() string { return backupSocket(instanceID(b.dom.UUID), exportSocket) }

func (b *bitmapReader) record(ctx context.Context, t trackableDisk, earlier changes.Record) (changes.Record, error) {
	if !t.base.continues(earlier, t.device.size) {
		earlier = changes.Record{}
	}
	r := changes.Record{Size: t.device.size}
	var older []changes.Backup
	for _, bitmap := range t.base.Bitmaps {
		rest, ours := strings.CutPrefix(bitmap.Name, bitmapPrefix)
		_, repeated := earlier.Since(bitmap.Name) // The record then reaches further back.
		if !ours || !bitmap.Recording || repeated || !strings.Contains(rest, "/") && bitmap.Name != earlier.Bitmap {
			continue
		}
		written, err := b.read(ctx, t, bitmap)
		switch {
		case err != nil:
			return r, err
		case bitmap.Name == earlier.Bitmap:
			older = earlier.With(written).Backups
		default:
			r.Backups = append(r.Backups, changes.Backup{Name: bitmap.Name, Written: written})
		}
	}
	r.Backups = append(r.Backups, older...)
	r.Backups = r.Backups[:min(len(r.Backups), maxBitmaps)]
	return r, nil
}

func (b *bitmapReader) read(ctx context.Context, t trackableDisk, bitmap dirtyBitmap) (written changes.Blocks, err error) {
	if bitmap.Count == 0 {
		return nil, nil
	}
	node, err := b.export(ctx, t, bitmap.Name)
	if err != nil {
		return nil, err
	}
	var extents []virt.Extent
	err = b.driver.withShortPath(b.socket(), func(path string) error {
		client, err := nbd.Dial(ctx, path, node, changesBitmap)
		if err != nil {
			return err
		}
		defer client.Close()
		extents, err = client.Changed(ctx, changesBitmap)
		return err
	})
	for _, e := range extents {
		written.Add(e.Offset, e.Length)
	}
	return written, err
}

// export offers a copy of a bitmap as changesBitmap, and returns the name of the export.
func (b *bitmapReader) export(ctx context.Context, t trackableDisk, bitmap string) (node string, err error) {
	d := b.driver
	send := func(command string, arguments qmpObject) { // See backupSession.change.
		if err = errors.Join(err, ctx.Err()); err == nil {
			err = d.qmp(context.WithoutCancel(ctx), b.dom, command, arguments, nil)
		}
	}
	if b.nodes == 0 {
		err = d.markBackupNodes(instanceID(b.dom.UUID))
		send("nbd-server-start", qmpObject{"addr": qmpObject{"type": "unix", "data": qmpObject{"path": b.socket()}}})
	}
	node = changesNode + strconv.Itoa(b.nodes)
	b.nodes++
	send("blockdev-add", qmpObject{"driver": "null-co", "node-name": node, "size": t.device.size})
	send("block-dirty-bitmap-add", qmpObject{"node": node, "name": changesBitmap, "granularity": changes.BlockBytes, "disabled": true})
	send("block-dirty-bitmap-merge", qmpObject{"node": node, "target": changesBitmap, "bitmaps": []qmpObject{{"node": t.base.Name, "name": bitmap}}})
	send("block-export-add", qmpObject{"type": "nbd", "id": node, "name": node, "node-name": node, "bitmaps": []string{changesBitmap}})
	return node, err
}
