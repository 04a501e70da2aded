package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Firmware is the firmware that was chosen for an instance when it was created or rebuilt. It is
// empty for an instance from before command set 11, which keeps the firmware and the devices of
// that time: with hw_firmware_type=uefi, that is the host's first UEFI firmware.
type Firmware string

// The kinds of firmware.
const (
	FirmwareBIOS       Firmware = "bios"
	FirmwareUEFI       Firmware = "uefi"
	FirmwareSecureBoot Firmware = "uefi-secure-boot" // with the distribution's keys enrolled
)

// The models of a TPM, by the names of Nova and libvirt.
const (
	tpmTIS = "tpm-tis"
	tpmCRB = "tpm-crb"
)

// Hardware is what an instance's image properties and extra specs ask for together. Its zero value
// is the hardware of an instance from before command set 11.
type Hardware struct {
	Firmware Firmware
	TPM      string // the model of its TPM 2.0: "tpm-tis" or "tpm-crb"; "": none
	Tablet   string // the bus of its tablet: "usb" or "virtio"; "": none, unless hw_pointer_model asks for one
	Keyboard bool   // it has a keyboard on the tablet's bus
	VideoMiB int64  // 0: the video device's default
	PMU      string // its performance counters are "on" or "off"; "": the hypervisor's default

	HyperV         bool // it gets Hyper-V's enlightenments and clock
	HPET           bool
	BootMenu       bool
	HideHypervisor bool
	Multiqueue     bool // each virtio NIC has a pair of queues for each vCPU
	PackedRing     bool // virtio NICs use the packed layout for their queues

	MaxSockets, MaxCores, MaxThreads int64 // 0: no limit

	CPU      CPUFlags
	Defaults HardwareDefaults

	HotAdd GuestSize // what a live resize can grow the guest to; 0: that part cannot grow
}

// hardwareReader reads options from an image's properties and a flavor's extra specs.
type hardwareReader struct {
	properties, specs map[string]string
	refusal           *Error // the first one
}

func (r *hardwareReader) refuse(format string, args ...any) {
	if r.refusal == nil {
		r.refusal = Errorf(Invalid, format, args...)
	}
}

func (r *hardwareReader) conflict(property, spec string) {
	r.refuse("The image property %s=%s conflicts with the flavor's extra spec %s=%s",
		property, r.properties[property], spec, r.specs[spec])
}

// word returns the value of an option that the image and the flavor must agree on; "": neither has it.
func (r *hardwareReader) word(property, spec string) string {
	image, flavor := ParseWord(r.properties[property]), ParseWord(r.specs[spec])
	if image != "" && flavor != "" && image != flavor {
		r.conflict(property, spec)
	}
	return cmp.Or(flavor, image)
}

// flag is word for a boolean.
func (r *hardwareReader) flag(property, spec string) (value, given bool) {
	image, inImage := ParseBool(r.properties[property])
	flavor, inFlavor := ParseBool(r.specs[spec])
	if inImage && inFlavor && image != flavor {
		r.conflict(property, spec)
	}
	return image || flavor, inImage || inFlavor
}

// limit returns a number that the image may lower below the flavor's; 0: neither has it.
func (r *hardwareReader) limit(property, spec string) int64 {
	image, flavor := numberIfAny(r.properties, property), numberIfAny(r.specs, spec)
	if flavor > 0 && image > flavor {
		r.conflict(property, spec)
	}
	return cmp.Or(image, flavor)
}

// HasConfigDrive reports whether the guest gets a config drive. It does unless its request declined
// one and its image does not demand one.
func (s *Spec) HasConfigDrive() bool {
	return !s.NoDrive || ParseWord(s.Boot.Properties["img_config_drive"]) == "mandatory"
}

func numberIfAny(values map[string]string, name string) (n int64) {
	if text, ok := values[name]; ok {
		n, _ = ParseNumber(text)
	}
	return n
}

