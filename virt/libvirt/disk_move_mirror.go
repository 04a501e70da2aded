package libvirt

import (
	"context"
	"errors"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// QEMU allows one job on a block node. A mirror that started on a switch leaves the disk's own node to
// libvirt's block copy:
//
//	the mirror's filter ──► switch ──► the block copy's filter ──► the disk
//
// Whatever gives the switch or the device another child would bypass the block copy, so during a move there
// is no quorum, and the switch stays even without its mirror.

var _ virt.MirroredMover = (*Driver)(nil)

// makeWay prepares a disk for its block copy, and ends its mirror unless that can stay.
func (m *diskMove) makeWay(ctx context.Context, want virt.DiskMove) error {
	d := m.driver
	if want.Unmirror == nil {
		return d.unmirror(ctx, m.id, want.Disk)
	}
	done, err := d.mirrorEnds.take(ctx, m.id)
	if err != nil {
		return err
	}
	nodes, err := d.namedNodes(ctx, m.dom)
	g := aheadGraph{d, m.dom, want.Disk, nodes}
	if m.Mirrored = err == nil && g.has(aheadSwitch); m.Mirrored {
		err = errors.Join(g.removeQuorum(ctx), m.at.saveMove(m.moveRecord))
	}
	done()
	if err != nil || m.Mirrored {
		return err
	}
	if err := want.Unmirror(ctx); err != nil {
		return err
	}
	return d.unmirror(ctx, m.id, want.Disk)
}

// movesBelow reports whether a disk may have a block copy below its switch.
func (d *Driver) movesBelow(dom rpc.Domain, disk virt.DiskID) bool {
	r, err := d.store.moveOf(instanceID(dom.UUID))
	return err != nil || r.Mirrored && !r.Pivoted && r.Disk == disk
}

// endMirrors ends all mirrors of the paused guest, whose disks are about to get other names and sockets.
func (m *diskMove) endMirrors(ctx context.Context) error {
	d := m.driver
	done, err := d.mirrorEnds.take(ctx, m.id)
	if err != nil {
		return err
	}
	defer done()
	states, err := d.mirrorStates(ctx, m.dom)
	if err == nil && states[m.Disk] == virt.MirrorReady {
		var all bool
		if all, err = d.catchUp(ctx, m.dom); all {
			m.InSync = len(states)
			err = m.at.saveMove(m.moveRecord)
		}
	}
	if err != nil {
		return err
	}
	if err := errors.Join(d.removeFilters(ctx, m.dom, everyDisk), d.cancelPaused(ctx, m.dom, everyDisk)); err != nil {
		return err
	}
	return d.dropTargets(ctx, m.dom, everyDisk)
}

// removeSwitches follows the pivot, while the disk still has its former name.
func (m *diskMove) removeSwitches(ctx context.Context) error {
	m.Pivoted = true
	if err := m.at.saveMove(m.moveRecord); err != nil {
		return err
	}
	return m.driver.removeFilters(ctx, m.dom, everyDisk)
}

// MirrorsInSync implements virt.MirroredMover.
func (d *Driver) MirrorsInSync(id cluster.InstanceID) int {
	r, _ := d.store.moveOf(id) // A record that cannot be read proves none.
	return r.InSync
}

// resumesMirrors reports whether a mirror that is about to start continues one that a completed pivot has ended.
func (d *Driver) resumesMirrors(dom rpc.Domain, sync string) bool {
	r, err := d.store.moveOf(instanceID(dom.UUID))
	return err == nil && sync == syncNothing && r.Pivoted
}
