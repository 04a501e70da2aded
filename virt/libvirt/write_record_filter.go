package libvirt

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/writerecord"
)

// A mirror writes to the local disk first, so its stream cannot tell what a crash has interrupted. A
// copy-before-write filter can: it holds the first write to each block until its target has answered.
//
//	device ──► (a backup's nodes) ──► head ──► filter ──► pad ──► the mirror's filter ──► the disk
//	                                             └──► target ──► writerecord.Store
//
// A filter announces each block only once, so marks are cleared by putting a new one in its place.
// The head allows that while a backup runs. For the pad, see padNode.
const (
	recordNodePrefix = "kn-rec-"

	recordHead   = "h"
	recordPad    = "p"
	recordTarget = "t" // exists only while the guest's writes pass through the head
)

// recordFilters are used in turn.
var recordFilters = []string{"a", "b"}

func recordNode(part string, disk virt.DiskID) string {
	name := recordNodePrefix + part + "-" + strings.ReplaceAll(string(disk), "-", "")
	return name[:min(len(name), maxNode)]
}

// recordGraph changes the block nodes of one disk. Each step can be repeated after a crash at any
// point. The caller holds mirrorEnds.
type recordGraph struct {
	driver *Driver
	dom    rpc.Domain
	disk   virt.DiskID
	nodes  []blockNode
}

func (g *recordGraph) node(part string) string { return recordNode(part, g.disk) }

func hasBlockNode(nodes []blockNode, name string) bool {
	return slices.ContainsFunc(nodes, func(n blockNode) bool { return n.Name == name })
}

func (g *recordGraph) has(part string) bool { return hasBlockNode(g.nodes, g.node(part)) }

func (g *recordGraph) name() writerecord.Name {
	return writerecord.NameOf(instanceID(g.dom.UUID), g.disk)
}

// raw describes a node that passes everything on.
func (g *recordGraph) raw(part, child string) qmpObject {
	return qmpObject{"driver": "raw", "node-name": g.node(part), "file": child, "discard": "unmap"}
}

func (g *recordGraph) add(ctx context.Context, part string, options qmpObject) error {
	if g.has(part) {
		return nil
	}
	options["node-name"] = g.node(part)
	return g.driver.qmp(ctx, g.dom, "blockdev-add", options, nil)
}

func (g *recordGraph) remove(ctx context.Context, parts ...string) error {
	for _, part := range parts {
		if !g.has(part) {
			continue
		}
		if err := g.driver.qmp(ctx, g.dom, "blockdev-del", qmpObject{"node-name": g.node(part)}, nil); err != nil {
			return err
		}
		g.nodes = slices.DeleteFunc(slices.Clone(g.nodes), func(n blockNode) bool { return n.Name == g.node(part) })
	}
	return nil
}

// route gives the head another child. QEMU first completes all requests and flushes the disk, with its
// qcow2 metadata. It fails if the flush does (bdrv_reopen_multiple).
func (g *recordGraph) route(ctx context.Context, part string) error {
	return g.driver.qmp(ctx, g.dom, "blockdev-reopen", qmpObject{"options": []qmpObject{g.raw(recordHead, g.node(part))}}, nil)
}

var errBackedUp = fmt.Errorf("%w: a backup is reading the disk", virt.ErrUnavailable)

