package libvirt

import (
	"cmp"
	"fmt"
	"slices"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestid"
	"github.com/kilonova/kilonova/virt"
)

// platform is what the host adds to a guest: which kind of domain libvirt makes here.
type platform struct {
	domainType  string // kvm, qemu or test
	arch        string
	cpuMode     string                   // "": libvirt's default
	cpuModel    string                   // for mode custom
	diskCache   func(file string) string // see cacheOf
	plainMirror func(file string) bool   // see disk.OnPlainMirror; may be nil
	stablePages func(file string) bool   // see disk.NeedsStablePages; may be nil
	uefiVars    bool                     // UEFI variables are kept beside the disk
	uefi        uefiImage                // the guest's firmware; zero: libvirt chooses
	ioThread    bool                     // see allowsIOThreads
	baseBytes   int64                    // see subclusterBase
	settings    hostSettings
	addresses   addressSpace // of a guest with PCI devices
	libvirt     uint64       // its version
	hostBits    int          // of a physical address
	slots       slotRecord   // see keepSlots
	vgpus       []string     // the claimed functions that become vGPUs themselves

	confinement string // what keeps guests' QEMUs from the rest of the host: apparmor, selinux or none
}

// namePrefix begins every domain's name, as in Nova.
const namePrefix = "instance-"

// domainXML renders the guest's definition. It is pure. Text that a user typed goes through the XML encoder
// only, and only into the metadata, serial numbers and the kernel's command line.
func domainXML(g virt.Guest, p platform, at place) (string, error) {
	p = p.forDisksOf(g)
	h, err := readProperties(g)
	if err != nil {
		return "", err
	}
	meta, err := encodeMetadata(g)
	if err != nil {
		return "", err
	}
	if express(machine(h, p)) {
		g = withoutIDE(g)
	}
	devices, err := deviceList(g, h, p, at)
	if err != nil {
		return "", err
	}
	dom := libvirtxml.Domain{
		Type:          p.domainType,
		Name:          namePrefix + string(g.Stamp.Instance),
		UUID:          string(g.Stamp.Instance),
		Metadata:      &libvirtxml.DomainMetadata{XML: meta},
		Memory:        &libvirtxml.DomainMemory{Value: uint(g.MemoryMiB), Unit: "MiB"},
		CurrentMemory: &libvirtxml.DomainCurrentMemory{Value: uint(g.MemoryMiB), Unit: "MiB"},
		VCPU:          &libvirtxml.DomainVCPU{Placement: "static", Value: uint(g.VCPUs)},
		CPUTune:       cpuTune(g.Tuning.CPU),
		OS:            osSection(g, h, p, at),
		CPU:           cpuSection(h, p),
		Clock:         clockSection(h, p),
		OnPoweroff:    "destroy",
		OnReboot:      "restart",
		OnCrash:       "destroy",
		Devices:       devices,
		SecLabel:      secLabel(p),
	}
	if p.domainType != mockDomain {
		dom.Features = &libvirtxml.DomainFeatureList{ACPI: &libvirtxml.DomainFeature{}}
		if isX86(p.arch) {
			dom.Features.APIC = &libvirtxml.DomainFeatureAPIC{}
		} else if p.arch == cluster.ArchArm64 && p.domainType == string(QEMU) {
			dom.Features.GIC = &libvirtxml.DomainFeatureGIC{Version: "3"} // Version 2 serves only 8 vCPUs.
		}
		if hasSMBIOS(p.arch) {
			dom.SysInfo = sysInfo(g)
		}
	}
	addHardware(&dom, g.Hardware, p)
	addHotAdd(&dom, g, p)
	addGenerationID(&dom, g.Platform.GenerationID, p)
	setIOThread(&dom, p.ioThread)
	if err := addDedicated(&dom, g, p); err != nil {
		return "", err
	}
	if err := addLargeGuest(&dom, g, p); err != nil {
		return "", err
	}
	addSettings(&dom, g, p)
	laid := layDisks(g, h, at)
	if err := addIdentity(&dom, g, laid); err != nil {
		return "", err
	}
	keepSlots(&dom, g, p, laid)
	text, err := dom.Marshal()
	if err != nil {
		return "", fmt.Errorf("render domain: %w", err)
	}
	return text, nil
}

// secLabel asks for the host's security driver by name. Left to itself, libvirt confines no guest where qemu.conf says security_default_confined = 0.
func secLabel(p platform) []libvirtxml.DomainSecLabel {
	if p.confinement == unconfined || p.confinement == "" {
		return nil
	}
	return []libvirtxml.DomainSecLabel{{Type: "dynamic", Model: p.confinement, Relabel: "yes"}}
}

// mockDomain is the only kind of domain that libvirt's test driver has.
const mockDomain = "test"

