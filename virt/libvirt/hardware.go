package libvirt

import (
	"cmp"
	"slices"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
	"github.com/kilonova/kilonova/virt"
)

// addHardware completes a definition with the guest's firmware and with what cluster.Hardware asks for.
func addHardware(dom *libvirtxml.Domain, h cluster.Hardware, p platform) {
	if p.domainType == mockDomain {
		return
	}
	if p.uefi.loader != "" {
		addUEFI(dom, p.uefi)
	}
	if h.BootMenu {
		dom.OS.BootMenu = &libvirtxml.DomainBootMenu{Enable: "yes"}
	}
	if h.PMU != "" {
		dom.Features.PMU = &libvirtxml.DomainFeatureState{State: h.PMU}
	}
	if h.TPM != "" {
		// Without persistent_state, libvirt deletes the TPM's state whenever the domain is undefined.
		dom.Devices.TPMs = []libvirtxml.DomainTPM{{Model: h.TPM, Backend: &libvirtxml.DomainTPMBackend{
			Emulator: &libvirtxml.DomainTPMBackendEmulator{Version: "2.0", PersistentState: "yes"},
		}}}
	}
	for i := range dom.Devices.Videos {
		setVideoMemory(&dom.Devices.Videos[i].Model, h.VideoMiB)
	}
	if isX86(p.arch) {
		addPCFeatures(dom, h, p.domainType == string(KVM))
	}
}

// withoutFirmwareDMA matches the machine types from before QEMU 2.5. Their firmware cannot tell QEMU
// where the generation ID is, so QEMU refuses the device.
var withoutFirmwareDMA = lazyregexp.New(`^(isapc|pc-[01]\.\d+|pc-(i440fx|q35)-(1\.\d+|2\.[0-4]))$`)

// addGenerationID adds the VM generation ID device, which QEMU has only for x86.
func addGenerationID(dom *libvirtxml.Domain, id string, p platform) {
	if id != "" && p.domainType != mockDomain && isX86(p.arch) && !withoutFirmwareDMA.MatchString(dom.OS.Type.Machine) {
		dom.GenID = &libvirtxml.DomainGenID{Value: id}
	}
}

// addUEFI names the image in place of libvirt's own selection.
func addUEFI(dom *libvirtxml.Domain, u uefiImage) {
	dom.OS.Firmware = ""
	dom.OS.Loader = &libvirtxml.DomainLoader{Path: u.loader, Readonly: "yes", Type: "pflash"}
	dom.OS.NVRam.Template = u.template
	if u.has("requires-smm") { // only code in system management mode may then write the variables
		dom.OS.Loader.Secure = "yes"
		dom.Features.SMM = &libvirtxml.DomainFeatureSMM{State: "on"}
	}
}

// leastVideoMiB is the least video memory that each of QEMU's video devices takes.
const leastVideoMiB = 4

// setVideoMemory applies to the devices that have a variable amount. libvirt rounds it up to a power of two.
func setVideoMemory(m *libvirtxml.DomainVideoModel, sizeMiB int64) {
	if sizeMiB > 0 && m.Type != "virtio" && m.Type != "cirrus" {
		m.VRam = uint(max(sizeMiB, leastVideoMiB) << 10)
	}
}

// addPCFeatures adds what only x86 guests can have.
func addPCFeatures(dom *libvirtxml.Domain, h cluster.Hardware, kvm bool) {
	on := libvirtxml.DomainFeatureState{State: "on"}
	for i, timer := range dom.Clock.Timer {
		if timer.Name == "hpet" && h.HPET {
			dom.Clock.Timer[i].Present = "yes"
		}
	}
	if h.Defaults.PanicDevice && !h.HyperV { // Windows writes its crash dump and reboots by itself.
		dom.Devices.Panics = []libvirtxml.DomainPanic{{Model: "isa"}}
	}
	if h.HideHypervisor {
		dom.Features.KVM = &libvirtxml.DomainFeatureKVM{Hidden: &on}
	}
	if !h.HyperV {
		return
	}
	v := &libvirtxml.DomainFeatureHyperV{
		Relaxed: &on, VAPIC: &on, Spinlocks: &libvirtxml.DomainFeatureHyperVSpinlocks{DomainFeatureState: on, Retries: 8191},
	}
	// Together these are the enlightenments that Nova gives. Only KVM implements any of them: QEMU
	// ignores the first three for an emulated guest, but does not start one that has vpindex.
	if kvm {
		v.VPIndex, v.Runtime, v.Synic, v.Reset, v.Frequencies, v.IPI = &on, &on, &on, &on, &on, &on
		v.TLBFlush = &libvirtxml.DomainFeatureHyperVTLBFlush{DomainFeatureState: on}
	}
	if kvm && h.Defaults.SyntheticTimers { // They need vpindex, synic and hypervclock.
		v.STimer = &libvirtxml.DomainFeatureHyperVSTimer{DomainFeatureState: on}
		if h.Defaults.NestedHyperV { // The guest's own Hyper-V uses the timers in no other mode.
			v.STimer.Direct = &on
		}
	}
	dom.Features.HyperV = v
	if h.HideHypervisor { // some drivers refuse to load when they see Microsoft's vendor ID
		v.VendorId = &libvirtxml.DomainFeatureHyperVVendorId{DomainFeatureState: on, Value: "1234567890ab"}
	}
	dom.Clock.Timer = append(dom.Clock.Timer, libvirtxml.DomainTimer{Name: "hypervclock", Present: "yes"})
}

