package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// maxNamedFeatures is how many CPU features a reason names.
const maxNamedFeatures = 6

// liveNeeds is what a running guest demands of the node that it migrates to.
type liveNeeds struct {
	guest  cluster.GuestPlatform // zero: the source has not described it
	source cluster.HostFacts
}

// encode gives the needs as part of a key. Requests for anything but a live migration have none.
func (n *liveNeeds) encode() string {
	if n == nil {
		return ""
	}
	s := &n.source
	return fmt.Sprintf("%#v", []any{n.guest, s.Platform, s.Arch, s.KVM, s.Version, s.CPUVendor, s.CPUModel, cpuTraits(s), s.Capabilities})
}

// withPlatform returns the request of an instance that moves, with what its platform demands.
func (r Request) withPlatform(v *cluster.View, in *cluster.Instance) Request {
	op := in.Op
	if op == nil || op.Kind != cluster.OpLive {
		// A user's resize or cold migration can leave the instance where it is. The other moves must
		// find a node, so they may change the machine type if there is no other way.
		optional := op != nil && (op.Kind == cluster.OpResize || op.Kind == cluster.OpMigrate) && !in.Drained()
		return r.withMachineType(in, optional)
	}
	live := &liveNeeds{}
	if n, ok := v.Node(op.Move.From); ok {
		live.source = n.Host
	}
	if op.Move.Guest != nil {
		live.guest = *op.Move.Guest
	}
	return r.demanding(nil, func(n *needs) { n.live, n.machine = live, cmp.Or(live.guest.Machine, in.MachineType(), n.machine) })
}

// withMachineType asks for a node that has the instance's pinned machine type. Unless that is
// required, any other node will do otherwise.
func (r Request) withMachineType(in *cluster.Instance, required bool) Request {
	pinned := in.MachineType()
	if pinned == "" || in.Times.Launched == 0 || r.GoesOn {
		return r
	}
	var last *Request
	if !required {
		last = &r
	}
	return r.demanding(last, func(n *needs) { n.machine = pinned })
}

// demanding returns a copy of the request and of its alternatives with changed needs, followed by last.
func (r Request) demanding(last *Request, change func(*needs)) Request {
	change(&r.needs)
	r.key = r.needs.encode()
	if r.Otherwise != nil {
		next := r.Otherwise.demanding(last, change)
		last = &next
	}
	r.Otherwise = last
	return r
}

func whyMachineType(r *Request, s subject) string {
	p := &s.facts.host.Platform
	if name := r.needs.machine; name != "" && p.Known() && p.MachineType(name) == "" {
		return fmt.Sprintf("has no machine type %s in its QEMU %s", name, qemuVersion(s.facts.host.Version))
	}
	return r.needs.large.whyNotOn(&s.facts.host, r.needs.machine)
}

func whyCPUFlags(r *Request, s subject) string {
	if missing := r.needs.cpu.MissingOn(&s.facts.host.Platform); missing != "" {
		return "does not offer the required CPU features " + someOf(missing)
	}
	return ""
}

// whyLive says why a node cannot take a running guest.
func whyLive(r *Request, s subject) string {
	n, to := r.needs.live, &s.facts.host
	switch {
	case n == nil || n.source.Type == "":
		return ""
	case n.source.Arch != to.Arch:
		return fmt.Sprintf("runs %s, not %s", to.Arch, n.source.Arch)
	case !n.source.Capabilities.Has(cluster.FeatureCPUModels):
		return whyFixedCPU(&n.source, to)
	case n.guest.Accelerator != "" && to.Platform.Known():
		return cmp.Or(whyGuest(&n.guest, to), whyConfiguredModel(n, r.needs.cpu.Granted, &to.Platform))
	}
	// Without a description, the guest may use everything that its node has.
	return whyGuest(assumedGuest(&n.source, to))
}