func (r *hardwareReader) read() Hardware {
	var h Hardware
	model := r.word("hw_tpm_model", "hw:tpm_model")
	if r.word("hw_tpm_version", "hw:tpm_version") != "" {
		h.TPM = cmp.Or(model, tpmTIS)
	} else if model != "" {
		r.refuse("The TPM model (hw_tpm_model or hw:tpm_model) needs hw_tpm_version=2.0 or hw:tpm_version=2.0")
	}
	h.Multiqueue, _ = r.flag("hw_vif_multiqueue_enabled", "hw:vif_multiqueue_enabled")
	h.PackedRing, _ = r.flag("hw_virtio_packed_ring", "hw:virtio_packed_ring")
	if on, given := r.flag("hw_pmu", "hw:pmu"); on {
		h.PMU = "on"
	} else if given {
		h.PMU = "off"
	}
	// As in Nova, either side may turn these two on.
	h.BootMenu = isTrue(r.properties["hw_boot_menu"]) || isTrue(r.specs["hw:boot_menu"])
	h.HideHypervisor = isTrue(r.properties["img_hide_hypervisor_id"]) || isTrue(r.specs["hw:hide_hypervisor_id"]) ||
		isTrue(r.specs["hide_hypervisor_id"])
	h.HPET = isTrue(r.properties["hw_time_hpet"])
	h.HyperV = ParseWord(r.properties["os_type"]) == "windows"
	h.MaxSockets = r.limit("hw_cpu_max_sockets", "hw:cpu_max_sockets")
	h.MaxCores = r.limit("hw_cpu_max_cores", "hw:cpu_max_cores")
	h.MaxThreads = r.limit("hw_cpu_max_threads", "hw:cpu_max_threads")
	h.VideoMiB = numberIfAny(r.properties, "hw_video_ram")
	if most := numberIfAny(r.specs, "hw_video:ram_max_mb"); h.VideoMiB > most {
		r.refuse("The image property hw_video_ram=%d exceeds the %d MiB that the flavor's extra spec hw_video:ram_max_mb allows",
			h.VideoMiB, most)
	}
	return h
}

// hardware also returns what is wrong with the combination of properties and extra specs.
func (s *Spec) hardware() (Hardware, *Error) {
	r := s.hardwareReader(&s.Flavor)
	h := r.read()
	h.CPU = r.readCPUFlags(&s.Boot)
	if s.Boot.Firmware == "" {
		return h, r.refusal
	}
	h.Firmware, h.Defaults = s.Boot.Firmware, r.defaults(s.Boot.Hardware)
	h.Defaults.PanicDevice = s.Boot.Hardware >= HardwareV2 && s.asks(KeyHA) == "true"
	h.HotAdd = s.hotAddLimit()
	if bus := ParseWord(r.properties["hw_input_bus"]); bus != "" {
		h.Tablet, h.Keyboard = bus, true
	} else if ParseWord(r.properties["hw_pointer_model"]) != "ps2mouse" && ParseWord(r.properties["hw_video_model"]) != "none" {
		h.Tablet = "usb"
	}
	return h, r.refusal
}

// Hardware returns the hardware of an instance with this spec.
func (s *Spec) Hardware() Hardware {
	h, _ := s.hardware()
	return h
}

// UEFI reports whether an instance with this spec has UEFI firmware.
func (s *Spec) UEFI() bool { return s.Boot.Properties["hw_firmware_type"] == "uefi" }

// secureBootPolicy returns "required", "disabled", "optional" or "". "optional" on one side leaves the
// choice to the other.
func (s *Spec) secureBootPolicy() (string, *Error) {
	const property, spec = "os_secure_boot", "os:secure_boot"
	r := hardwareReader{properties: s.Boot.Properties, specs: s.Flavor.ExtraSpecs}
	switch image, flavor := ParseWord(r.properties[property]), ParseWord(r.specs[spec]); {
	case image == "optional":
		return cmp.Or(flavor, image), nil
	case flavor == "optional":
		return cmp.Or(image, flavor), nil
	}
	policy := r.word(property, spec)
	return policy, r.refusal
}

