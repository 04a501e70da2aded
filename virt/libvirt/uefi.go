package libvirt

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// descriptorDirs hold the descriptions of a host's firmware files, in the format of QEMU's
// docs/interop/firmware.json. A file in a later directory hides one of the same name.
var descriptorDirs = []string{"/usr/share/qemu/firmware", "/etc/qemu/firmware"}

// uefiImage is a UEFI firmware whose variables are in a raw file of their own. The driver chooses it
// rather than libvirt, which would choose again at each start, whatever the variables were made by.
type uefiImage struct {
	loader   string // path of the code; "": there is no such image
	template string // path of the variables that a new guest begins with
	features []string
	targets  []uefiTarget
}

type uefiTarget struct {
	Architecture string   `json:"architecture"`
	Machines     []string `json:"machines"` // glob patterns
}

// parseDescriptor reads one descriptor. ok is false if it describes another kind of firmware.
func parseDescriptor(text []byte) (u uefiImage, ok bool) {
	type file struct {
		Filename string `json:"filename"`
		Format   string `json:"format"`
	}
	var d struct {
		Interfaces []string `json:"interface-types"`
		Mapping    struct {
			Device   string `json:"device"`
			Mode     string `json:"mode"`
			Code     file   `json:"executable"`
			Template file   `json:"nvram-template"`
		} `json:"mapping"`
		Targets  []uefiTarget `json:"targets"`
		Features []string     `json:"features"`
	}
	if json.Unmarshal(text, &d) != nil {
		return u, false
	}
	m := d.Mapping
	ok = slices.Contains(d.Interfaces, "uefi") && m.Device == "flash" && cmp.Or(m.Mode, "split") == "split" &&
		m.Code.Format == "raw" && m.Template.Format == "raw" && plainPath(m.Code.Filename) && plainPath(m.Template.Filename)
	return uefiImage{loader: m.Code.Filename, template: m.Template.Filename, features: d.Features, targets: d.Targets}, ok
}

// uefiImages lists the installed images for a machine type, in the host's order of preference.
func uefiImages(dirs []string, arch, machine string) []uefiImage {
	paths := map[string]string{}
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // a host without firmware has no such directory
		for _, e := range entries {
			if filepath.Ext(e.Name()) == ".json" {
				paths[e.Name()] = filepath.Join(dir, e.Name())
			}
		}
	}
	var images []uefiImage
	for _, name := range slices.Sorted(maps.Keys(paths)) {
		text, _ := os.ReadFile(paths[name]) // an empty file describes nothing, and neither does an unreadable one
		if u, ok := parseDescriptor(text); ok && u.runsOn(arch, machine) && fileSize(u.loader) > 0 && fileSize(u.template) > 0 {
			images = append(images, u)
		}
	}
	return images
}

func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// machineFamilies gives QEMU's aliases of machine types a name that the patterns of descriptors match.
var machineFamilies = map[string]string{"q35": "pc-q35-", "pc": "pc-i440fx-", "virt": "virt-"}

func (u uefiImage) runsOn(arch, machine string) bool {
	machine = cmp.Or(machineFamilies[machine], machine)
	return slices.ContainsFunc(u.targets, func(t uefiTarget) bool {
		return t.Architecture == arch && slices.ContainsFunc(t.Machines, func(pattern string) bool {
			ok, _ := path.Match(pattern, machine) // a malformed pattern matches nothing
			return ok
		})
	})
}

func (u uefiImage) has(feature string) bool { return slices.Contains(u.features, feature) }

// provides reports whether the image is of the kind that was chosen for an instance. One without a
// recorded choice takes any, as libvirt's own selection did for it.
func (u uefiImage) provides(kind cluster.Firmware) bool {
	enforces := u.has("secure-boot") && u.has("enrolled-keys")
	return kind == "" || enforces == (kind == cluster.FirmwareSecureBoot)
}

// chooseUEFI picks the image for a guest. If the guest has variables, of variableBytes, that is the
// image which they were made by, pinned, or else one that keeps them in flash memory of the same size.
func chooseUEFI(images []uefiImage, kind cluster.Firmware, pinned string, variableBytes int64) (uefiImage, error) {
	images = slices.DeleteFunc(slices.Clone(images), func(u uefiImage) bool { return !u.provides(kind) })
	if len(images) == 0 && kind == cluster.FirmwareSecureBoot {
		return uefiImage{}, errors.New("this host has no UEFI firmware with Secure Boot keys for the machine type: install ovmf")
	}
	if len(images) == 0 {
		return uefiImage{}, errors.New("this host has no UEFI firmware for the machine type: install ovmf, or qemu-efi-aarch64 on arm64")
	}
	if variableBytes > 0 {
		images = slices.DeleteFunc(images, func(u uefiImage) bool { return fileSize(u.template) != variableBytes })
	}
	if len(images) == 0 {
		return uefiImage{}, fmt.Errorf("no UEFI firmware of this host fits the guest's %d bytes of variables: install %s",
			variableBytes, cmp.Or(pinned, "the firmware that the guest had"))
	}
	if i := slices.IndexFunc(images, func(u uefiImage) bool { return u.loader == pinned }); i >= 0 {
		return images[i], nil
	}
	// A build with Secure Boot and no keys would do, but its system management mode slows the boot.
	if i := slices.IndexFunc(images, func(u uefiImage) bool { return !u.has("secure-boot") }); i >= 0 && kind == cluster.FirmwareUEFI {
		return images[i], nil
	}
	return images[0], nil
}