// tabletBus returns the bus of the guest's tablet, or "" if it has none.
func tabletBus(g virt.Guest, pointer string) string {
	if g.Hardware.Tablet == "" && pointer == "usbtablet" {
		return "usb"
	}
	return g.Hardware.Tablet
}

// inputs returns the input devices besides the PS/2 mouse and keyboard, which every PC has.
func inputs(g virt.Guest, h hardware) []libvirtxml.DomainInput {
	if h.tablet == "" {
		return nil
	}
	list := []libvirtxml.DomainInput{{Type: "tablet", Bus: h.tablet}}
	if g.Hardware.Keyboard {
		list = append(list, libvirtxml.DomainInput{Type: "keyboard", Bus: h.tablet})
	}
	return list
}

// inputPorts returns how many PCI Express ports the input devices of cluster.Hardware take: one for
// the USB controller, or one for each virtio device.
func inputPorts(h cluster.Hardware) int { return map[string]int{"usb": 1, "virtio": 2}[h.Tablet] }

// maxTapQueues is the most queues that a tap device of Linux has (MAX_TAP_QUEUES).
const maxTapQueues = 256

// tuneNIC gives an interface the model and the queues that the NIC asks for.
func tuneNIC(i *libvirtxml.DomainInterface, n virt.NIC) {
	i.Model.Type = cmp.Or(n.Model, i.Model.Type)
	if i.Model.Type != "virtio" || n.Queues < 2 && !n.PackedRing && n.ReceiveRing == 0 {
		return
	}
	i.Driver = &libvirtxml.DomainInterfaceDriver{RXQueueSize: uint(n.ReceiveRing)}
	if n.Queues > 1 {
		i.Driver.Queues = uint(min(n.Queues, maxTapQueues))
	}
	if n.PackedRing {
		i.Driver.Packed = "on"
	}
}

// cgroupV1Shares exists where the CPU controller is that of cgroup v1.
const cgroupV1Shares = "/sys/fs/cgroup/cpu/cpu.shares"

// hardwareTraits returns the traits that cluster.Spec.HostNeeds asks for, apart from video models.
func hardwareTraits(caps *libvirtxml.DomainCaps, images []uefiImage) []string {
	var traits []string
	if len(images) == 0 {
		traits = append(traits, cluster.TraitNoUEFI)
	}
	if slices.ContainsFunc(images, func(u uefiImage) bool { return u.provides(cluster.FirmwareSecureBoot) }) {
		traits = append(traits, cluster.TraitSecureBoot)
	}
	if there, _ := exists(cgroupV1Shares); there {
		traits = append(traits, cluster.TraitCgroupV1)
	}
	if caps.Devices == nil || caps.Devices.TPM == nil {
		return traits
	}
	values := map[string][]string{}
	for _, e := range caps.Devices.TPM.Enums {
		values[e.Name] = e.Values
	}
	// libvirt lists the emulator only if swtpm is installed, and its versions only since 8.6.
	versions, listed := values["backendVersion"]
	if !slices.Contains(values["backendModel"], "emulator") || listed && !slices.Contains(versions, "2.0") {
		return traits
	}
	traits = append(traits, cluster.TraitTPM2)
	for model, trait := range map[string]string{"tpm-tis": cluster.TraitTPMTIS, "tpm-crb": cluster.TraitTPMCRB} {
		if slices.Contains(values["model"], model) {
			traits = append(traits, trait)
		}
	}
	return traits
}
