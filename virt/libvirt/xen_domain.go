package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	// xenConfigDevice is the config drive, which comes after all other disks. It is writable, because
	// QEMU 10.0 fails to create a read-only disk for Xen, and Linux ignores a paravirtual CD-ROM.
	xenConfigDevice = "xvdaa"

	vncFile = "vnc.sock"
)

// Build implements virt.Driver.
func (x *xenDriver) Build(ctx context.Context, g virt.Guest) error {
	if err := x.build(ctx, g); err != nil {
		return fmt.Errorf("build %s: %w", g.Stamp.Instance, err)
	}
	return nil
}

func (x *xenDriver) build(ctx context.Context, g virt.Guest) error {
	d := x.base
	dom, at, err := x.describe(g)
	if err != nil {
		return err
	}
	switch s, err := x.stateOf(ctx, g.Stamp.Instance); {
	case err == nil && s.up():
		return nil
	case err != nil && !errors.Is(err, virt.ErrNotFound):
		return err
	}
	definition, err := dom.Marshal()
	if err = cmp.Or(err, d.checkDisksPresent(ctx, g, at)); err != nil {
		return err
	}
	if err := d.makeFiles(ctx, g, at); err != nil {
		return err
	}
	if dom.OS.Type.Type == cluster.ModeHVM && hasRoot(g) {
		if err := flattenRoot(ctx, g, at); err != nil {
			return err
		}
	}
	defer d.views.forget(g.Stamp.Instance)
	if err := d.define(ctx, definition); err != nil {
		return err
	}
	return removeFile(at.pivoted())
}

// flattenRoot gives an HVM guest its own copy of its image. QEMU opens the disk twice, as an emulated
// one for the boot loader and as a paravirtual one, and each caches the qcow2 metadata. A boot loader's
// write to an overlay would allocate a cluster that the kernel then does not see.
func flattenRoot(ctx context.Context, g virt.Guest, at place) error {
	if err := awaitBackend(ctx, g.Stamp.Instance); err != nil {
		return err
	}
	return disk.Flatten(ctx, at.disk(g.DiskEpoch, virt.DiskRoot))
}

// describe checks a guest, and returns its definition and the place of its files.
func (x *xenDriver) describe(g virt.Guest) (*libvirtxml.Domain, place, error) {
	plain := g
	plain.Disks = nil
	for _, d := range g.Disks {
		d.Bus = "" // The layout has it, and checkGuest knows only QEMU's buses.
		plain.Disks = append(plain.Disks, d)
	}
	if err := x.base.checkGuest(plain); err != nil {
		return nil, place{}, err
	}
	at, err := x.base.store.at(g.Stamp.Instance)
	if err != nil {
		return nil, at, err
	}
	dom, err := xenDomain(g, at, x.script)
	return dom, at, err
}

// xenDomain returns a guest's definition. It is pure.
func xenDomain(g virt.Guest, at place, script string) (*libvirtxml.Domain, error) {
	switch {
	case g.Layout == nil || g.Layout.DiskBus != cluster.BusXen:
		return nil, fmt.Errorf("%w: the server was created for QEMU, and this host runs Xen", virt.ErrUnsupported)
	case g.Rescue != nil:
		return nil, xenLacks(cluster.FeatureRescue)
	case len(g.Layout.Media) > 0:
		return nil, xenLacks(cluster.FeatureCDROMs)
	}
	g.Hardware.Defaults.CPUWeight = false // Xen's scheduler already weighs a guest by its vCPUs.
	meta, err := encodeMetadata(g)
	if err != nil {
		return nil, err
	}
	dom := &libvirtxml.Domain{
		Type: xenType, Name: namePrefix + string(g.Stamp.Instance), UUID: string(g.Stamp.Instance),
		Metadata:   &libvirtxml.DomainMetadata{XML: meta},
		Memory:     &libvirtxml.DomainMemory{Value: uint(g.MemoryMiB), Unit: "MiB"},
		VCPU:       &libvirtxml.DomainVCPU{Value: uint(g.VCPUs)},
		Clock:      &libvirtxml.DomainClock{Offset: "utc"},
		OnPoweroff: "destroy", OnReboot: "restart", OnCrash: "destroy",
		Devices: &libvirtxml.DomainDeviceList{},
	}
	switch mode := cluster.ImageMode(g.Properties); mode {
	case "", cluster.ModeHVM:
		addHVM(dom, g, at)
	case cluster.ModeParavirtual:
		addPVH(dom, g)
	default:
		return nil, fmt.Errorf("%w: hw_vm_mode=%.32s", virt.ErrUnsupported, mode)
	}
	if dom.Devices.Disks, err = xenDisks(g, at); err != nil {
		return nil, err
	}
	for _, n := range g.NICs {
		nic, err := xenNIC(n, script)
		if err != nil {
			return nil, fmt.Errorf("port %s: %w", n.Port, err)
		}
		dom.Devices.Interfaces = append(dom.Devices.Interfaces, nic)
	}
	return dom, nil
}

