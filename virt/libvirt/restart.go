package libvirt

import (
	"context"
	"errors"
	"fmt"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbdstream"
)

// A guest whose QEMU ended in good order has the same on its disks as there is at the other ends of their mirrors: QEMU stops the guest, finishes every request, which is to
// write on both sides, and only then closes its connections, with a word. One that is killed says none. So the next QEMU may go on mirroring without a copy, if it does so before the guest
// writes: it is started with the guest standing still.

// undoWithin is how long it may take to end a guest that stands still, without its mirrors.
const undoWithin = 20 * time.Second

var errIsOn = errors.New("the guest is already running")

// Farewell reports whether last is an NBD disconnect request, with which QEMU ends a mirror
// cleanly.
func (d *Driver) Farewell(last []byte) bool { return nbdstream.IsDisconnect(last) }

// StartMirrored powers a domain on with its disks mirrored from the first write on.
func (d *Driver) StartMirrored(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	return d.startMirrored(ctx, id, sockets, func() {})
}

// startMirrored calls mirrored when the mirrors are in place, before the guest runs.
func (d *Driver) startMirrored(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string, mirrored func()) error {
	dom, err := d.find(ctx, id)
	if err != nil {
		return fmt.Errorf("start %s with its mirrors: %w", id, err)
	}
	on, err := d.active(ctx, dom)
	if err == nil && on {
		err = errIsOn // and may have written something
	}
	if err != nil {
		return fmt.Errorf("start %s with its mirrors: %w", id, err)
	}
	if err := d.onWithMirrors(ctx, id, dom, sockets, mirrored); err != nil {
		return fmt.Errorf("start %s with its mirrors: %w", id, err)
	}
	return nil
}

// onWithMirrors starts a domain that was just seen off. Somebody else may start it first, or let it go on: then it may have written before it was mirrored, and is left to run.
func (d *Driver) onWithMirrors(ctx context.Context, id cluster.InstanceID, dom rpc.Domain, sockets map[virt.DiskID]string, mirrored func()) error {
	restores, err := d.hasUsableMemory(ctx, dom)
	if err != nil {
		return err
	}
	if err = d.powerOn(ctx, id, rpc.DomainStartPaused); err == nil {
		err = d.needPaused(ctx, dom)
	}
	if err == nil {
		err = d.mirrorOn(ctx, dom, sockets)
	}
	if err == nil {
		mirrored()
		err = d.needPaused(ctx, dom)
	}
	if err == nil {
		err = d.Unpause(ctx, id)
	}
	if err == nil || errors.Is(err, errIsOn) || restores { // Its memory is no longer on disk.
		return err
	}
	undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoWithin)
	defer cancel()
	return errors.Join(err, d.destroy(undo, dom)) // nothing was written that the other sides have not
}

// needPaused is errIsOn for a domain whose guest does not stand still.
func (d *Driver) needPaused(ctx context.Context, dom rpc.Domain) error {
	now, err := d.power(ctx, dom)
	if err == nil && now != virt.PowerPaused {
		err = errIsOn
	}
	return err
}

// mirrorOn begins mirrors that copy nothing, and returns when all are in place.
func (d *Driver) mirrorOn(ctx context.Context, dom rpc.Domain, sockets map[virt.DiskID]string) error {
	if err := d.beginMirrors(ctx, dom, sockets, syncNothing); err != nil {
		return err
	}
	for {
		jobs, err := d.mirrorJobs(ctx, dom)
		if err != nil {
			return err
		}
		ready := 0
		for _, j := range jobs {
			if j.Status == jobReady {
				ready++
			}
		}
		if ready == len(sockets) {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(jobPoll):
		}
	}
}

// mirrorsForSave leaves a guest's mirrors running if they are in sync, so that QEMU disconnects them
// cleanly when it has saved the memory. None of them ends until done is called. Mirrors that still
// copy are ended, because QEMU aborts if one writes after it has deactivated the disks.
func (d *Driver) mirrorsForSave(ctx context.Context, dom rpc.Domain) (done func(), err error) {
	if d.cfg.mock() {
		return func() {}, nil
	}
	if done, err = d.mirrorEnds.take(ctx, instanceID(dom.UUID)); err != nil {
		return nil, err
	}
	jobs, err := d.mirrorJobs(ctx, dom)
	copying := false
	if err == nil && len(jobs) > 0 {
		copying, err = d.marked(ctx, dom)
	}
	for _, j := range jobs {
		copying = copying || j.Status != jobReady
	}
	if err == nil && !copying && len(jobs) > 0 {
		if err = d.removeFilters(ctx, dom, everyDisk); err == nil {
			return done, nil
		}
	}
	if done(); err == nil {
		err = d.endMirror(ctx, dom, everyDisk)
	}
	return func() {}, err
}
