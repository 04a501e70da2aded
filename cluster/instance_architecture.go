package cluster

import (
	"cmp"
	"maps"
)

// ArchArm64 is the name of 64-bit Arm in Nova and libvirt.
const ArchArm64 = "aarch64"

// CanonicalArchitecture returns Nova's name for a CPU architecture.
func CanonicalArchitecture(name string) string {
	switch name = ParseWord(name); name {
	case "amd64":
		return "x86_64"
	case "i386", "i486", "i586", "x86", "x86_32":
		return "i686"
	case "arm64":
		return ArchArm64
	}
	return name
}

// ImageArchitecture returns the canonical architecture that image properties name, or "".
func ImageArchitecture(properties map[string]string) string {
	return CanonicalArchitecture(cmp.Or(properties["hw_architecture"], properties["architecture"]))
}

// WithArchitecture returns the canonical properties of a new instance with the defaults of its
// architecture. An image that names none is for arm64 only if all hosts are. The error has the code
// Invalid if the properties ask for a device that only PCs have. The argument is not changed.
func (v *View) WithArchitecture(properties map[string]string) (map[string]string, error) {
	if arch := ImageArchitecture(properties); arch != ArchArm64 && (arch != "" || !v.onlyArm64()) {
		return properties, nil
	}
	for _, pc := range [][2]string{
		{"hw_firmware_type", "bios"}, {"hw_disk_bus", BusIDE}, {"hw_cdrom_bus", BusIDE}, {"hw_pointer_model", "ps2mouse"},
	} {
		if properties[pc[0]] == pc[1] {
			return nil, Errorf(Invalid, "The image property %s=%s is not available on %s", pc[0], pc[1], ArchArm64)
		}
	}
	// The firmware has no driver for SATA, and the machine has no keyboard of its own.
	all := map[string]string{"hw_firmware_type": "uefi", "hw_cdrom_bus": BusSCSI, "hw_input_bus": "usb"}
	maps.Copy(all, properties)
	all["hw_architecture"] = ArchArm64
	return all, nil
}

func (v *View) onlyArm64() (only bool) {
	for n := range v.Hypervisors() {
		switch n.Host.Arch {
		case "": // Its hypervisor has never answered.
		case ArchArm64:
			only = true
		default:
			return false
		}
	}
	return only
}
