package libvirt

import (
	"context"
	"encoding/xml"
	"fmt"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.PlatformReporter = (*Driver)(nil)

// bootRecord is an element in the metadata of a guest that has migrated here. It keeps what the
// guest booted with, which this host's QEMU and libvirt would describe in their own, newer terms.
// Only the running domain has it, so it ends when the guest powers off.
type bootRecord struct {
	XMLName     xml.Name         `xml:"https://github.com/kilonova/kilonova/boot/1 boot"`
	Accelerator string           `xml:"accelerator,attr"`
	Version     int              `xml:"qemu,attr"`
	Machine     string           `xml:"machine,attr"`
	Vendor      string           `xml:"vendor,attr"`
	Model       string           `xml:"model,attr"`
	Signature   string           `xml:"signature,attr"`
	Features    cluster.NameList `xml:"features,attr"`
	Implied     cluster.NameList `xml:"implied,attr"`
}

func encodeBootRecord(g cluster.GuestPlatform) (string, error) {
	text, err := xml.Marshal(bootRecord{
		Accelerator: g.Accelerator, Version: g.Version, Machine: g.Machine, Implied: g.Implied,
		Vendor: g.CPU.Vendor, Model: g.CPU.Model, Signature: g.CPU.Signature, Features: g.CPU.Features,
	})
	return string(text), err
}

// decodeBootRecord finds the record among the elements of a domain's metadata.
func decodeBootRecord(metadata string) (cluster.GuestPlatform, bool) {
	var all struct{ Boot bootRecord }
	if err := xml.Unmarshal([]byte("<metadata>"+metadata+"</metadata>"), &all); err != nil || all.Boot.Accelerator == "" {
		return cluster.GuestPlatform{}, false
	}
	r := all.Boot
	return cluster.GuestPlatform{
		Accelerator: r.Accelerator, Version: r.Version, Machine: r.Machine, Implied: r.Implied,
		CPU: cluster.CPUDescription{Vendor: r.Vendor, Model: r.Model, Signature: r.Signature, Features: r.Features},
	}, true
}

// withBootRecord adds the record to the definition that a migrating guest runs with at its destination.
func (d *Driver) withBootRecord(ctx context.Context, dom rpc.Domain, definition string) (string, error) {
	g, err := d.guestPlatform(ctx, dom)
	if err != nil {
		return "", err
	}
	element, err := encodeBootRecord(g)
	if err != nil {
		return "", err
	}
	var running libvirtxml.Domain
	if err := running.Unmarshal(definition); err != nil {
		return "", fmt.Errorf("read definition: %w", err)
	}
	running.Metadata.XML += element // landingXML has checked that there is metadata
	dropDefaultWeight(&running)
	return running.Marshal()
}

// GuestPlatform describes a running guest as it was booted.
func (d *Driver) GuestPlatform(ctx context.Context, id cluster.InstanceID) (g cluster.GuestPlatform, err error) {
	dom, err := d.needRunning(ctx, id)
	if err == nil {
		g, err = d.guestPlatform(ctx, dom)
	}
	if err != nil {
		return cluster.GuestPlatform{}, fmt.Errorf("describe guest %s: %w", id, err)
	}
	return g, nil
}

func (d *Driver) guestPlatform(ctx context.Context, dom rpc.Domain) (g cluster.GuestPlatform, err error) {
	live, err := d.readDomain(ctx, dom, 0)
	if err != nil || d.cfg.mock() {
		return g, err
	}
	if live.Metadata != nil {
		if booted, ok := decodeBootRecord(live.Metadata.XML); ok {
			booted.NestedHyperV = usesNestedHyperV(live)
			return booted, nil
		}
	}
	version, err := d.versionOf(ctx, dom)
	if err != nil {
		return g, err
	}
	p := platform{domainType: live.Type, arch: live.OS.Type.Arch}
	o, err := d.offered(ctx, p)
	if err != nil {
		return g, err
	}
	g = cluster.GuestPlatform{Accelerator: live.Type, Version: version.number(), Machine: live.OS.Type.Machine, CPU: o.host.CPU}
	g.NestedHyperV = usesNestedHyperV(live)
	if !hasNamedCPU(live) || !isX86(p.arch) {
		return g, nil // it sees the host's whole CPU
	}
	// libvirt rewrites the CPU of a running guest, host-model included, as a named model and the
	// differences that QEMU reported. The migratable definition has the CPU that was asked for.
	features, err := d.expandModel(ctx, p, *live.CPU)
	if fromLibvirt(err) {
		d.log.Warn("failed to list the guest's CPU features, it can migrate only to an identical CPU", "domain", dom.Name, "err", err)
		return g, nil
	}
	if err != nil {
		return g, err
	}
	// libvirt's and QEMU's definitions of a model differ in a few features. One that the guest's own
	// host is not said to have cannot tell hosts apart.
	g.CPU.Model, g.CPU.Signature, g.CPU.Features = live.CPU.Model.Value, "", features.Common(o.host.CPU.Features)
	asked, err := d.readDomain(ctx, dom, rpc.DomainXMLMigratable)
	if err != nil || !hasNamedCPU(asked) {
		return g, err
	}
	features, err = d.expandModel(ctx, p, *asked.CPU)
	if fromLibvirt(err) {
		return g, nil // all features count as asked for
	}
	g.Implied = g.CPU.Features.Without(features)
	return g, err
}

func hasNamedCPU(dom *libvirtxml.Domain) bool {
	c := dom.CPU
	return c != nil && c.Mode == cluster.CPUCustom && c.Model != nil && c.Model.Value != ""
}

// MachineType returns the machine type of a domain. libvirt resolves aliases when it defines one.
func (d *Driver) MachineType(ctx context.Context, id cluster.InstanceID) (string, virt.Stamp, error) {
	var definition *libvirtxml.Domain
	dom, stamp, err := d.findStamped(ctx, id)
	if err == nil {
		definition, err = d.readDomain(ctx, dom, 0)
	}
	if err != nil {
		return "", virt.Stamp{}, fmt.Errorf("read machine type of %s: %w", id, err)
	}
	return definition.OS.Type.Machine, stamp, nil
}

// readDomain reads a domain's whole definition. The result has OS.Type.
func (d *Driver) readDomain(ctx context.Context, dom rpc.Domain, flags rpc.DomainXMLFlags) (*libvirtxml.Domain, error) {
	text, err := ask(ctx, d.rpc, "read definition", func(l *rpc.Libvirt) (string, error) { return l.DomainGetXMLDesc(dom, flags) })
	if err != nil {
		return nil, err
	}
	var definition libvirtxml.Domain
	if err := definition.Unmarshal(text); err != nil {
		return nil, fmt.Errorf("read definition: %w", err)
	}
	if definition.OS == nil || definition.OS.Type == nil {
		return nil, fmt.Errorf("read definition: domain %s has no OS type", dom.Name)
	}
	return &definition, nil
}
