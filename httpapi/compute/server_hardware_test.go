package compute_test

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// withOptions returns the part of a request that names a new image and flavor. Options with a colon are
// extra specs, the others image properties.
func (l *lab) withOptions(options string) object {
	imageID := l.addImage("options", l.Projs["admin"], cluster.Public)
	image, _ := l.Local().Image(imageID)
	image = image.Clone()
	image.Properties = map[string]string{}
	id := rest.NewUUID()
	flavor := cluster.Flavor{ID: cluster.FlavorID(id), Name: id, VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, RxTxFactor: 1, ExtraSpecs: map[string]string{}}
	for _, option := range strings.Fields(options) {
		if name, value, _ := strings.Cut(option, "="); strings.Contains(name, ":") {
			flavor.ExtraSpecs[name] = value
		} else {
			image.Properties[name] = value
		}
	}
	l.Must(&cluster.PutImage{Image: *image})
	l.Must(&cluster.PutFlavor{Flavor: flavor})
	return object{"imageRef": image.ID, "flavorRef": id}
}

func (l *lab) setHost(commands uint32, traits ...string) {
	n, _ := l.Local().Node(l.Node.ID)
	n = n.Clone()
	n.Commands, n.Host.Type, n.Host.Traits = commands, "QEMU", traits
	l.Must(&cluster.UpdateNode{Node: *n})
}

func (l *lab) hasFirmware(id cluster.InstanceID, want cluster.Firmware) {
	l.t.Helper()
	if in, _ := l.Local().Instance(id); in.Spec.Boot.Firmware != want {
		l.t.Errorf("with %v the firmware is %q, want %q", in.Spec.Boot.Properties, in.Spec.Boot.Firmware, want)
	}
}

// A server has Secure Boot only if its image or flavor asks for it.
func TestServers_FirmwareIsChosenOnce(t *testing.T) {
	l := newLab(t)
	l.hasFirmware(l.create("demo", "s", l.withOptions("hw_firmware_type=uefi os_secure_boot=optional")), cluster.FirmwareUEFI)
	l.setHost(cluster.CommandVersion, cluster.TraitSecureBoot)
	for options, want := range map[string]cluster.Firmware{
		"":                      cluster.FirmwareBIOS,
		"hw_firmware_type=UEFI": cluster.FirmwareUEFI,
		"hw_firmware_type=uefi os_secure_boot=disabled os:secure_boot=optional": cluster.FirmwareUEFI,
		"hw_firmware_type=uefi os_secure_boot=optional":                         cluster.FirmwareSecureBoot,
		"hw_firmware_type=uefi os:secure_boot=Required":                         cluster.FirmwareSecureBoot,
	} {
		l.hasFirmware(l.create("demo", "s", l.withOptions(options)), want)
	}
	id := l.server("demo", "s", l.withOptions("hw_firmware_type=uefi"))
	l.act("demo", "", id, object{"resize": object{"flavorRef": l.withOptions("os:secure_boot=required")["flavorRef"]}}).fails(400, "keeps its firmware")
	l.act("demo", "", id, object{"rebuild": object{"imageRef": l.withOptions("hw_firmware_type=uefi os_secure_boot=required")["imageRef"]}}).want(202)
	l.hasFirmware(id, cluster.FirmwareSecureBoot)
}

// What no host can provide is refused by name when it is requested, whether by a create, a resize or a rebuild.
func TestServers_MissingHardwareIsRefusedAtOnce(t *testing.T) {
	l := newLab(t)
	l.setHost(cluster.CommandVersion, cluster.TraitNoUEFI)
	id := l.server("demo", "s", nil)
	for option, words := range map[string]string{
		"hw_tpm_version=2.0": "swtpm", "hw:tpm_version=2.0": "swtpm", "hw_firmware_type=uefi": "ovmf", "quota:cpu_shares=10001": "cgroup v2",
		"hw_vif_model=igb": "hw_vif_model=igb", "hw:tpm_version=1.2": "hw:tpm_version=1.2", "hw_video_ram=64": "hw_video:ram_max_mb",
	} {
		refs := l.withOptions(option)
		l.do("demo", "2.90", "POST", "/servers", l.request("x", refs)).fails(400, words)
		action := object{"rebuild": object{"imageRef": refs["imageRef"]}}
		if strings.Contains(option, ":") {
			action = object{"resize": object{"flavorRef": refs["flavorRef"]}}
		}
		l.act("demo", "", id, action).fails(400, words)
	}
	l.setHost(cluster.CommandVersion, cluster.TraitTPM2, cluster.TraitTPMTIS, cluster.TraitCgroupV1)
	l.create("demo", "x", l.withOptions("hw_tpm_version=2.0 quota:cpu_shares=10001 hw_cpu_cores=8"))
}

// An arm64 server gets UEFI and a SCSI CD-ROM drive without asking. An image that names no
// architecture is for arm64 only where all hosts are.
func TestServers_Arm64HasItsOwnDefaults(t *testing.T) {
	l := newLab(t)
	isArm64 := func(id cluster.InstanceID) {
		t.Helper()
		l.hasFirmware(id, cluster.FirmwareUEFI)
		if in, _ := l.Local().Instance(id); in.Spec.Boot.Properties["hw_architecture"] != "aarch64" || in.Spec.Boot.Layout.CDROMBus != "scsi" {
			t.Errorf("the server has %v and %+v", in.Spec.Boot.Properties, in.Spec.Boot.Layout)
		}
	}
	l.setHost(cluster.CommandVersion, cluster.TraitSecureBoot)
	isArm64(l.create("demo", "s", l.withOptions("architecture=ARM64 os_secure_boot=optional")))

	n, _ := l.Local().Node(l.Node.ID)
	n = n.Clone()
	n.Host.Arch = cluster.ArchArm64
	l.Must(&cluster.UpdateNode{Node: *n})
	l.hasFirmware(l.create("demo", "s", l.withOptions("architecture=x86_64")), cluster.FirmwareBIOS)
	id := l.server("demo", "s", l.withOptions(""))
	isArm64(id)
	rebuild := func(options string) object {
		return object{"rebuild": object{"imageRef": l.withOptions(options)["imageRef"]}}
	}
	for _, options := range []string{"hw_firmware_type=bios", "hw_disk_bus=ide", "os_secure_boot=required"} {
		l.act("demo", "", id, rebuild(options)).fails(400, "not available on aarch64")
	}
	l.act("demo", "", id, rebuild("")).want(202)
	isArm64(id)
}

// A size that no host's QEMU can run is refused when it is chosen, by a create or a resize.
func TestServers_OversizedFlavorIsRefusedAtOnce(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", nil)
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "huge", Name: "huge", VCPUs: 289, MemoryMiB: 64, DiskGiB: 100, RxTxFactor: 1}})
	refs := object{"flavorRef": "huge"}
	l.do("demo", "2.90", "POST", "/servers", l.request("x", refs)).fails(400, "at most 288 vCPUs")
	l.act("demo", "", id, object{"resize": refs}).fails(400, "at most 288 vCPUs")
}
