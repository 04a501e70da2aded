package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// deviceChange holds the live state and the persistent definition of a domain whose devices are
// about to change.
type deviceChange struct {
	dom           rpc.Domain
	on            bool
	live, defined domainView // live is that of the definition when the domain is off
}

func (d *Driver) fit(ctx context.Context, id cluster.InstanceID) (f deviceChange, err error) {
	if f.dom, err = d.lookUp(ctx, id); err != nil {
		return f, err
	}
	if f.live, err = d.look(ctx, f.dom, 0); err != nil {
		return f, err
	}
	if err := d.ours(f.dom, f.live.stamp(id), id); err != nil {
		return f, err
	}
	if f.on, f.defined = f.live.Number != "", f.live; f.on {
		f.defined, err = d.look(ctx, f.dom, rpc.DomainXMLInactive)
	}
	return f, err
}

// fitForGood is fit for a change that the definition is to have, too.
func (d *Driver) fitForGood(ctx context.Context, id cluster.InstanceID) (deviceChange, error) {
	f, err := d.fit(ctx, id)
	if err == nil && f.on {
		err = d.persist(ctx, f.dom)
	}
	return f, err
}

// fitCleared is fitForGood for a device that comes or goes, of which something may be in QEMU that libvirt does not know.
func (d *Driver) fitCleared(ctx context.Context, id cluster.InstanceID) (deviceChange, error) {
	f, err := d.fitForGood(ctx, id)
	if err == nil {
		err = d.removeOrphanedDevice(ctx, id, f.dom)
	}
	return f, err
}

// flags says where a device has to be changed, given where it is as it should be. 0: nowhere.
func (f deviceChange) flags(liveDone, definedDone bool) rpc.DomainDeviceModifyFlags {
	var flags rpc.DomainDeviceModifyFlags
	if f.on && !liveDone {
		flags |= rpc.DomainDeviceModifyLive
	}
	if !definedDone {
		flags |= rpc.DomainDeviceModifyConfig
	}
	return flags
}

// devices lists the names that disks have in the guest.
func (f deviceChange) devices() map[string]bool {
	taken := map[string]bool{}
	for _, v := range []domainView{f.live, f.defined} {
		for _, d := range v.Disks {
			taken[d.Target.Dev] = true
		}
	}
	return taken
}

// AttachDisk adds a disk to a domain and its definition.
func (d *Driver) AttachDisk(ctx context.Context, id cluster.InstanceID, disk virt.Disk) error {
	if err := d.attachDisk(ctx, id, disk); err != nil {
		return fmt.Errorf("attach disk %s to %s: %w", disk.ID, id, err)
	}
	return nil
}

func checkAttachable(disk virt.Disk) error {
	err := checkDisk(disk)
	if err == nil && disk.Make.SizeMiB > 0 {
		return errors.New("only an existing disk can be attached, not one that the driver creates")
	}
	return err
}

func (d *Driver) attachDisk(ctx context.Context, id cluster.InstanceID, disk virt.Disk) error {
	if err := checkAttachable(disk); err != nil {
		return err
	}
	f, err := d.fitCleared(ctx, id)
	if err != nil {
		return err
	}
	if err := errors.Join(d.keepSecrets(ctx, []virt.Disk{disk}), d.ownSharedDisk(ctx, disk)); err != nil {
		return err
	}
	p, err := d.platformWithVersion(ctx)
	if err != nil {
		return err
	}
	l := laidDisk{Disk: disk, path: disk.Path, format: disk.Format, bus: disk.Bus, alias: diskAlias(disk)}
	if disk.CDROM {
		l.asVolumeOnCD("")
	} else if l.bus == "" {
		l.bus = f.bus()
	}
	if l.bus == "scsi" {
		if err := d.needSCSI(ctx, f); err != nil {
			return err
		}
	}
	has, live := f.live.disk(disk.ID)
	was, defined := f.defined.disk(disk.ID)
	if f.on && !live && disk.Path != "" && !disk.Block && !disk.Shared {
		d.notePlugged(ctx, id, disk)
	}
	layers, release, err := d.openLayersIf(ctx, f.on && !live, id, disk)
	if err != nil {
		return err
	}
	defer release()
	if disk.Placed && live { // The definition gets the guest's name, which determines the address.
		was = has
	}
	if l.dev = was.Target.Dev; l.dev == "" { // else it keeps its name
		l.dev = freeDevice(l.bus, disk.Device, f.devices())
	}
	if err := l.checkIdentity(); err != nil && !live {
		return err
	}
	element := renderDisk(l, p)
	useLayers(&element, layers)
	useIOThread(element, f.live.IOThreads > 0 && f.defined.IOThreads > 0)
	if disk.Placed && p.domainType != mockDomain {
		if l.number, _ = cluster.DeviceNumber(l.dev); l.cdrom && l.number >= firstCDROMTarget {
			l.number -= firstCDROMTarget
		}
		slots, _, err := d.readSlots(ctx, f.dom)
		if err != nil {
			return err
		}
		element.Address = slots.attachedAt(f.live, l)
		if f.on && !live {
			if err := d.awaitPreviousVolume(ctx, f, l); err != nil {
				return err
			}
		}
	}
	text, err := xml.Marshal(&element)
	if err != nil {
		return err
	}
	return d.attach(ctx, f, plug{l.alias, append(layers, plugPath(disk))[0]}, string(text), f.flags(live, defined))
}

