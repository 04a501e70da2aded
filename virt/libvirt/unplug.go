package libvirt

import (
	"context"
	"encoding/xml"
	"fmt"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

const (
	// detachPoll is how often it is looked whether the guest has let go of a device when libvirt's word of that does not come.
	detachPoll = 100 * time.Millisecond
	// detachAgain is how long a guest is given before it is asked once more: one that was just booting has not
	// heard the first request.
	detachAgain = 5 * time.Second
)

// DetachDisk removes a disk from a domain and its definition.
func (d *Driver) DetachDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	if err := d.checkProfileMayReload(ctx, id, disk); err != nil {
		return fmt.Errorf("detach disk %s from %s: %w", disk, id, err)
	}
	var found []diskView
	allow, err := d.excludeBackups(ctx, id, fmt.Sprintf("disk %s was detached", disk), disk)
	if err == nil {
		defer allow()
		err = d.unmirror(ctx, id, disk)
	}
	if err != nil {
		return fmt.Errorf("detach disk %s from %s: %w", disk, id, err)
	}
	err = d.detach(ctx, id, func(v domainView) (string, bool) {
		dv, there := v.disk(disk)
		if there {
			found = []diskView{dv}
		}
		return dv.Alias.Name, there
	})
	if err == nil {
		err = d.dropSecrets(ctx, found)
	}
	if err != nil {
		return fmt.Errorf("detach disk %s from %s: %w", disk, id, err)
	}
	return nil
}

// checkProfileMayReload postpones the removal of a disk or a medium while another disk moves. libvirt
// then writes the guest's AppArmor profile again, without the move's target, and the move would fail
// (AppArmorRestoreSecurityImageLabel in libvirt's src/security/security_apparmor.c).
func (d *Driver) checkProfileMayReload(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	move, err := d.store.moveOf(id)
	if err != nil || move.Device == "" || move.Disk == disk {
		return err
	}
	p, err := d.platform(ctx)
	if err == nil && p.confinement == "apparmor" {
		err = errDiskMoving
	}
	return err
}

// DetachNIC removes a NIC from a domain and its definition. The guest may release the NIC late or
// never, so its link is taken down first. If that fails, it is logged and the detach continues.
func (d *Driver) DetachNIC(ctx context.Context, id cluster.InstanceID, mac string) error {
	if err := d.unplug(ctx, id, mac); err != nil {
		d.log.Warn("failed to take NIC link down before detaching, it stays up until the guest releases the NIC", "instance", id, "card", mac, "err", err)
	}
	err := d.detach(ctx, id, func(v domainView) (string, bool) {
		n, there := v.nic(mac)
		return n.Alias.Name, there
	})
	if err != nil {
		return fmt.Errorf("detach NIC %s from %s: %w", mac, id, err)
	}
	return nil
}

// unplug takes the link of a running guest's card down, and the card out of the definition.
func (d *Driver) unplug(ctx context.Context, id cluster.InstanceID, mac string) error {
	done, err := d.nicLocks.take(ctx, id)
	if err != nil {
		return err
	}
	defer done()
	f, err := d.fitForGood(ctx, id)
	if err != nil || !f.on {
		return err
	}
	if err := d.editCard(ctx, f.dom, mac, cutLink); err != nil {
		return err
	}
	n, _ := f.defined.nic(mac)
	if n.Alias.Name == "" {
		return nil
	}
	return d.takeDevice(ctx, f.dom, n.Alias.Name, rpc.DomainDeviceModifyConfig)
}

// The states of a card's link.
const linkUp, linkDown = "up", "down"

func cutLink(c *libvirtxml.DomainInterface) {
	c.Link = &libvirtxml.DomainInterfaceLink{State: linkDown}
}

// editCard changes a running guest's card from what it is now. The caller has the turn of the guest's cards.
func (d *Driver) editCard(ctx context.Context, dom rpc.Domain, mac string, edit func(*libvirtxml.DomainInterface)) error {
	text, err := ask(ctx, d.rpc, "read definition", func(l *rpc.Libvirt) (string, error) { return l.DomainGetXMLDesc(dom, 0) })
	if err != nil {
		return err
	}
	var live libvirtxml.Domain
	if err := xml.Unmarshal([]byte(text), &live); err != nil || live.Devices == nil {
		return err
	}
	for _, c := range live.Devices.Interfaces {
		if c.MAC != nil && strings.EqualFold(c.MAC.Address, mac) {
			edit(&c)
			return d.updateCard(ctx, dom, c, rpc.DomainDeviceModifyLive)
		}
	}
	return nil
}

// takeDevice asks libvirt to take a device away. That it is gone already is no error.
func (d *Driver) takeDevice(ctx context.Context, dom rpc.Domain, alias string, where rpc.DomainDeviceModifyFlags) error {
	defer d.views.forget(instanceID(dom.UUID))
	err := tell(ctx, d.rpc, "detach device", func(l *rpc.Libvirt) error { return l.DomainDetachDeviceAlias(dom, alias, uint32(where)) })
	if hasCode(err, rpc.ErrDeviceMissing) {
		return nil
	}
	return err
}

// detach takes away the device that find names in a view, first from the definition, and then, with its consent, from
// the guest.
func (d *Driver) detach(ctx context.Context, id cluster.InstanceID, find func(domainView) (alias string, there bool)) error {
	f, err := d.fitCleared(ctx, id)
	if err != nil {
		return err
	}
	defer d.views.forget(id)
	if alias, there := find(f.defined); there && alias != "" { // versions before 0.2 gave none
		if err := d.takeDevice(ctx, f.dom, alias, rpc.DomainDeviceModifyConfig); err != nil {
			return err
		}
	}
	alias, there := find(f.live)
	if !f.on || !there {
		return nil
	}
	request := func() error {
		err := d.takeDevice(ctx, f.dom, alias, rpc.DomainDeviceModifyLive)
		switch {
		// While the guest has the last request before it, QEMU refuses another, and libvirt 9.0 has no better code for a device that is gone; neither is a reason to give up.
		case hasCode(err, rpc.ErrOperationFailed), hasCode(err, rpc.ErrInternalError), hasCode(err, rpc.ErrOperationInvalid): // the last: it is off by now
			return nil
		case isHeld(err): // by what QEMU still does with the device
			return fmt.Errorf("%w: %w", virt.ErrUnavailable, err)
		}
		return err
	}
	for asked := (time.Time{}); ; {
		removed := d.views.removed.wait()
		if time.Since(asked) > detachAgain {
			if err := request(); err != nil {
				return err
			}
			asked = time.Now()
		}
		on, err := d.active(ctx, f.dom)
		if err == nil && on {
			if f.live, err = d.look(ctx, f.dom, 0); err == nil {
				_, there = find(f.live)
			}
		}
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("%w: the guest did not release the device: %w", virt.ErrUnsupported, ctx.Err())
		case err != nil:
			return err
		case !on:
			return nil
		case !there: // libvirt forgets it before QEMU has closed its file: another call waits for that, and then finds nothing
			return request()
		}
		select {
		case <-ctx.Done():
		case <-removed:
		case <-time.After(detachPoll):
		}
	}
}
