package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/writerecord"
)

// A mirror writes to the local disk first. A quorum below it shows each write to this daemon meanwhile,
// which can send it ahead:
//
//	the mirror's filter ──► switch ──► quorum ──► gate ──► the disk
//	                                     └──────► socket ──► writerecord.Store ──► nbdstream.Ahead
//
// The mirror stays on top, because it copies the guest's buffer and orders overlapping writes. Its filter
// cannot get another child, so the mirror starts on the switch, a throttle filter without limits. A quorum
// allows no other writer of its children, so the gate leads to a null node until one step changes both.
const (
	aheadNodePrefix = "kn-ahead-"

	aheadSwitch = "t"
	aheadQuorum = "q"
	aheadGate   = "g"
	aheadNull   = "n"
	aheadSocket = "s"

	unlimitedGroup = "kilonova-unlimited"
)

func aheadNode(part string, disk virt.DiskID) string {
	name := aheadNodePrefix + part + "-" + strings.ReplaceAll(string(disk), "-", "")
	return name[:min(len(name), maxNode)]
}

var _ virt.AheadSender = (*Driver)(nil)

// SendAhead implements virt.AheadSender.
func (d *Driver) SendAhead(id cluster.InstanceID, disk virt.DiskID, replica, mirror io.Writer, wanted func() bool) virt.AheadStream {
	return d.records.NewStream(id, disk, replica, mirror, wanted)
}

// AdjustSendingAhead implements virt.AheadSender.
func (d *Driver) AdjustSendingAhead(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID) (err error) {
	for _, disk := range disks {
		s := d.records.Stream(id, disk)
		if s == nil || s.Refused() {
			continue
		}
		if seen, ok := s.Observe(); ok && seen.Gains() != (seen.Offered > 0) {
			failed := d.withMirrors(ctx, id, func(dom rpc.Domain) error { return d.setQuorum(ctx, dom, disk, seen.Gains()) })
			if errors.Is(failed, virt.ErrUnsupported) { // The mirror has no switch.
				s.Refuse()
			} else {
				err = errors.Join(err, failed)
			}
		}
	}
	return err
}

// setQuorum inserts or removes the quorum of a mirrored disk. The caller holds mirrorEnds.
func (d *Driver) setQuorum(ctx context.Context, dom rpc.Domain, disk virt.DiskID, on bool) error {
	if power, err := d.power(ctx, dom); err != nil || power != virt.PowerRunning { // Its disks may be inactive.
		return errors.Join(err, fmt.Errorf("%w: the guest is paused", virt.ErrUnavailable))
	}
	nodes, err := d.namedNodes(ctx, dom)
	switch g := (aheadGraph{d, dom, disk, nodes}); {
	case err != nil:
		return err
	case !g.takesQuorum() || !hasBlockNode(nodes, nodeOf(mirrorFilter, disk)):
		return virt.ErrUnsupported
	case d.movesBelow(dom, disk):
		return nil
	case on:
		d.log.Info("sending writes ahead, because the replica is slow or syncs at flushes", "domain", dom.Name, "disk", disk)
		return g.insertQuorum(ctx)
	default:
		d.log.Info("no longer sending writes ahead, because the replica is fast", "domain", dom.Name, "disk", disk)
		return g.removeQuorum(ctx)
	}
}

// aheadGraph changes the block nodes of one disk. Each step can be repeated after a crash at any point.
type aheadGraph struct {
	driver *Driver
	dom    rpc.Domain
	disk   virt.DiskID
	nodes  []blockNode // before the change
}

func (g aheadGraph) node(part string) string { return aheadNode(part, g.disk) }

func (g aheadGraph) has(part string) bool { return hasBlockNode(g.nodes, g.node(part)) }

func (g aheadGraph) takesQuorum() bool {
	return slices.ContainsFunc(g.nodes, func(n blockNode) bool { return n.Name == g.node(aheadSwitch) && n.Driver == "throttle" })
}

// pass describes the switch or the gate. Unlike a raw node, a filter also shows the disk's base image to
// those who look for its data.
func (g aheadGraph) pass(part, child string) qmpObject {
	return qmpObject{"driver": "throttle", "node-name": g.node(part), "throttle-group": unlimitedGroup, "file": child, "discard": "unmap"}
}

func (g aheadGraph) base(ctx context.Context) (string, error) {
	view, err := g.driver.look(ctx, g.dom, 0)
	if err != nil {
		return "", err
	}
	disk, _ := view.disk(g.disk)
	base, err := baseNode(g.nodes, disk)
	return base.Name, err
}

// addSwitch puts the switch between a device and its disk, and returns the node on which the mirror starts.
//
// An encrypted disk must get no quorum, whose socket would carry its plaintext. Nor can any disk of a QEMU that may have
// I/O threads: that crashes when a throttle filter is opened on a node in such a thread. These disks get a switch only
// above a block copy, and that is a blkdebug filter without rules, which setQuorum refuses.
func (d *Driver) addSwitch(ctx context.Context, dom rpc.Domain, disk virt.DiskID, device blockDevice) (string, error) {
	v, err := d.versionOf(ctx, dom)
	if err != nil {
		return "", err
	}
	g, moves := aheadGraph{driver: d, dom: dom, disk: disk}, d.movesBelow(dom, disk)
	plain := device.keySecret != "" || device.readOnly || v.number() >= ioThreadsSince.number()
	if !moves && (plain || !strings.HasPrefix(device.node, "libvirt-")) {
		return device.node, nil
	}
	if moves { // query-block leaves out the block copy's filter, which must see every write.
		if err := d.qmp(ctx, dom, "qom-get", qmpObject{"path": device.path, "property": "drive"}, &device.node); err != nil {
			return "", err
		}
	}
	var exists error
	node := qmpObject{"driver": "blkdebug", "node-name": g.node(aheadSwitch), "image": device.node, "discard": "unmap", "read-only": device.readOnly}
	if !plain {
		exists = d.qmp(ctx, dom, "object-add", qmpObject{"qom-type": "throttle-group", "id": unlimitedGroup}, nil) // It fails the second time.
		node = g.pass(aheadSwitch, device.node)
	}
	if err := d.qmp(ctx, dom, "blockdev-add", node, nil); err != nil {
		return "", errors.Join(err, exists)
	}
	return g.node(aheadSwitch), d.qmp(ctx, dom, "qom-set", qmpObject{"path": device.path, "property": "drive", "value": g.node(aheadSwitch)}, nil)
}

