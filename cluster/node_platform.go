package cluster

import (
	"slices"
	"strings"
)

// NameList is a list of names without spaces, such as CPU features. It is one string, so that the
// records that hold it are small and comparable.
type NameList string

// NewNameList joins names in the order given.
func NewNameList(names ...string) NameList { return NameList(strings.Join(names, " ")) }

// Names returns the names in their order.
func (l NameList) Names() []string { return strings.Fields(string(l)) }

// Has reports whether the list holds a name.
func (l NameList) Has(name string) bool {
	for n := range strings.FieldsSeq(string(l)) {
		if n == name {
			return true
		}
	}
	return false
}

// Without returns the names that other does not hold.
func (l NameList) Without(other NameList) NameList {
	drop := map[string]bool{}
	for n := range strings.FieldsSeq(string(other)) {
		drop[n] = true
	}
	return NewNameList(slices.DeleteFunc(l.Names(), func(n string) bool { return drop[n] })...)
}

// Common returns the names that other holds too.
func (l NameList) Common(other NameList) NameList { return l.Without(l.Without(other)) }

// The CPU modes, with libvirt's names.
const (
	CPUHostModel       = "host-model"       // the named model closest to the host's CPU, plus further features
	CPUHostPassthrough = "host-passthrough" // the host's CPU as it is
	CPUCustom          = "custom"           // a named model
	CPUMaximum         = "maximum"          // everything that the accelerator offers
)

// CPUDescription is a CPU as guests see it.
type CPUDescription struct {
	Vendor   string   `json:"vendor,omitempty"`
	Model    string   `json:"model,omitempty"`    // libvirt's name of the closest model
	Features NameList `json:"features,omitempty"` // all of them, including those of the model; sorted

	// Signature identifies a physical CPU by family, model and stepping. It is empty for an emulated
	// CPU, and for a guest's CPU that is fully described by its model and features.
	Signature string `json:"signature,omitempty"`
}

// HostPlatform is what a node's hypervisor can give guests.
type HostPlatform struct {
	Accelerator string         `json:"accelerator,omitempty"` // kvm or qemu
	CPU         CPUDescription `json:"cpu,omitzero"`          // the most that a guest can have
	Models      NameList       `json:"models,omitempty"`      // usable CPU models, those with the most features first

	CPUMode       string   `json:"cpu_mode,omitempty"`       // what guests get when they start
	CPUModel      string   `json:"cpu_model,omitempty"`      // with CPUCustom
	ModelFeatures NameList `json:"model_features,omitempty"` // of CPUModel

	Machines       NameList `json:"machines,omitempty"`        // machine types, without aliases
	MachineAliases NameList `json:"machine_aliases,omitempty"` // e.g. q35=pc-q35-7.2
	DefaultMachine string   `json:"default_machine,omitempty"` // for images that ask for none, e.g. q35
}

// Known reports whether the node has published its platform.
func (p *HostPlatform) Known() bool { return p.Accelerator != "" }

// MachineType resolves a machine type or an alias of one. The empty name is the node's default. It
// returns "" if the node has no such type.
func (p *HostPlatform) MachineType(name string) string {
	if name == "" {
		name = p.DefaultMachine
	}
	for pair := range strings.FieldsSeq(string(p.MachineAliases)) {
		if alias, machine, _ := strings.Cut(pair, "="); alias == name {
			return machine
		}
	}
	if p.Machines.Has(name) {
		return name
	}
	return ""
}

// maxNameList bounds a NameList, in bytes. QEMU 10 has about 4 KiB of x86 CPU features.
const maxNameList = 32 << 10

func (c *CPUDescription) check() *Error {
	return firstOf(
		checkText("The CPU vendor", c.Vendor),
		checkText("The CPU model", c.Model),
		checkText("The CPU signature", c.Signature),
		checkLines("The list of CPU features", string(c.Features), maxNameList),
	)
}

func (p *HostPlatform) check() *Error {
	return firstOf(
		p.CPU.check(),
		checkText("The accelerator", p.Accelerator),
		checkText("The CPU mode", p.CPUMode),
		checkText("The CPU model", p.CPUModel),
		checkText("The default machine type", p.DefaultMachine),
		checkLines("The list of CPU models", string(p.Models), maxNameList),
		checkLines("The list of CPU features", string(p.ModelFeatures), maxNameList),
		checkLines("The list of machine types", string(p.Machines), maxNameList),
		checkLines("The list of machine type aliases", string(p.MachineAliases), maxNameList),
	)
}

// CheckMachineType refuses, with Invalid, image properties that ask for a machine type that no node
// has. A node that has not published its platform may have any.
func (v *View) CheckMachineType(properties map[string]string) error {
	name := ExplicitMachineType(properties)
	if name == "" {
		return nil
	}
	var example *HostPlatform
	for n := range v.Nodes() {
		switch p := &n.Host.Platform; {
		case n.Witness || !n.Host.Capabilities.Has(FeatureHardwareOptions):
		case !p.Known() || p.MachineType(name) != "":
			return nil
		default:
			example = p
		}
	}
	if example == nil {
		return nil
	}
	return Errorf(Invalid, "The image property %s=%.64s names a machine type that no host has. The default is %s.",
		propertyMachineType, name, example.DefaultMachine)
}