// assumedGuest describes a guest that sees the whole CPU of its node, and the destination in the
// same terms. Until all nodes publish their platforms, the CPU features are known only as traits.
func assumedGuest(from, to *cluster.HostFacts) (*cluster.GuestPlatform, *cluster.HostFacts) {
	source, destination := from.Platform, *to
	if !source.Known() || !to.Platform.Known() {
		source, destination.Platform = platformFromTraits(from), platformFromTraits(to)
	}
	return &cluster.GuestPlatform{Accelerator: source.Accelerator, Version: from.Version, CPU: source.CPU}, &destination
}

func platformFromTraits(h *cluster.HostFacts) cluster.HostPlatform {
	p := cluster.HostPlatform{Accelerator: "qemu", CPU: cluster.CPUDescription{Features: cpuTraits(h)}}
	if h.KVM {
		p.Accelerator, p.CPU.Vendor, p.CPU.Model, p.CPU.Signature = "kvm", h.CPUVendor, h.CPUModel, h.CPUModel
	}
	return p
}

func cpuTraits(h *cluster.HostFacts) cluster.NameList {
	var names []string
	for _, t := range h.Traits {
		if name, ok := strings.CutPrefix(t, "HW_CPU_X86_"); ok {
			names = append(names, strings.ToLower(name))
		}
	}
	slices.Sort(names)
	return cluster.NewNameList(names...)
}

// whyGuest compares a guest with what a node's hypervisor and hardware can run.
func whyGuest(g *cluster.GuestPlatform, to *cluster.HostFacts) string {
	have := &to.Platform.CPU
	switch missing := g.CPU.Features.Without(have.Features); {
	case g.Accelerator != to.Platform.Accelerator:
		return fmt.Sprintf("uses %s, and the guest runs with %s", acceleratorName(to.Platform.Accelerator), acceleratorName(g.Accelerator))
	case to.Version < g.Version:
		return fmt.Sprintf("has QEMU %s, older than the %s that started the guest", qemuVersion(to.Version), qemuVersion(g.Version))
	case g.CPU.Vendor != have.Vendor:
		return fmt.Sprintf("has CPU vendor %s, not %s", have.Vendor, g.CPU.Vendor)
	case g.CPU.Signature != "" && g.CPU.Signature != have.Signature:
		return fmt.Sprintf("has CPU %s, and a host-passthrough guest needs an identical %s", cpuName(have), cpuName(&g.CPU))
	case missing != "":
		return "lacks the guest's CPU features " + someOf(missing)
	case g.NestedHyperV && !slices.Contains(to.Traits, cluster.TraitNestedHyperV):
		return "lacks the guest's Hyper-V enlightenments, which need libvirt 11.0 and Linux 6.2"
	}
	return ""
}

// whyConfiguredModel keeps a guest off a node whose operator has limited guests to a smaller CPU
// model. The limit does not apply between nodes with the same model, so that lowering it on all
// nodes does not strand the guests that run already.
func whyConfiguredModel(n *liveNeeds, granted cluster.NameList, to *cluster.HostPlatform) string {
	if to.ModelFeatures == "" || to.CPUModel == n.source.Platform.CPUModel {
		return ""
	}
	if missing := n.guest.CPU.Features.Without(n.guest.Implied).Without(cluster.CPUFeatures(granted)).Without(to.ModelFeatures); missing != "" {
		return fmt.Sprintf("is set to CPU model %s, which lacks the guest's CPU features %s", to.CPUModel, someOf(missing))
	}
	return ""
}

func acceleratorName(accelerator string) string {
	if accelerator == "kvm" {
		return "KVM"
	}
	return "emulation"
}

func cpuName(c *cluster.CPUDescription) string {
	if c.Model == "" || c.Model == c.Signature {
		return c.Signature
	}
	return c.Model + " (" + c.Signature + ")"
}

func qemuVersion(n int) string { return fmt.Sprintf("%d.%d.%d", n/1_000_000, n/1_000%1_000, n%1_000) }

func someOf(features cluster.NameList) string {
	names := features.Names()
	if more := len(names) - maxNamedFeatures; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamedFeatures], " "), more)
	}
	return string(features)
}