// onQ35 reports whether the guest's machine is a q35, the only one for which OVMF has Secure Boot.
func (s *Spec) onQ35() bool {
	p := s.Boot.Properties
	if machine := p["hw_machine_type"]; machine != "" {
		return machine == "q35" || strings.HasPrefix(machine, "pc-q35")
	}
	return p["hw_disk_bus"] != "ide" && p["hw_cdrom_bus"] != "ide" && ImageArchitecture(p) != ArchArm64
}

// ChooseFirmware returns the firmware for an instance with new disks. The spec has canonical
// properties. Optional Secure Boot is on if it rules out no host that could run the instance otherwise.
func (v *View) ChooseFirmware(s *Spec) Firmware {
	switch policy, _ := s.secureBootPolicy(); {
	case !s.UEFI():
		return FirmwareBIOS
	case policy == "required", policy == "optional" && s.onQ35() && v.secureBootEverywhere():
		return FirmwareSecureBoot
	}
	return FirmwareUEFI
}

func (v *View) secureBootEverywhere() bool {
	for n := range v.Hypervisors() {
		if n.Host.Type != "" && n.Host.Arch != ArchArm64 && needUEFI.MetBy(n) && !needSecureBoot.MetBy(n) {
			return false
		}
	}
	return true
}

// CheckHardware refuses, with Invalid, a spec whose image properties, extra specs and firmware
// contradict each other. CheckImageProperties and ReadTuning check the single values.
func (s *Spec) CheckHardware() error {
	if err := s.checkHardware(); err != nil {
		return err
	}
	return nil
}

func (s *Spec) checkHardware() *Error {
	h, refusal := s.hardware()
	return firstOf(refusal, s.checkSecureBoot(), h.checkTopology(s.Flavor.VCPUs), s.checkHardwareNeeds(),
		checkBootEntries(s.Boot.Properties[keyBootOrder]))
}

func (s *Spec) checkSecureBoot() *Error {
	const what = "Secure Boot (os_secure_boot or os:secure_boot)"
	switch policy, conflict := s.secureBootPolicy(); {
	case conflict != nil:
		return conflict
	case policy == "required" && !s.UEFI():
		return Errorf(Invalid, "%s needs the image property hw_firmware_type=uefi", what)
	case policy == "required" && ImageArchitecture(s.Boot.Properties) == ArchArm64:
		return Errorf(Invalid, "%s is not available on %s", what, ArchArm64)
	case policy == "required" && !s.onQ35():
		return Errorf(Invalid, "%s needs a q35 machine, which the image's hw_machine_type or IDE bus rules out", what)
	case policy == "required" && s.Boot.Firmware == FirmwareUEFI, policy == "disabled" && s.Boot.Firmware == FirmwareSecureBoot:
		return Errorf(Invalid, "%s cannot become %s: a server keeps its firmware until that is changed or its disk is rebuilt", what, policy)
	}
	return nil
}

// AllowsTopology reports whether a layout of the vCPUs is within the limits.
func (h *Hardware) AllowsTopology(sockets, cores, threads int64) bool {
	return sockets <= cmp.Or(h.MaxSockets, sockets) && cores <= cmp.Or(h.MaxCores, cores) && threads <= cmp.Or(h.MaxThreads, threads)
}

func (h *Hardware) checkTopology(vcpus int64) *Error {
	if h.MaxSockets == 0 || h.MaxCores == 0 || h.MaxThreads == 0 {
		return nil // the dimension without a limit can take all vCPUs
	}
	const most = 4096 // vCPUs of a guest; it bounds the search
	for sockets := int64(1); sockets <= min(vcpus, most); sockets++ {
		for cores := int64(1); vcpus%sockets == 0 && cores <= min(vcpus/sockets, most); cores++ {
			if vcpus%(sockets*cores) == 0 && h.AllowsTopology(sockets, cores, vcpus/(sockets*cores)) {
				return nil
			}
		}
	}
	return Errorf(Invalid, "No layout of %d vCPUs is within cpu_max_sockets=%d, cpu_max_cores=%d and cpu_max_threads=%d",
		vcpus, h.MaxSockets, h.MaxCores, h.MaxThreads)
}

