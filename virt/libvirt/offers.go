package libvirt

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"slices"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/disk"
)

// offers is what the hypervisor can give guests with one accelerator. It is not changed once made.
type offers struct {
	accelerator string
	text        string // the domain capabilities that it was made from
	caps        libvirtxml.DomainCaps
	host        cluster.HostPlatform        // without the configured CPU
	features    map[string]cluster.NameList // of each usable CPU model
	libvirt     uint64                      // its version
	linux       []int                       // the host's release
	ioThreads   bool                        // see allowsIOThreads
}

// describePlatform returns what guests get on this host, and the standard traits that follow from
// it. It fails if the configured CPU cannot be had.
func (d *Driver) describePlatform(ctx context.Context, p platform) (cluster.HostPlatform, []string, error) {
	o, err := d.refreshOffers(ctx, p)
	if err != nil {
		return cluster.HostPlatform{}, nil, err
	}
	host := o.host
	if host.CPUMode, host.CPUModel, err = o.chooseCPU(d.cfg.CPUMode, d.cfg.CPUModel); err != nil {
		return cluster.HostPlatform{}, nil, err
	}
	host.ModelFeatures = o.features[host.CPUModel]
	seen := cmp.Or(host.ModelFeatures, host.CPU.Features)
	traits := append(deviceTraits(&o.caps), cpuTraits(seen.Names())...)
	traits = append(traits, hardwareTraits(&o.caps, uefiImages(descriptorDirs, p.arch, defaultMachine(p)))...)
	if o.hasNestedHyperV() {
		traits = append(traits, cluster.TraitNestedHyperV)
	}
	slices.Sort(traits)
	return host, slices.Compact(traits), nil
}

// offered returns the latest offers without asking libvirt, if there are any.
func (d *Driver) offered(ctx context.Context, p platform) (*offers, error) {
	if o := d.caps.latestOffers(); o != nil && o.accelerator == p.domainType {
		return o, nil
	}
	return d.refreshOffers(ctx, p)
}

func (h *hostCaps) latestOffers() *offers {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.offers
}

// refreshOffers asks libvirt. QEMU may be upgraded while libvirtd runs, so what was read before
// holds only while the domain capabilities stay the same.
func (d *Driver) refreshOffers(ctx context.Context, p platform) (*offers, error) {
	text, err := ask(ctx, d.rpc, "get domain capabilities", func(l *rpc.Libvirt) (string, error) {
		return l.ConnectGetDomainCapabilities(nil, optional(p.arch), optional(defaultMachine(p)), optional(p.domainType), 0)
	})
	if err != nil {
		return nil, err
	}
	if old := d.caps.latestOffers(); old != nil && old.text == text {
		return old, nil
	} else if old != nil {
		d.caps.forget()
	}
	caps, err := d.capabilities(ctx)
	if err != nil {
		return nil, err
	}
	o := &offers{accelerator: p.domainType, text: text, linux: disk.LinuxRelease(), features: map[string]cluster.NameList{}}
	if err := xml.Unmarshal([]byte(text), &o.caps); err != nil {
		return nil, fmt.Errorf("read domain capabilities: %w", err)
	}
	o.host = cluster.HostPlatform{Accelerator: p.domainType, DefaultMachine: defaultMachine(p), CPU: hypervisorCPU(caps, &o.caps, p)}
	o.host.Machines, o.host.MachineAliases = machineTypes(caps, p)
	if o.ioThreads, err = d.allowsIOThreads(ctx); err != nil {
		return nil, err
	}
	if o.libvirt, err = ask(ctx, d.rpc, "get libvirt's version", (*rpc.Libvirt).ConnectGetLibVersion); err != nil {
		return nil, err
	}
	if err := d.readCPUs(ctx, p, o); err != nil {
		return nil, err
	}
	d.caps.mu.Lock()
	defer d.caps.mu.Unlock()
	d.caps.offers = o
	return o, nil
}

func optional(s string) rpc.OptString {
	if s == "" {
		return nil
	}
	return rpc.OptString{s}
}

// hypervisorCPU names the largest CPU that guests can have. readCPUs adds its features.
func hypervisorCPU(caps *libvirtxml.Caps, domain *libvirtxml.DomainCaps, p platform) cluster.CPUDescription {
	var c cluster.CPUDescription
	if host := caps.Host.CPU; p.domainType == string(KVM) {
		c.Vendor, c.Model, c.Signature = host.Vendor, host.Model, cmp.Or(host.Model, p.arch)
		if s := host.Signature; s != nil {
			c.Signature = fmt.Sprintf("family %d model %d stepping %d", s.Family, s.Model, s.Stepping)
		}
	}
	if m := cpuMode(domain, cluster.CPUHostModel); m != nil && len(m.Models) > 0 {
		c.Vendor, c.Model = cmp.Or(m.Vendor, c.Vendor), m.Models[0].Name
	}
	return c
}