// addHVM makes the domain a PC. libxl passes the addresses of both consoles to QEMU as they are, so
// they can name UNIX sockets and a log file, for which libvirt has no elements here.
func addHVM(dom *libvirtxml.Domain, g virt.Guest, at place) {
	const firstVNCPort = 5900 // libxl accepts such an address only for display 0.
	dom.OS = &libvirtxml.DomainOS{Type: &libvirtxml.DomainOSType{Arch: "x86_64", Type: "hvm"}}
	if k := g.Kernel; k.Path != "" {
		dom.OS.Kernel, dom.OS.Initrd, dom.OS.Cmdline = k.Path, k.Ramdisk, cmp.Or(k.Cmdline, "root=/dev/xvda console=tty0 console=ttyS0")
	}
	dom.Features = &libvirtxml.DomainFeatureList{ACPI: &libvirtxml.DomainFeature{}, APIC: &libvirtxml.DomainFeatureAPIC{}}
	if cluster.ParseWord(g.Properties["os_type"]) == "windows" {
		dom.Clock.Offset, dom.Features.HyperV = "localtime", &libvirtxml.DomainFeatureHyperV{}
	}
	dom.Devices.Serials = []libvirtxml.DomainSerial{{Source: &libvirtxml.DomainChardevSource{
		UNIX: &libvirtxml.DomainChardevSourceUNIX{Mode: "bind", Path: at.serial() + ",logappend=on,logfile=" + at.console()},
	}}}
	dom.Devices.Graphics = []libvirtxml.DomainGraphic{{
		VNC: &libvirtxml.DomainGraphicVNC{Port: firstVNCPort, AutoPort: "no", Listen: "unix:" + at.vnc()},
	}}
	dom.Devices.Videos = []libvirtxml.DomainVideo{{Model: libvirtxml.DomainVideoModel{Type: "vga"}}}
	dom.Devices.Inputs = []libvirtxml.DomainInput{{Type: "tablet", Bus: "usb"}}
}

// addPVH boots GRUB inside the guest, so that the host never reads the guest's file system.
func addPVH(dom *libvirtxml.Domain, g virt.Guest) {
	dom.OS = &libvirtxml.DomainOS{Type: &libvirtxml.DomainOSType{Arch: "x86_64", Type: "xenpvh"}, Kernel: xenGRUB}
	if k := g.Kernel; k.Path != "" {
		dom.OS.Kernel, dom.OS.Initrd, dom.OS.Cmdline = k.Path, k.Ramdisk, cmp.Or(k.Cmdline, "root=/dev/xvda console=hvc0")
	}
}

func (p place) vnc() string { return p.dir + "/" + vncFile }

func xenDisks(g virt.Guest, at place) (all []libvirtxml.DomainDisk, err error) {
	disks := g.Disks
	if hasRoot(g) {
		disks = append([]virt.Disk{{ID: virt.DiskRoot, Make: virt.MadeDisk{SizeMiB: 1}}}, disks...)
	}
	for _, d := range disks {
		if d.Make.SizeMiB > 0 {
			d.Path, d.Format = at.disk(g.DiskEpoch, d.ID), formatOf(d.ID)
		}
		entry, _ := g.Layout.Find(d.ID)
		d.Device = strings.TrimPrefix(entry.Device, "/dev/")
		one, err := xenDisk(d)
		if err != nil {
			return nil, fmt.Errorf("disk %s: %w", d.ID, err)
		}
		all = append(all, one)
	}
	if g.ConfigDrive != nil {
		all = append(all, xenFile(at.config(), "raw", xenConfigDevice, configAlias))
	}
	return all, nil
}

func xenDisk(d virt.Disk) (none libvirtxml.DomainDisk, err error) {
	switch n, named := cluster.DeviceNumber(d.Device); {
	case d.Block || d.RBD != nil:
		return none, xenLacks(cluster.FeatureBlockStorage)
	case d.Secret != nil || d.ReadOnly || d.Shared:
		return none, xenLacks(cluster.FeatureSpecialVolumes)
	case d.CDROM:
		return none, xenLacks(cluster.FeatureCDROMs)
	case !named || !strings.HasPrefix(d.Device, "xvd") || n >= cluster.MaxXenDisks:
		return none, fmt.Errorf("the device name %q is not one from xvda to xvdz", d.Device)
	case strings.Contains(d.Path, ","):
		return none, fmt.Errorf("%q: Xen cannot use a path with a comma", d.Path)
	}
	return xenFile(d.Path, d.Format, d.Device, diskAlias(d)), nil
}

func xenFile(path, format, device, alias string) libvirtxml.DomainDisk {
	return libvirtxml.DomainDisk{
		Device: "disk", Serial: alias,
		Driver: &libvirtxml.DomainDiskDriver{Name: "qemu", Type: format},
		Source: &libvirtxml.DomainDiskSource{File: &libvirtxml.DomainDiskSourceFile{File: path}},
		Target: &libvirtxml.DomainDiskTarget{Dev: device, Bus: cluster.BusXen},
	}
}

// withXenAliases restores the aliases of a Xen domain's disks; see xenDriver.
func (v domainView) withXenAliases() domainView {
	for i := 0; v.Type == xenType && i < len(v.Disks); i++ {
		v.Disks[i].Alias.Name = v.Disks[i].Serial
	}
	return v
}
