package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The image properties and extra specs that change single features of a guest's CPU.
const (
	KeyCPUFlags = "kilonova:cpu_flags" // such as "+aes,-hle", with libvirt's names
	KeyNested   = "kilonova:nested"    // whether the guest can run a hypervisor
)

// FeatureNested stands for vmx on Intel's CPUs and for svm on AMD's.
const FeatureNested = "nested"

const maxCPUFlags = 32

// CPUFlags are the features that a guest must have and must not have. The lists are sorted.
type CPUFlags struct {
	Required, Hidden NameList

	// Granted are those of Required that a flavor or an administrator has asked for. Only they may
	// go beyond the CPU model that a node is configured with.
	Granted NameList
}

// CPUFeatures returns libvirt's names for a list that may have FeatureNested.
func CPUFeatures(l NameList) NameList {
	if !l.Has(FeatureNested) {
		return l
	}
	return NewNameList(append(l.Without(FeatureNested).Names(), "svm", "vmx")...)
}

// MissingOn returns the required features that a host does not give the guest.
func (f CPUFlags) MissingOn(p *HostPlatform) NameList {
	return NewNameList(slices.DeleteFunc(f.Required.Names(), func(name string) bool {
		offered := p.CPU.Features
		if !f.Granted.Has(name) {
			offered = offered.Common(cmp.Or(p.ModelFeatures, offered))
		}
		return CPUFeatures(NameList(name)).Common(offered) != ""
	})...)
}

// splitWords reads a list of words that commas or spaces separate.
func splitWords(text string) []string {
	return strings.Fields(strings.ReplaceAll(ParseWord(text), ",", " "))
}

var cpuFlagSyntax = lazyregexp.New(`^([+-]?)([a-z0-9][a-z0-9._-]{0,39})$`)

// cpuFlags returns the features that properties or extra specs name, and whether each is on.
func (r *hardwareReader) cpuFlags(values map[string]string) map[string]bool {
	flags := map[string]bool{}
	for i, word := range splitWords(values[KeyCPUFlags]) {
		m := cpuFlagSyntax.FindStringSubmatch(word)
		if m == nil || i == maxCPUFlags {
			r.refuse("The CPU flag %.64q is not valid: want at most %d flags such as +aes,-hle.", word, maxCPUFlags)
			break
		}
		name, on := m[2], m[1] != "-"
		switch was, twice := flags[name]; {
		case name == "vmx" || name == "svm" || name == FeatureNested:
			r.refuse("The CPU flag %s follows the setting for nested virtualization (%s).", name, KeyNested)
		case name == "invtsc" && on:
			r.refuse("The CPU flag invtsc is not supported, because a guest with it cannot migrate.")
		case twice && was != on:
			r.refuse("The CPU flag %s is both required and hidden.", name)
		default:
			flags[name] = on
		}
	}
	if on, ok := ParseBool(values[KeyNested]); ok {
		flags[FeatureNested] = on
	} else if values[KeyNested] != "" {
		r.refuse("Nested virtualization (%s) is %.64q: want on or off.", KeyNested, values[KeyNested])
	}
	return flags
}

// readCPUFlags combines the flags of the image and the flavor. In a conflict the flavor wins.
func (r *hardwareReader) readCPUFlags(b *BootSource) CPUFlags {
	if b.Properties[KeyCPUFlags]+b.Properties[KeyNested]+r.specs[KeyCPUFlags]+r.specs[KeyNested] == "" {
		return CPUFlags{}
	}
	all, flavor := r.cpuFlags(b.Properties), r.cpuFlags(r.specs)
	for _, name := range slices.Sorted(maps.Keys(flavor)) {
		if on, given := all[name]; given && on != flavor[name] {
			r.refuse("The flavor decides the CPU feature %q (%s or %s).", name, KeyCPUFlags, KeyNested)
		}
		all[name] = flavor[name]
	}
	those := func(keep func(string) bool) NameList {
		return NewNameList(slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return !keep(name) })...)
	}
	return CPUFlags{
		Required: those(func(name string) bool { return all[name] }),
		Hidden:   those(func(name string) bool { return !all[name] }),
		Granted:  those(func(name string) bool { return all[name] && (flavor[name] || b.GrantedCPUFlags.Has(name)) }),
	}
}
