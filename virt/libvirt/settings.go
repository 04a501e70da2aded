package libvirt

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
	"github.com/kilonova/kilonova/virt"
)

// hostSettings are a guest's CPU flags and time zone in the terms of this host.
type hostSettings struct {
	features []libvirtxml.DomainCPUFeature
	evmcs    bool   // the guest can have Hyper-V's enlightened VMCS
	nested   bool   // and what cluster.TraitNestedHyperV stands for
	timeZone string // the value of TZ for QEMU; "": none
}

// cpuSettings resolves CPU flags for a guest with a CPU model, which is empty unless the mode is custom.
func (o *offers) cpuSettings(flags cluster.CPUFlags, model string) (s hostSettings, _ error) {
	host := o.host
	host.ModelFeatures = o.features[model]
	if missing := flags.MissingOn(&host); missing != "" {
		return s, fmt.Errorf("%w: this host does not offer the required CPU features %s", ErrUnusableCPU, missing)
	}
	// libvirt refuses a name that it does not know, and a feature that the host lacks needs no hiding.
	required, hidden := cluster.CPUFeatures(flags.Required).Common(host.CPU.Features), cluster.CPUFeatures(flags.Hidden).Common(host.CPU.Features)
	if o.accelerator == string(QEMU) && hidden.Has("svm") && !required.Has("la57") {
		// On the largest CPU that QEMU 7.2 emulates, Linux programs crash with la57 but without svm.
		hidden = sortedNames(append(hidden.Names(), "la57"))
	}
	for _, name := range required.Names() {
		s.features = append(s.features, libvirtxml.DomainCPUFeature{Policy: "require", Name: name})
	}
	for _, name := range hidden.Names() {
		s.features = append(s.features, libvirtxml.DomainCPUFeature{Policy: "disable", Name: name})
	}
	nests := required.Has("vmx") || !hidden.Has("vmx") && cmp.Or(host.ModelFeatures, host.CPU.Features).Has("vmx")
	s.evmcs, s.nested = nests && o.hasEnlightenment("evmcs"), o.hasNestedHyperV()
	return s, nil
}

const zoneDir = "/usr/share/zoneinfo"

// timeZoneFor returns the value of TZ for a zone. The C library takes a zone without a file for UTC,
// so such a one is given as its present offset.
func timeZoneFor(name, dir string, now time.Time) (string, error) {
	if name == "" {
		return "", nil
	}
	zone, err := usertext.TimeZone(name)
	if err != nil {
		return "", err
	}
	if fileSize(filepath.Join(dir, zone.String())) > 0 {
		return zone.String(), nil
	}
	_, east := now.In(zone).Zone()
	return "LOC" + now.In(time.FixedZone("", -east)).Format("-07:00"), nil // POSIX counts westwards.
}

// addSettings completes a definition that has its maximum of vCPUs and its NUMA cells.
func addSettings(dom *libvirtxml.Domain, g virt.Guest, p platform) {
	if zone := p.settings.timeZone; zone != "" {
		dom.Clock.Offset, dom.Clock.TimeZone = "timezone", zone
	}
	for i, n := range g.NICs {
		if n.BootOrder > 0 && g.Kernel.Path == "" {
			dom.Devices.Interfaces[i].Boot = &libvirtxml.DomainDeviceBoot{Order: uint(n.BootOrder)}
		}
	}
	if p.domainType == mockDomain {
		return
	}
	defaults := g.Hardware.Defaults
	if defaults.OneSocket || len(p.settings.features) > 0 {
		dom.CPU = cmp.Or(dom.CPU, &libvirtxml.DomainCPU{})
		dom.CPU.Features = append(dom.CPU.Features, p.settings.features...)
	}
	if defaults.OneSocket && dom.CPU.Topology == nil && (g.Claim == nil || len(g.Claim.Cells) == 0) {
		dom.CPU.Topology = &libvirtxml.DomainCPUTopology{Sockets: 1, Cores: int(dom.VCPU.Value), Threads: 1} // A live resize adds cores.
	}
	if defaults.NoSleep && isX86(p.arch) {
		no := &libvirtxml.DomainPMPolicy{Enabled: "no"}
		dom.PM = &libvirtxml.DomainPM{SuspendToMem: no, SuspendToDisk: no}
	}
	if defaults.EnlightenedVMCS && p.settings.evmcs && dom.Features.HyperV != nil {
		dom.Features.HyperV.EVMCS = &libvirtxml.DomainFeatureState{State: "on"}
	}
	if defaults.NestedHyperV && p.settings.nested && dom.Features.HyperV != nil {
		addNestedHyperV(dom.Features.HyperV)
	}
}