func isX86(arch string) bool { return arch == "x86_64" || arch == "i686" }

func hasSMBIOS(arch string) bool { return isX86(arch) || arch == cluster.ArchArm64 }

func osSection(g virt.Guest, h hardware, p platform, at place) *libvirtxml.DomainOS {
	o := &libvirtxml.DomainOS{
		Type: &libvirtxml.DomainOSType{Arch: p.arch, Machine: machine(h, p), Type: "hvm"},
	}
	if h.uefi {
		o.Firmware = "efi"
		if p.uefiVars {
			o.NVRam = &libvirtxml.DomainNVRam{NVRam: at.nvram()}
		}
	}
	if g.Kernel.Path != "" {
		o.Kernel, o.Initrd, o.Cmdline = g.Kernel.Path, g.Kernel.Ramdisk, cmp.Or(g.Kernel.Cmdline, plainCmdline(h, p))
	}
	if p.domainType != mockDomain && hasSMBIOS(p.arch) {
		o.SMBios = &libvirtxml.DomainSMBios{Mode: "sysinfo"}
	}
	return o
}

// withoutIDE has what is to be on an IDE bus be on SATA: the machine has no other for it, and the guest's system finds it there as well. An image that wants its own disk there gets
// another machine.
func withoutIDE(g virt.Guest) virt.Guest {
	g.Disks = slices.Clone(g.Disks)
	for i := range g.Disks {
		if g.Disks[i].Bus == "ide" {
			g.Disks[i].Bus = "sata"
		}
	}
	if g.RescueAs.Bus == "ide" {
		g.RescueAs.Bus = "sata"
	}
	return g
}

// plainCmdline is for kernels whose image says nothing: as with Nova they find the first disk, and write to the screen and the console's log.
func plainCmdline(h hardware, p platform) string {
	serial := "ttyS0"
	if p.arch == cluster.ArchArm64 {
		serial = "ttyAMA0"
	}
	return "root=/dev/" + devicePrefix(h.diskBus) + "a console=tty0 console=" + serial
}

// sysInfo tells the guest's firmware tables where it runs. Images look for OpenStack's product name there, to
// decide whether to look for a config drive.
func sysInfo(g virt.Guest) []libvirtxml.DomainSysInfo {
	return []libvirtxml.DomainSysInfo{{SMBIOS: &libvirtxml.DomainSysInfoSMBIOS{System: &libvirtxml.DomainSysInfoSystem{
		Entry: []libvirtxml.DomainSysInfoEntry{
			{Name: "manufacturer", Value: "Kilonova"},
			{Name: "product", Value: "OpenStack Compute"},
			{Name: "serial", Value: cmp.Or(g.Properties[guestid.SystemSerial], string(g.Stamp.Instance))},
			{Name: "uuid", Value: string(g.Stamp.Instance)},
			{Name: "family", Value: "Virtual Machine"},
		},
	}}}}
}

func machine(h hardware, p platform) string {
	switch {
	case p.domainType == mockDomain:
		return ""
	case h.machine != "":
		return h.machine
	case isX86(p.arch) && (h.diskBus == "ide" || h.cdromBus == "ide"): // a q35 has no such bus
		return "pc"
	case isX86(p.arch):
		return "q35"
	case p.arch == "aarch64" || p.arch == "riscv64":
		return "virt"
	}
	return ""
}

func cpuSection(h hardware, p platform) *libvirtxml.DomainCPU {
	if p.cpuMode == "" && h.sockets == 0 {
		return nil
	}
	c := &libvirtxml.DomainCPU{Mode: p.cpuMode}
	if p.cpuMode == "custom" {
		c.Match, c.Model = "exact", &libvirtxml.DomainCPUModel{Fallback: "forbid", Value: p.cpuModel}
	}
	if h.sockets > 0 {
		c.Topology = &libvirtxml.DomainCPUTopology{Sockets: h.sockets, Cores: h.cores, Threads: h.threads}
	}
	return c
}

// clockSection keeps guests' clocks as Nova does: in UTC, but for Windows, which takes what it finds for local time; with timers that catch up slowly after a pause.
func clockSection(h hardware, p platform) *libvirtxml.DomainClock {
	c := &libvirtxml.DomainClock{Offset: "utc"}
	if h.windows {
		c.Offset = "localtime"
	}
	if p.domainType == mockDomain || !isX86(p.arch) {
		return c
	}
	c.Timer = []libvirtxml.DomainTimer{
		{Name: "pit", TickPolicy: "delay"},
		{Name: "rtc", TickPolicy: "catchup"},
		{Name: "hpet", Present: "no"},
	}
	if p.domainType == string(KVM) {
		c.Timer = append(c.Timer, libvirtxml.DomainTimer{Name: "kvmclock", Present: "yes"})
	}
	return c
}