func (g aheadGraph) insertQuorum(ctx context.Context) error {
	d, name := g.driver, writerecord.EarlyNameOf(instanceID(g.dom.UUID), g.disk)
	base, baseErr := g.base(ctx)
	devices, err := d.blockDevices(ctx, g.dom)
	if err := errors.Join(baseErr, err, d.records.Open(ctx), openToQEMU(d.seen(migrationDir), d.seen(qemuOwned))); err != nil {
		return err
	}
	if err := d.records.Listen(name); err != nil {
		return err
	}
	size := devices[g.disk].size
	for _, node := range []qmpObject{
		{"driver": "nbd", "node-name": g.node(aheadSocket), "export": strconv.FormatInt(size, 10), "reconnect-delay": uint32(forEver),
			"server": qmpObject{"type": "unix", "path": filepath.Join(migrationDir, string(name))}},
		{"driver": "null-co", "node-name": g.node(aheadNull), "size": size},
		g.pass(aheadGate, g.node(aheadNull)),
		// With a lower threshold, a failed write to the disk would count as done.
		{"driver": "quorum", "node-name": g.node(aheadQuorum), "vote-threshold": 2, "read-pattern": "fifo",
			"children": []string{g.node(aheadGate), g.node(aheadSocket)}},
	} {
		if !hasBlockNode(g.nodes, node["node-name"].(string)) {
			if err := d.qmp(ctx, g.dom, "blockdev-add", node, nil); err != nil {
				return err
			}
		}
	}
	return d.qmp(ctx, g.dom, "blockdev-reopen", qmpObject{"options": []qmpObject{g.pass(aheadGate, base), g.pass(aheadSwitch, g.node(aheadQuorum))}}, nil)
}

func (g aheadGraph) removeQuorum(ctx context.Context) error {
	if g.has(aheadQuorum) {
		base, err := g.base(ctx)
		if err == nil {
			err = g.driver.qmp(ctx, g.dom, "blockdev-reopen", qmpObject{"options": []qmpObject{g.pass(aheadSwitch, base), g.pass(aheadGate, g.node(aheadNull))}}, nil)
		}
		if err != nil {
			return err
		}
	}
	for _, part := range []string{aheadQuorum, aheadGate, aheadNull, aheadSocket} {
		if g.has(part) {
			if err := g.driver.qmp(ctx, g.dom, "blockdev-del", qmpObject{"node-name": g.node(part)}, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// removeSwitch removes the switch of a disk whose mirror has ended. Below a backup it stays until the next call.
func (g aheadGraph) removeSwitch(ctx context.Context) error {
	if !g.has(aheadSwitch) || hasBlockNode(g.nodes, nodeOf(mirrorFilter, g.disk)) || g.driver.movesBelow(g.dom, g.disk) {
		return nil
	}
	err := (&recordGraph{driver: g.driver, dom: g.dom, disk: g.disk}).withDevice(ctx, func(connect func(string) error) error {
		if below, err := g.driver.hasNode(ctx, g.dom, recordNode(recordPad, g.disk)); err != nil || below {
			return errors.Join(err, errBackedUp) // That has kept the record's nodes until just now.
		}
		base, err := g.base(ctx)
		if err == nil {
			err = connect(base)
		}
		if err != nil {
			return err
		}
		return g.driver.qmp(ctx, g.dom, "blockdev-del", qmpObject{"node-name": g.node(aheadSwitch)}, nil)
	})
	if errors.Is(err, errBackedUp) {
		return nil
	}
	return err
}

// belowFilters returns the top one of the nodes that a disk has for its mirror, or "".
func belowFilters(nodes []blockNode, disk virt.DiskID) string {
	for _, name := range []string{nodeOf(mirrorFilter, disk), aheadNode(aheadSwitch, disk)} {
		if hasBlockNode(nodes, name) {
			return name
		}
	}
	return ""
}

// removeFilters removes the quorums and the records of some disks, and the switches of those without a mirror.
// QEMU can neither resize a disk that has these, nor hand it over in a migration. The caller holds mirrorEnds,
// unless those disks have no mirrors.
func (d *Driver) removeFilters(ctx context.Context, dom rpc.Domain, which func(virt.DiskID) bool) error {
	if err := d.stopRecording(ctx, dom, which); err != nil {
		return err
	}
	nodes, err := d.namedNodes(ctx, dom)
	if err != nil || !slices.ContainsFunc(nodes, func(n blockNode) bool { return strings.HasPrefix(n.Name, aheadNodePrefix) }) {
		return err
	}
	devices, err := d.blockDevices(ctx, dom)
	for disk := range devices {
		if g := (aheadGraph{d, dom, disk, nodes}); which(disk) && err == nil {
			if err = g.removeQuorum(ctx); err == nil {
				err = g.removeSwitch(ctx)
			}
		}
	}
	return err
}