// cpuMode finds a CPU mode that the hypervisor supports.
func cpuMode(caps *libvirtxml.DomainCaps, name string) *libvirtxml.DomainCapsCPUMode {
	if caps.CPU == nil {
		return nil
	}
	for i, m := range caps.CPU.Modes {
		if m.Name == name && m.Supported == "yes" {
			return &caps.CPU.Modes[i]
		}
	}
	return nil
}

// machineTypes lists the machine types of the host's architecture, and their aliases.
func machineTypes(caps *libvirtxml.Caps, p platform) (types, aliases cluster.NameList) {
	var names, pairs []string
	for _, g := range caps.Guests {
		if g.Arch.Name != p.arch {
			continue
		}
		machines := g.Arch.Machines
		for _, domain := range g.Arch.Domains {
			if domain.Type == p.domainType && len(domain.Machines) > 0 {
				machines = domain.Machines
			}
		}
		for _, m := range machines {
			names = append(names, cmp.Or(m.Canonical, m.Name))
			if m.Canonical != "" {
				pairs = append(pairs, m.Name+"="+m.Canonical)
			}
		}
	}
	return sortedNames(names), sortedNames(pairs)
}

func sortedNames(names []string) cluster.NameList {
	slices.Sort(names)
	return cluster.NewNameList(slices.Compact(names)...)
}

// readCPUs adds the features of the host's CPU and the usable models. Only x86 has such lists.
func (d *Driver) readCPUs(ctx context.Context, p platform, o *offers) error {
	if !isX86(p.arch) {
		return nil
	}
	host, err := hostModel(&o.caps)
	if err == nil && host != "" {
		o.host.CPU.Features, err = d.expandCPU(ctx, p, host)
	}
	custom := cpuMode(&o.caps, cluster.CPUCustom)
	if err != nil || custom == nil {
		return err
	}
	var models []string
	for _, m := range custom.Models {
		if m.Usable != "yes" {
			continue
		}
		features, err := d.expandModel(ctx, p, libvirtxml.DomainCPU{Model: &libvirtxml.DomainCPUModel{Value: m.Name}})
		if fromLibvirt(err) { // QEMU has the model, and libvirt cannot describe it
			continue
		}
		if err != nil {
			return err
		}
		o.features[m.Name] = features
		if features.Has("lm") || p.arch != "x86_64" { // the others cannot run 64-bit guests
			models = append(models, m.Name)
		}
	}
	slices.SortFunc(models, func(a, b string) int {
		return cmp.Or(cmp.Compare(len(o.features[b].Names()), len(o.features[a].Names())), cmp.Compare(a, b))
	})
	o.host.Models = cluster.NewNameList(models...)
	return nil
}

// expandModel lists all features of a CPU that is given as a model and differences from it.
func (d *Driver) expandModel(ctx context.Context, p platform, cpu libvirtxml.DomainCPU) (cluster.NameList, error) {
	plain := libvirtxml.DomainCPU{Mode: cluster.CPUCustom, Match: "exact", Vendor: cpu.Vendor, Features: cpu.Features,
		Model: &libvirtxml.DomainCPUModel{Fallback: "forbid", Value: cpu.Model.Value}}
	text, err := xml.Marshal(plain)
	if err != nil {
		return "", err
	}
	return d.expandCPU(ctx, p, string(text))
}

// expandCPU is expandModel for a cpu element. The baseline of a single CPU is that CPU.
func (d *Driver) expandCPU(ctx context.Context, p platform, element string) (cluster.NameList, error) {
	text, err := ask(ctx, d.rpc, "expand CPU model", func(l *rpc.Libvirt) (string, error) {
		return l.ConnectBaselineHypervisorCPU(nil, optional(p.arch), optional(defaultMachine(p)), optional(p.domainType),
			[]string{element}, uint32(rpc.ConnectBaselineCPUExpandFeatures))
	})
	if err != nil {
		return "", err
	}
	var cpu libvirtxml.DomainCPU
	if err := xml.Unmarshal([]byte(text), &cpu); err != nil {
		return "", fmt.Errorf("read CPU model: %w", err)
	}
	var names []string
	for _, f := range cpu.Features {
		if f.Policy == "require" || f.Policy == "" {
			names = append(names, f.Name)
		}
	}
	return sortedNames(names), nil
}