// withDevice calls f while no backup uses the disk's device or can begin to.
func (g *recordGraph) withDevice(ctx context.Context, f func(connect func(node string) error) error) error {
	d, id := g.driver, instanceID(g.dom.UUID)
	unlock, err := d.backups.cleanups.take(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if s := d.backups.session(id); s != nil && slices.ContainsFunc(s.request.Disks, func(b virt.BackupDisk) bool { return b.ID == g.disk }) {
		return errBackedUp
	}
	devices, err := d.blockDevices(ctx, g.dom)
	if err != nil {
		return err
	}
	device := devices[g.disk]
	if strings.HasPrefix(device.node, backupNodePrefix) {
		return errBackedUp
	}
	return f(func(node string) error {
		if node == device.node {
			return nil
		}
		return d.qmp(ctx, g.dom, "qom-set", qmpObject{"path": device.path, "property": "drive", "value": node}, nil)
	})
}

// attach puts the head above the mirror's filter.
func (g *recordGraph) attach(ctx context.Context) error {
	if g.has(recordTarget) {
		return nil
	}
	return g.withDevice(ctx, func(connect func(string) error) error {
		if err := g.add(ctx, recordPad, g.raw(recordPad, nodeOf(mirrorFilter, g.disk))); err != nil {
			return err
		}
		if err := g.add(ctx, recordHead, g.raw(recordHead, g.node(recordPad))); err != nil {
			return err
		}
		if err := connect(g.node(recordHead)); err != nil {
			return err
		}
		return g.add(ctx, recordTarget, qmpObject{"driver": "nbd", "reconnect-delay": uint32(forEver),
			"server": qmpObject{"type": "unix", "path": filepath.Join(migrationDir, string(g.name()))}})
	})
}

// renew puts a new filter in place. When it returns, each write is either durable on the local disk
// and answered by the mirror's target, or was announced during or after the call.
func (g *recordGraph) renew(ctx context.Context) error {
	if err := g.attach(ctx); err != nil {
		return err
	}
	next, last := recordFilters[0], recordFilters[1]
	if g.has(next) && (!g.has(last) || g.remove(ctx, next) != nil) { // QEMU refuses to delete the one in use.
		next, last = last, next
	}
	if err := g.remove(ctx, next); err != nil {
		return err
	}
	// It would read all that is discarded, and announce it like a write.
	filter := qmpObject{"driver": "copy-before-write", "file": g.node(recordPad), "target": g.node(recordTarget), "discard": "ignore"}
	if err := g.add(ctx, next, filter); err != nil {
		return err
	}
	if err := g.route(ctx, next); err != nil {
		return err
	}
	return g.remove(ctx, last)
}

// detach removes the record, and then the nodes. Below a backup, the head and the pad stay until
// the next call. Whatever they would hinder ends the backup first.
func (g *recordGraph) detach(ctx context.Context) error {
	d := g.driver
	err := errors.Join(d.records.Open(ctx), d.records.Remove(g.name()))
	if err == nil && g.has(recordTarget) {
		err = g.route(ctx, recordPad)
	}
	if err == nil {
		err = g.remove(ctx, recordFilters[0], recordFilters[1], recordTarget)
	}
	if err != nil {
		return err
	}
	err = g.withDevice(ctx, func(connect func(string) error) error {
		below, err := g.below(ctx)
		if err == nil {
			err = connect(below)
		}
		if err != nil {
			return err
		}
		return g.remove(ctx, recordHead, recordPad)
	})
	if errors.Is(err, errBackedUp) {
		return nil
	}
	return err
}

// below returns the name of the pad's child.
func (g *recordGraph) below(ctx context.Context) (string, error) {
	if mirror := belowFilters(g.nodes, g.disk); mirror != "" {
		return mirror, nil
	}
	view, err := g.driver.look(ctx, g.dom, 0)
	if err != nil {
		return "", err
	}
	disk, _ := view.disk(g.disk)
	base, err := baseNode(g.nodes, disk)
	return base.Name, err
}

// stopRecording removes the records and filters of some disks. The caller holds
// mirrorEnds, unless those disks have no mirrors.
func (d *Driver) stopRecording(ctx context.Context, dom rpc.Domain, which func(virt.DiskID) bool) error {
	nodes, err := d.namedNodes(ctx, dom)
	if err != nil || !slices.ContainsFunc(nodes, func(n blockNode) bool { return strings.HasPrefix(n.Name, recordNodePrefix) }) {
		return err
	}
	devices, err := d.blockDevices(ctx, dom)
	for disk := range devices {
		if g := (recordGraph{d, dom, disk, nodes}); which(disk) && g.has(recordPad) {
			err = errors.Join(err, g.detach(ctx))
		}
	}
	return err
}
