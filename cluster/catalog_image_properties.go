package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// PropertyRequireQuiesce is the image property that allows a running server to be captured only if
// its file systems can be frozen.
const PropertyRequireQuiesce = "os_require_quiesce"

// hardwareOption is something that an image property, a flavor's extra spec or both can ask for.
type hardwareOption struct {
	property, spec string // "": there is no such name
	rule           valueRule
}

// maxVideoMiB is the most video memory that each of QEMU's video devices takes.
const maxVideoMiB = 256

// hardwareOptions lists the options of Nova that take effect here or are refused. Other image
// properties are ignored, and other extra specs for the hypervisor are refused. Tuning.numbers has
// the extra specs that set limits. docs/reference/guest-hardware.md lists all of them for users.
var hardwareOptions = []hardwareOption{
	{"hw_firmware_type", "", wordIn("bios", "uefi")},
	{"os_secure_boot", "os:secure_boot", wordIn("required", "optional", "disabled")},
	{"hw_tpm_version", "hw:tpm_version", wordIn("2.0")},
	{"hw_tpm_model", "hw:tpm_model", wordIn(tpmTIS, tpmCRB)},
	{"hw_boot_menu", "hw:boot_menu", anyBool},
	{"hw_machine_type", "", machineTypeName},
	{"hw_disk_bus", "", wordIn("virtio", "scsi", "sata", "ide", "usb", "xen")},
	{"hw_cdrom_bus", "", wordIn("virtio", "scsi", "sata", "ide", "usb")},
	{"hw_vif_model", "", wordIn("virtio", "e1000", "e1000e", "ne2k_pci", "pcnet", "rtl8139", "vmxnet3")},
	{"hw_vif_multiqueue_enabled", "hw:vif_multiqueue_enabled", anyBool},
	{"hw_virtio_packed_ring", "hw:virtio_packed_ring", anyBool},
	{"hw_video_model", "", wordIn("virtio", "vga", "cirrus", "vmvga", "qxl", "bochs", "none")},
	{"hw_video_ram", "", numberIn(0, maxVideoMiB)},
	{"", "hw_video:ram_max_mb", numberIn(0, maxAmount)},
	{"hw_pointer_model", "", wordIn("usbtablet", "ps2mouse")},
	{"hw_input_bus", "", wordIn("usb", "virtio")},
	{"hw_time_hpet", "", anyBool},
	{"hw_pmu", "hw:pmu", anyBool},
	{"img_hide_hypervisor_id", "hw:hide_hypervisor_id", anyBool},
	{"hw_watchdog_action", "hw:watchdog_action", wordIn("disabled", "none", "pause", "poweroff", "reset")},
	{"", "hw_rng:allowed", anyBool},
	{"hw_cpu_sockets", "", numberIn(0, maxAmount)},
	{"hw_cpu_cores", "", numberIn(0, maxAmount)},
	{"hw_cpu_threads", "", numberIn(0, maxAmount)},
	{"hw_cpu_max_sockets", "hw:cpu_max_sockets", numberIn(0, maxAmount)},
	{"hw_cpu_max_cores", "hw:cpu_max_cores", numberIn(0, maxAmount)},
	{"hw_cpu_max_threads", "hw:cpu_max_threads", numberIn(0, maxAmount)},
	{PropertyRequireQuiesce, "", anyBool},
	{"os_shutdown_timeout", "", numberIn(0, 1<<32-1)},
	{"hw_cpu_policy", "hw:cpu_policy", wordIn("shared", "dedicated")},
	{"hw_cpu_thread_policy", "hw:cpu_thread_policy", wordIn(policyPrefer, policyIsolate, policyRequire)},
	{"", "hw:emulator_threads_policy", wordIn(policyShare, policyIsolate)},
	{"hw_numa_nodes", "hw:numa_nodes", numberIn(1, MaxHostCells)},
	{"hw_mem_page_size", "hw:mem_page_size", pageSize},
	{"", "hw:pci_numa_affinity_policy", devicePolicies},
	{"", specDevices, deviceList},

	// These may only ask for what every guest has.
	{"", "hw:cpu_realtime", onlyFalse},
	{"hw_mem_encryption", "hw:mem_encryption", onlyFalse},
	{"hw_locked_memory", "hw:locked_memory", onlyFalse},
	{"hw_ephemeral_encryption", "hw:ephemeral_encryption", onlyFalse},
	{"hw_firmware_stateless", "", onlyFalse},
	{"hw_emulation_architecture", "", wordIn("x86_64")},
	{"hw_serial_port_count", "hw:serial_port_count", numberIn(1, 1)},
	{"hw_redirected_usb_ports", "hw:redirected_usb_ports", numberIn(0, 0)},
	{"hw_rng_model", "", wordIn("virtio")},

	// These are refused with any value.
	{"hw_cpu_realtime_mask", "", noValue},
	{"hw_maxphysaddr_mode", "", noValue},
	{"hw_maxphysaddr_bits", "", noValue},
	{"hw_viommu_model", "", noValue},
	{"hw_sound_model", "", noValue},
	{"hw_usb_model", "", noValue},
}

