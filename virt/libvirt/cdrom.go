package libvirt

import (
	"context"
	"encoding/xml"
	"fmt"
	"slices"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.MediaChanger = (*Driver)(nil)

// ChangeMedia implements virt.MediaChanger.
func (d *Driver) ChangeMedia(ctx context.Context, g virt.Guest) error {
	id := g.Stamp.Instance
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	p, err := d.platform(ctx)
	if err != nil {
		return err
	}
	defer d.views.forget(id)
	for _, l := range followLayout(g, at) {
		if _, isDrive := g.Layout.Media[l.ID]; !isDrive {
			continue
		}
		if err := d.changeMedium(ctx, id, l, p); err != nil {
			return fmt.Errorf("change the medium of drive %s: %w", l.ID, err)
		}
	}
	return nil
}

func (d *Driver) changeMedium(ctx context.Context, id cluster.InstanceID, l laidDisk, p platform) error {
	f, err := d.fitForGood(ctx, id)
	if err != nil {
		return err
	}
	want := renderDisk(l, p)
	live, isLive := f.live.disk(l.ID)
	defined, isDefined := f.defined.disk(l.ID)
	if isLive && f.on && live.Source.File != l.path {
		if err := d.checkProfileMayReload(ctx, id, l.ID); err != nil {
			return err
		}
		replace := func() error { return d.replaceSource(ctx, f.dom, 0, want, rpc.DomainDeviceModifyLive) }
		err := replace()
		// libvirt 9.0 does not know that a hot-plugged drive has a tray, and so does not open it.
		if hasCode(err, rpc.ErrInternalError) && d.qmp(ctx, f.dom, "blockdev-open-tray", map[string]any{"id": l.alias, "force": true}, nil) == nil {
			err = replace()
		}
		if err != nil {
			return err
		}
	}
	if isDefined && defined.Source.File != l.path {
		if err := d.replaceSource(ctx, f.dom, rpc.DomainXMLInactive, want, rpc.DomainDeviceModifyConfig); err != nil {
			return err
		}
	}
	if isLive && isDefined {
		return nil
	}
	if err := d.needSCSI(ctx, f); err != nil { // No other bus takes a drive while the guest runs.
		return err
	}
	want.Address = slotsOf(f.live).address(l)
	text, err := xml.Marshal(&want)
	if err != nil {
		return err
	}
	return d.attach(ctx, f, plug{l.alias, l.path}, string(text), f.flags(isLive, isDefined))
}

// replaceSource gives a drive the medium of want. libvirt refuses an update that changes anything
// else, so the rest is taken from the domain. The medium is ejected even if the guest has locked it.
func (d *Driver) replaceSource(ctx context.Context, dom rpc.Domain, from rpc.DomainXMLFlags, want libvirtxml.DomainDisk, flags rpc.DomainDeviceModifyFlags) error {
	have, err := d.readDomain(ctx, dom, from)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(have.Devices.Disks, func(disk libvirtxml.DomainDisk) bool { return disk.Alias != nil && disk.Alias.Name == want.Alias.Name })
	if at < 0 {
		return virt.ErrNotRunning // It was redefined in the meantime.
	}
	drive := &have.Devices.Disks[at]
	drive.Source, drive.BackingStore, drive.Target.Tray, drive.Driver.Type = want.Source, nil, "", want.Driver.Type
	text, err := xml.Marshal(drive)
	if err != nil {
		return err
	}
	return tell(ctx, d.rpc, "change medium", func(l *rpc.Libvirt) error {
		return l.DomainUpdateDeviceFlags(dom, string(text), flags|rpc.DomainDeviceModifyForce)
	})
}

// isEmptyDrive reports whether a disk is a CD-ROM drive without a medium.
func isEmptyDrive(d *libvirtxml.DomainDisk) bool {
	return d.Device == "cdrom" && (d.Source == nil || d.Source.Network == nil && d.Source.Block == nil && (d.Source.File == nil || d.Source.File.File == ""))
}