// The traits of hosts that decide which hardware their guests can have. Those that do not begin with
// CUSTOM_ are standard traits of OpenStack.
const (
	TraitSecureBoot = "COMPUTE_SECURITY_UEFI_SECURE_BOOT"
	TraitTPM2       = "COMPUTE_SECURITY_TPM_2_0"
	TraitTPMTIS     = "COMPUTE_SECURITY_TPM_TIS"
	TraitTPMCRB     = "COMPUTE_SECURITY_TPM_CRB"
	TraitVideoQXL   = "COMPUTE_GRAPHICS_MODEL_QXL"
	TraitNoUEFI     = "CUSTOM_KILONOVA_NO_UEFI"   // negative, because earlier versions report nothing about UEFI
	TraitCgroupV1   = "CUSTOM_KILONOVA_CGROUP_V1" // its CPU controller takes shares above maxCPUWeight

	// TraitNestedHyperV says that Windows guests can have the enlightenments xmm_input and emsr_bitmap,
	// and direct and extended TLB flushes.
	TraitNestedHyperV = "CUSTOM_KILONOVA_NESTED_HYPERV"
)

// maxCPUWeight is the largest cpu.weight of cgroup v2, to which libvirt passes quota:cpu_shares.
const maxCPUWeight = 10000

// HostNeed is a trait that a host must have, or must not have, to provide an instance's hardware.
type HostNeed struct {
	Trait     string
	Forbidden bool
	What      string // for messages: what was asked for, and what a host needs for it
}

// MetBy reports whether a node meets the need.
func (h HostNeed) MetBy(n *Node) bool { return slices.Contains(n.Host.Traits, h.Trait) != h.Forbidden }

var (
	needUEFI       = HostNeed{TraitNoUEFI, true, "UEFI firmware (hw_firmware_type=uefi), which needs the package ovmf"}
	needSecureBoot = HostNeed{TraitSecureBoot, false,
		"Secure Boot (os_secure_boot or os:secure_boot), which needs the package ovmf with enrolled keys"}
	needTPM = HostNeed{TraitTPM2, false,
		"a TPM 2.0 (hw_tpm_version or hw:tpm_version), which needs the packages swtpm and swtpm-tools"}
	needTPMModel = map[string]HostNeed{
		tpmTIS: {TraitTPMTIS, false, "the TPM model tpm-tis (hw_tpm_model or hw:tpm_model)"},
		tpmCRB: {TraitTPMCRB, false, "the TPM model tpm-crb (hw_tpm_model or hw:tpm_model)"},
	}
	needQXL      = HostNeed{TraitVideoQXL, false, "hw_video_model=qxl, which needs QEMU's QXL module"}
	needCgroupV1 = HostNeed{TraitCgroupV1, false, "quota:cpu_shares above 10000, which is the limit of cgroup v2"}
)

// HostNeeds returns what the hardware of an instance with this spec needs of its host.
func (s *Spec) HostNeeds() []HostNeed {
	var needs []HostNeed
	if s.UEFI() {
		needs = append(needs, needUEFI)
	}
	if s.Boot.Firmware == FirmwareSecureBoot {
		needs = append(needs, needSecureBoot)
	}
	if model := s.Hardware().TPM; model != "" {
		needs = append(needs, needTPM, needTPMModel[model])
	}
	if s.Boot.Firmware == "" {
		return needs // It may have to run on a node that does not report the other traits.
	}
	if s.Boot.Properties["hw_video_model"] == "qxl" {
		needs = append(needs, needQXL)
	}
	if numberIfAny(s.Flavor.ExtraSpecs, "quota:cpu_shares") > maxCPUWeight {
		needs = append(needs, needCgroupV1)
	}
	return needs
}

// option returns the canonical form of the value of one of Kilonova's own extra specs. Apply acts on
// these, so an instance from before command set 11 keeps its values as they were typed.
func (s *Spec) option(key, value string) string {
	if s.Boot.Firmware == "" || value == "" {
		return value
	}
	if key == KeyHA {
		return strconv.FormatBool(isTrue(value))
	}
	return canonicalValue(key, value)
}
