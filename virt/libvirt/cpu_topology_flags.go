package libvirt

import (
	"context"
	"encoding/xml"
	"slices"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// QEMU shows a guest with several threads in a socket the CPU flag ht, and on AMD cmp_legacy, whatever
// it is asked for. Only since 10.0 does it report them to libvirt, which refuses a migrated or restored
// guest whose CPU is not reported as it was before (libvirt commits ba16113c76 and fc5840b498). So
// an arriving CPU gets these flags as this host's QEMU reports them. The guest sees no change, and
// libvirt still checks every other feature.

var reportsTopologyFlags = qemuVersion{10, 0, 0}

// checkedCPU matches the CPU of a running guest as libvirt formats it. It is in the cookie of a
// migration or a save if it differs from the one that was asked for, and otherwise in the definition.
var checkedCPU = lazyregexp.New(`(?s)<cpu\smode='custom'[^>/]* check='full'[^>/]*>.*?</cpu>`)

// setTopologyFlags gives the flags a policy in each CPU of an XML document that has several threads in a socket.
func setTopologyFlags(document []byte, policy string, flags ...string) []byte {
	return checkedCPU.ReplaceAllFunc(document, func(element []byte) []byte {
		var cpu libvirtxml.DomainCPU
		if xml.Unmarshal(element, &cpu) != nil || cpu.Topology == nil || max(cpu.Topology.Dies, cpu.Topology.Cores, cpu.Topology.Threads) < 2 {
			return element
		}
		changed := false
		for _, name := range flags {
			want := libvirtxml.DomainCPUFeature{Policy: policy, Name: name}
			if !slices.Contains(cpu.Features, want) {
				cpu.Features = append(slices.DeleteFunc(cpu.Features, func(f libvirtxml.DomainCPUFeature) bool { return f.Name == name }), want)
				changed = true
			}
		}
		if text, err := xml.Marshal(cpu); err == nil && changed {
			return text
		}
		return element
	})
}

// adaptCPU is setTopologyFlags for this host.
func (d *Driver) adaptCPU(ctx context.Context, document []byte) ([]byte, error) {
	if !checkedCPU.Match(document) {
		return document, nil
	}
	p, err := d.platform(ctx)
	if err != nil || !isX86(p.arch) {
		return document, err
	}
	o, err := d.refreshOffers(ctx, p)
	if err != nil {
		return nil, err
	}
	version, err := ask(ctx, d.rpc, "get version", func(l *rpc.Libvirt) (uint64, error) { return l.ConnectGetVersion() })
	policy, flags := "disable", []string{"ht"}
	if int(version) >= reportsTopologyFlags.number() {
		policy = "require"
	}
	if vendor := o.host.CPU.Vendor; vendor == "AMD" || vendor == "Hygon" {
		flags = append(flags, "cmp_legacy")
	}
	return setTopologyFlags(document, policy, flags...), err
}