// propertyRules and specRules index hardwareOptions by name.
var propertyRules, specRules = func() (properties, specs map[string]valueRule) {
	properties, specs = map[string]valueRule{}, map[string]valueRule{}
	for _, o := range hardwareOptions {
		properties[o.property], specs[o.spec] = o.rule, o.rule
	}
	delete(properties, "")
	delete(specs, "")
	return properties, specs
}()

var machineTypeSyntax = lazyregexp.New(`^[a-z0-9][a-z0-9._-]{0,63}$`)

func machineTypeName(text string) (string, bool) {
	return "a machine type such as q35", machineTypeSyntax.MatchString(ParseWord(text))
}

// uncheckedWords are the image properties whose values are words that other code checks.
var uncheckedWords = []string{"os_type", "hw_scsi_model", "hw_rescue_bus", "hw_rescue_device"}

// vmwareNICModels are VMware's names for NIC models, which Nova accepts too.
var vmwareNICModels = map[string]string{
	"virtuale1000": "e1000", "virtuale1000e": "e1000e", "virtualpcnet32": "pcnet", "virtualvmxnet3": "vmxnet3",
}

// CanonicalProperties returns a copy of image properties in the form that an instance stores. The
// values of the properties that Kilonova reads are in lower case and without white space around them,
// and those that are empty are left out. Other properties stay as they are.
func CanonicalProperties(properties map[string]string) map[string]string {
	out := maps.Clone(properties)
	for name, value := range properties {
		if _, known := propertyRules[name]; !known && !slices.Contains(uncheckedWords, name) {
			continue
		}
		if out[name] = canonicalValue(name, value); out[name] == "" {
			delete(out, name)
		}
	}
	return out
}

func canonicalValue(property, value string) string {
	word := ParseWord(value)
	if n, ok := ParseNumber(word); ok {
		return strconv.FormatInt(n, 10)
	}
	if property == "hw_vif_model" {
		return cmp.Or(vmwareNICModels[word], word)
	}
	return word
}

// CheckImageProperties refuses, with Invalid, image properties that ask for something that a server
// would not get. ReadTuning does the same for a flavor's extra specs, and Spec.CheckHardware checks
// their combination.
func CheckImageProperties(properties map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		rule, value := propertyRules[name], canonicalValue(name, properties[name])
		if rule == nil || value == "" {
			continue
		}
		if _, ok := rule(value); !ok {
			return rule.check("image property", name, properties[name])
		}
	}
	return nil
}

// MustQuiesce reports whether a running guest may be captured only with frozen file systems.
func (s *Spec) MustQuiesce() bool { return isTrue(s.Boot.Properties[PropertyRequireQuiesce]) }