// AttachedVolumes implements virt.VolumeLister.
func (d *Driver) AttachedVolumes(ctx context.Context, id cluster.InstanceID) ([]virt.DiskID, error) {
	f, err := d.fitCleared(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("list volumes of %s: %w", id, err)
	}
	var ids []virt.DiskID
	for _, disk := range f.live.Disks {
		if _, defined := f.defined.disk(disk.id()); defined && disk.isVolume() {
			ids = append(ids, disk.id())
		}
	}
	return ids, nil
}

// bus gives the bus of the disk that the domain boots from.
func (f deviceChange) bus() string {
	if len(f.defined.Disks) == 0 {
		return diskBuses[0]
	}
	return f.defined.Disks[0].Target.Bus
}

// attach gives a domain a device.
func (d *Driver) attach(ctx context.Context, f deviceChange, what plug, text string, flags rpc.DomainDeviceModifyFlags) error {
	if flags == 0 {
		return nil
	}
	id := instanceID(f.dom.UUID)
	defer d.views.forget(id)
	do := func() error {
		return tell(ctx, d.rpc, "attach device", func(l *rpc.Libvirt) error {
			return l.DomainAttachDeviceFlags(f.dom, text, uint32(flags))
		})
	}
	if flags&rpc.DomainDeviceModifyLive == 0 {
		return do()
	}
	return d.plugIn(id, what, do)
}

// needSCSI makes sure that the domain has a SCSI controller: the one that libvirt would add by itself is of a kind
// that few guests know.
func (d *Driver) needSCSI(ctx context.Context, f deviceChange) error {
	text, err := xml.Marshal(&libvirtxml.DomainController{Type: "scsi", Index: new(uint), Model: "virtio-scsi"})
	if err != nil {
		return err
	}
	return d.attach(ctx, f, plug{alias: scsiAlias}, string(text), f.flags(f.live.hasSCSI(), f.defined.hasSCSI()))
}

// ResizeDisk grows a disk's file and tells a running guest.
func (d *Driver) ResizeDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, bytes int64) error {
	if err := d.resizeDisk(ctx, id, disk, bytes); err != nil {
		return fmt.Errorf("resize disk %s of %s: %w", disk, id, err)
	}
	return nil
}

func (d *Driver) resizeDisk(ctx context.Context, id cluster.InstanceID, which virt.DiskID, bytes int64) error {
	f, err := d.fitForGood(ctx, id)
	if err != nil {
		return err
	}
	dv, there := f.live.disk(which)
	if !there {
		return virt.ErrNotFound
	}
	if !f.on && dv.remote() {
		return virt.ErrNotRunning
	}
	why := fmt.Sprintf("disk %s was resized", which)
	if !f.on {
		allow, err := d.excludeBackups(ctx, id, why, which)
		if err != nil {
			return err
		}
		defer allow()
		return disk.Resize(ctx, dv.Source.File, disk.Format(dv.Driver.Type), bytes)
	}
	now, err := d.capacity(ctx, f.dom, dv.Target.Dev)
	switch {
	case err != nil || bytes > 0 && uint64(bytes) == now && dv.Source.Dev == "": // A device grows before its guest knows.
		return err
	case bytes <= 0 || uint64(bytes) < now:
		return fmt.Errorf("cannot shrink the disk to %d bytes from %d: data would be lost", bytes, now)
	}
	allow, err := d.excludeBackups(ctx, id, why, which)
	if err != nil {
		return err
	}
	defer allow()
	if err := d.unmirror(ctx, id, which); err != nil {
		return err
	}
	if err := d.forgetChanges(ctx, f.dom, func(one virt.DiskID) bool { return one == which }); err != nil {
		return err
	}
	return tell(ctx, d.rpc, "resize disk", func(l *rpc.Libvirt) error {
		return l.DomainBlockResize(f.dom, dv.Target.Dev, uint64(bytes), rpc.DomainBlockResizeBytes)
	})
}

