// Package ovf reads OVF descriptors (DMTF DSP0243) in the dialects of VMware, VirtualBox, oVirt,
// XenServer and Hyper-V, for both images and imported machines. It opens no file.
package ovf

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/xmltree"
)

// Envelope is a descriptor.
type Envelope struct {
	Root   *xmltree.Element
	Files  []File
	Disks  []Disk
	Option string // the default deployment option
}

// File is a file of the package. Its Href is not checked, and may lead anywhere.
type File struct {
	ID, Href, Size    string
	Split, Compressed bool
}

// Disk is a virtual disk. An empty one has no File.
type Disk struct {
	ID, File, Parent, Format string
	Capacity, Unit           string // a property that stands for the capacity is replaced by its value

	// Only oVirt gives these.
	Interface string
	Boots     bool
}

// Parse reads a descriptor. It fails only if the text is not XML, or is too complex.
func Parse(text []byte) (*Envelope, error) {
	root, err := xmltree.Parse(text)
	if err != nil {
		return nil, err
	}
	e := &Envelope{Root: root}
	for i, option := range root.Child("DeploymentOptionSection").All("Configuration") {
		if i == 0 || isTrue(option.Attr("default")) {
			e.Option = option.Attr("id")
		}
	}
	for _, f := range root.Child("References").All("File") {
		e.Files = append(e.Files, File{
			ID: f.Attr("id"), Href: f.Attr("href"), Size: f.Attr("size"),
			Split: f.Attr("chunkSize") != "", Compressed: f.Attr("compression") != "" && f.Attr("compression") != "identity",
		})
	}
	properties := e.properties()
	for _, d := range root.All("Disk") {
		disk := Disk{
			ID: d.Attr("diskId"), File: d.Attr("fileRef"), Parent: d.Attr("parentRef"), Format: d.Attr("format"),
			Capacity: d.Attr("capacity"), Unit: d.Attr("capacityAllocationUnits"),
			Interface: d.Attr("disk-interface"), Boots: isTrue(d.Attr("boot")),
		}
		if value, ok := properties[disk.Capacity]; ok {
			disk.Capacity = value
		}
		e.Disks = append(e.Disks, disk)
	}
	return e, nil
}

// properties returns the default value of each property, by a reference such as "${size}".
func (e *Envelope) properties() map[string]string {
	values := map[string]string{}
	for _, p := range e.Root.All("Property") {
		reference := "${" + p.Attr("key") + "}"
		values[reference] = p.Attr("value")
		for _, v := range p.Children() {
			if v.Name == "Value" && e.Applies(v) {
				values[reference] = v.Attr("value")
			}
		}
	}
	return values
}

// Applies reports whether an element belongs to the default deployment option, and is no mere limit.
func (e *Envelope) Applies(el *xmltree.Element) bool {
	options := strings.Fields(el.Attr("configuration"))
	return (len(options) == 0 || slices.Contains(options, e.Option)) && el.Attr("bound") != "min" && el.Attr("bound") != "max"
}

// Setting is a vendor's setting, whose key is in lower case.
type Setting struct{ Key, Value string }

// Settings returns the settings of VMware and XenServer below an element.
func Settings(below *xmltree.Element) (all []Setting) {
	add := func(key, value string) {
		all = append(all, Setting{strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value)})
	}
	for _, e := range below.All("Config", "ExtraConfig") {
		add(e.Attr("key"), e.Attr("value"))
	}
	for _, e := range below.All("VirtualSystemOtherConfigurationData") {
		for setting := range strings.SplitSeq(e.Value("Value"), ";") { // "firmware=uefi;order=cd"
			if key, value, ok := strings.Cut(setting, "="); ok {
				add(key, value)
			}
		}
	}
	return all
}

// Firmware reads the vendors' extensions below an element. The standard has no field for the firmware.
func Firmware(below *xmltree.Element) (uefi, secureBoot bool) {
	settings := Settings(below)
	for _, e := range below.All("Firmware") { // VirtualBox: EFI, EFI32, EFI64 or EFIDUAL
		settings = append(settings, Setting{"firmware", e.Attr("type")}, Setting{"secureboot", e.Attr("secureBootEnabled")})
	}
	for _, s := range settings {
		switch value := strings.ToLower(s.Value); s.Key {
		case "firmware":
			uefi = uefi || strings.HasPrefix(value, "efi") || value == "uefi"
		case "uefi.secureboot.enabled", "bootoptions.efisecurebootenabled", "secureboot":
			secureBoot = secureBoot || isTrue(value)
		}
	}
	for _, e := range below.All("BiosType") { // oVirt and RHV: 0 and 1 are SeaBIOS
		uefi, secureBoot = uefi || e.Value() == "2" || e.Value() == "3", secureBoot || e.Value() == "3"
	}
	for _, e := range below.All("VirtualSystemType", "VirtualSystemSubType") { // Hyper-V's generation 2
		uefi = uefi || strings.EqualFold(e.Value(), "microsoft:hyper-v:subtype:2")
	}
	return uefi, uefi && secureBoot
}

func isTrue(value string) bool { return value == "1" || strings.EqualFold(value, "true") }
