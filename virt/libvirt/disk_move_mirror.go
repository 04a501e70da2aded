package libvirt

import (
	"context"
	"errors"
	"fmt"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// QEMU allows one job on a block node, and starts one only on a node that has no other above it. So the guest is
// paused while its mirror ends, libvirt's block copy starts, and the mirror starts again on a switch above that:
//
//	the mirror's filter ──► switch ──► the block copy's filter ──► the disk
//
// Whatever gives the switch or the device another child would bypass the block copy, so during a move there
// is no quorum, and the switch stays even without its mirror.

var _ virt.MirroredMover = (*Driver)(nil)

// startCopy starts the block copy of a disk, and ends its mirror unless that can run above it.
func (m *diskMove) startCopy(ctx context.Context, want virt.DiskMove) error {
	d := m.driver
	if want.Mirror != nil {
		kept, err := d.hasNode(ctx, m.dom, nodeOf(mirrorFilter, want.Disk))
		if kept {
			kept, err = want.Mirror.Restart(ctx, func(socket string) error { return m.copyBelowMirror(ctx, want, socket) })
		} else if err == nil {
			err = want.Mirror.GiveUp(ctx)
		}
		if kept || err != nil {
			return err
		}
	}
	if err := d.unmirror(ctx, m.id, want.Disk); err != nil {
		return err
	}
	return m.blockCopy(ctx, want)
}

func (m *diskMove) copyBelowMirror(ctx context.Context, want virt.DiskMove, socket string) error {
	d, only := m.driver, func(one virt.DiskID) bool { return one == want.Disk }
	done, err := d.mirrorEnds.take(ctx, m.id)
	if err != nil {
		return err
	}
	defer done()
	if err := d.removeFilters(ctx, m.dom, only); err != nil {
		return err
	}
	return d.whilePaused(ctx, m.id, m.dom, func() error {
		if err := d.awaitInSync(ctx, m.dom, want.Disk); err != nil {
			return fmt.Errorf("%w: %w", virt.ErrUnavailable, err) // The next attempt does without the mirror.
		}
		if err := d.cancelPaused(ctx, m.dom, only); err != nil {
			return err
		}
		if err := d.removeFilters(ctx, m.dom, only); err != nil {
			return err
		}
		m.Mirrored = true
		if err := m.at.saveMove(m.moveRecord); err != nil {
			return err
		}
		if err := m.blockCopy(ctx, want); err != nil {
			return err
		}
		return d.continueMirror(ctx, m.dom, want.Disk, socket)
	})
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

// resumesMirrors reports whether a mirror that is about to start continues one that a move has ended.
func (d *Driver) resumesMirrors(dom rpc.Domain, sync string) bool {
	r, err := d.store.moveOf(instanceID(dom.UUID))
	return err == nil && sync == syncNothing && r.Mirrored
}