// capacity is how large a running guest's disk is for the guest, in bytes.
func (d *Driver) capacity(ctx context.Context, dom rpc.Domain, device string) (uint64, error) {
	return ask(ctx, d.rpc, "get disk size", func(l *rpc.Libvirt) (uint64, error) {
		_, capacity, _, err := l.DomainGetBlockInfo(dom, device, 0)
		return capacity, err
	})
}

// AttachNIC adds a NIC to a domain and its definition, or updates the one with that MAC.
func (d *Driver) AttachNIC(ctx context.Context, id cluster.InstanceID, n virt.NIC) error {
	err := d.attachNIC(ctx, id, n)
	if errors.Is(err, errDisconnectedNIC) {
		d.log.Warn("NIC is not connected to the tap device of its port, replacing the NIC", "instance", id, "port", n.Port)
		// The definition loses the NIC's boot order, or the NIC itself if the guest keeps the old one.
		if err = d.store.requireBuild(id); err == nil {
			err = d.DetachNIC(ctx, id, n.MAC)
		}
		if err == nil {
			err = d.attachNIC(ctx, id, n)
		}
	}
	if err != nil {
		return fmt.Errorf("attach NIC %s to %s: %w", n.MAC, id, err)
	}
	return nil
}

func (d *Driver) attachNIC(ctx context.Context, id cluster.InstanceID, n virt.NIC) error {
	if err := checkNIC(n); err != nil {
		return err
	}
	done, err := d.nicLocks.take(ctx, id)
	if err != nil {
		return err
	}
	defer done()
	f, err := d.fitCleared(ctx, id)
	if err != nil {
		return err
	}
	if f.disconnected(n) {
		return errDisconnectedNIC
	}
	c, err := card(n, hardware{vifModel: f.model()})
	if err != nil {
		return err
	}
	has, live := f.live.nic(n.MAC)
	had, defined := f.defined.nic(n.MAC)
	if !live || !defined {
		slots, _, err := d.readSlots(ctx, f.dom)
		if err != nil {
			return err
		}
		c.Address = slots.attachedNIC(n).address()
	}
	text, err := xml.Marshal(&c)
	if err != nil {
		return err
	}
	if err := d.attach(ctx, f, plug{alias: c.Alias.Name}, string(text), f.flags(live, defined)); err != nil {
		return err
	}
	c.Address = nil
	var wanted nicView
	if err := xml.Unmarshal(text, &wanted); err != nil {
		return err
	}
	where := f.flags(!live || has.same(wanted.wiring), !defined || had.same(wanted.wiring)) // where it was before
	if where == 0 {
		return nil
	}
	c.Boot = has.Boot
	return d.updateCard(ctx, f.dom, c, where)
}

func (d *Driver) updateCard(ctx context.Context, dom rpc.Domain, c libvirtxml.DomainInterface, where rpc.DomainDeviceModifyFlags) error {
	text, err := xml.Marshal(&c)
	if err != nil {
		return err
	}
	defer d.views.forget(instanceID(dom.UUID))
	return tell(ctx, d.rpc, "update NIC", func(l *rpc.Libvirt) error {
		return l.DomainUpdateDeviceFlags(dom, string(text), where)
	})
}

// model gives the model of the guest's first card.
func (f deviceChange) model() string {
	for _, n := range f.defined.NICs {
		if n.Model.Type != "" {
			return n.Model.Type
		}
	}
	return vifModels[0]
}
