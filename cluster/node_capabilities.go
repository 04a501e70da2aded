package cluster

import (
	"cmp"
	"maps"
	"slices"
)

// Feature is something that one hypervisor can do and another may lack.
type Feature string

// The features. Their names are stored and shown by the API.
const (
	FeatureHA               Feature = "ha"
	FeatureReplicas         Feature = "replicas"
	FeatureBlockMigration   Feature = "block-migration"
	FeatureMigrationControl Feature = "migration-control"
	FeatureCPUModels        Feature = "cpu-models"
	FeatureLiveSnapshots    Feature = "live-snapshots"
	FeatureLiveResize       Feature = "live-resize"
	FeatureLiveDiskChanges  Feature = "live-disk-changes"
	FeatureRescue           Feature = "rescue"
	FeatureCDROMs           Feature = "cdroms"
	FeatureUEFI             Feature = "uefi"
	FeatureHardwareOptions  Feature = "hardware-options"
	FeatureLimits           Feature = "limits"
	FeatureBlockStorage     Feature = "block-storage"
	FeatureSpecialVolumes   Feature = "special-volumes"
	FeatureGuestAgent       Feature = "guest-agent"
	FeatureDiagnostics      Feature = "diagnostics"
	FeatureMemoryOvercommit Feature = "memory-overcommit"
)

// featureTexts complete the sentence "The host does not support ...".
var featureTexts = map[Feature]string{
	FeatureHA:               "high availability, because the watchdog cannot destroy guests there",
	FeatureReplicas:         "replicas, because the hypervisor cannot mirror disks",
	FeatureBlockMigration:   "live migration with local disks",
	FeatureMigrationControl: "aborting or forcing a live migration",
	FeatureCPUModels:        "CPU models and CPU flags",
	FeatureLiveSnapshots:    "snapshots and backups without a pause",
	FeatureLiveResize:       "resizing a running server",
	FeatureLiveDiskChanges:  "extending or moving a disk unless its server is stopped",
	FeatureRescue:           "rescue mode",
	FeatureCDROMs:           "CD-ROMs and ISO images",
	FeatureUEFI:             "UEFI, Secure Boot and TPMs",
	FeatureHardwareOptions:  "options for virtual hardware",
	FeatureLimits:           "limits for CPUs and disks",
	FeatureBlockStorage:     "volumes in Ceph or SAN pools",
	FeatureSpecialVolumes:   "encrypted, read-only or multi-attach volumes",
	FeatureGuestAgent:       "the guest agent",
	FeatureDiagnostics:      "diagnostics, usage figures and crash dumps",
	FeatureMemoryOvercommit: "overcommitting memory",
}

var allFeatures = slices.Sorted(maps.Keys(featureTexts))

// Text describes the feature to users.
func (f Feature) Text() string { return featureTexts[f] }

// The values of the image property hw_vm_mode, with Nova's names.
const (
	ModeHVM         = "hvm" // a whole machine with firmware
	ModeParavirtual = "xen" // no firmware and no emulated devices
)

// Capabilities is what a hypervisor's driver declares that it can do. The zero value, which nodes
// from before command set 16 have, stands for QEMUCapabilities.
type Capabilities struct {
	Modes    NameList `json:"modes,omitempty"` // of its guests
	Features NameList `json:"features,omitempty"`

	// Bus is the disk bus of all its guests, if it has only one. No other host runs guests with
	// that bus, so a server never moves between the two kinds of hosts. See Spec.HostBus.
	Bus string `json:"bus,omitempty"`
}

// NewCapabilities returns a declaration.
func NewCapabilities(bus string, modes []string, features ...Feature) Capabilities {
	names := make([]string, len(features))
	for i, f := range features {
		names[i] = string(f)
	}
	return Capabilities{Modes: NewNameList(modes...), Features: NewNameList(names...), Bus: bus}
}

// QEMUCapabilities returns what hosts with QEMU or KVM can do.
func QEMUCapabilities() Capabilities { return qemuCapabilities }

var qemuCapabilities = NewCapabilities("", []string{ModeHVM}, allFeatures...)

// Has reports whether the hypervisor has a feature.
func (c Capabilities) Has(f Feature) bool { return c.Modes == "" || c.Features.Has(string(f)) }

// Runs reports whether the hypervisor runs guests of a mode. The empty mode is ModeHVM.
func (c Capabilities) Runs(mode string) bool {
	return cmp.Or(c.Modes, ModeHVM).Has(cmp.Or(mode, ModeHVM))
}

// Missing returns the features that the hypervisor lacks, sorted.
func (c Capabilities) Missing() []Feature {
	if c.Modes == "" || c.Features == qemuCapabilities.Features {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(allFeatures), c.Has)
}

func (c Capabilities) check() *Error {
	return firstOf(
		checkText("The list of guest modes", string(c.Modes)),
		checkLines("The list of features", string(c.Features), maxNameList),
		checkText("The disk bus", c.Bus),
	)
}

// ImageMode returns the canonical guest mode that image properties name, or "".
func ImageMode(properties map[string]string) string {
	switch mode := ParseWord(cmp.Or(properties["hw_vm_mode"], properties["vm_mode"])); mode {
	case "pv", "pvh", "xenpvh":
		return ModeParavirtual
	case "hv":
		return ModeHVM
	default:
		return mode
	}
}

// ImageHypervisor returns the hypervisor type that image properties name, in lower case, or "".
func ImageHypervisor(properties map[string]string) string {
	return ParseWord(cmp.Or(properties["img_hv_type"], properties["hypervisor_type"]))
}

// HostBus returns the Capabilities.Bus of the hosts that run guests with these image properties.
func HostBus(properties map[string]string) string {
	if ParseWord(properties["hw_disk_bus"]) == BusXen {
		return BusXen
	}
	return ""
}

// HostBus returns the Capabilities.Bus of the hosts that can run an instance with this spec.
func (s *Spec) HostBus() string { return HostBus(s.Boot.Properties) }

// WithHypervisor returns the canonical properties of a new instance, with the type and the disk bus
// of its hypervisor if that has a bus of its own. Such a hypervisor is chosen only if the properties
// suit no other of the hosts that the request allows. The argument is not changed.
func (v *View) WithHypervisor(properties map[string]string, allowed func(*Node) bool) map[string]string {
	kind, mode, bus := ImageHypervisor(properties), ImageMode(properties), HostBus(properties)
	var chosen *HostFacts
	for n := range v.Hypervisors() {
		switch h := &n.Host; {
		case h.Type == "" || !allowed(n) || !h.Capabilities.Runs(mode) || bus != "" && bus != h.Capabilities.Bus:
		case h.Capabilities.Bus != "" && (kind == "" || kind == ParseWord(h.Type)):
			chosen = h
		case h.Capabilities.Bus == "" && (kind == "" || kind == ParseWord(h.Type)):
			return properties
		}
	}
	if chosen == nil {
		return properties
	}
	all := map[string]string{"img_hv_type": ParseWord(chosen.Type)}
	maps.Copy(all, properties)
	if named := all["hw_disk_bus"]; named == "" || named == BusVirtio { // Both mean paravirtual disks.
		all["hw_disk_bus"] = chosen.Capabilities.Bus
	}
	return all
}
