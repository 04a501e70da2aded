package placement

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// haswell is a KVM host with QEMU 8.2.
func haswell() cluster.HostFacts {
	return cluster.HostFacts{
		Type: "QEMU", Arch: "x86_64", Version: 8_002_002, KVM: true, CPUVendor: "Intel", CPUModel: "Haswell", Ready: true,
		Traits: []string{"HW_CPU_X86_AESNI", "HW_CPU_X86_AVX2"},
		Platform: cluster.HostPlatform{
			Accelerator: "kvm", CPUMode: cluster.CPUHostModel, DefaultMachine: "q35",
			CPU:      cluster.CPUDescription{Vendor: "Intel", Model: "Haswell", Signature: "model 63", Features: "aes avx2 hypervisor sse2"},
			Machines: "pc-q35-7.2 pc-q35-8.2", MachineAliases: "q35=pc-q35-8.2",
		},
	}
}

func olderQEMU(h *cluster.HostFacts) {
	h.Version, h.Platform.Machines, h.Platform.MachineAliases = 7_002_022, "pc-q35-7.2", "q35=pc-q35-7.2"
}

func olderCPU(h *cluster.HostFacts) {
	h.CPUModel, h.Traits = "Westmere", []string{"HW_CPU_X86_AESNI"}
	h.Platform.CPU = cluster.CPUDescription{Vendor: "Intel", Model: "Westmere", Signature: "model 44", Features: "aes hypervisor sse2"}
}

func newerCPU(h *cluster.HostFacts) {
	h.CPUModel = "Skylake-Server"
	h.Platform.CPU = cluster.CPUDescription{Vendor: "Intel", Model: "Skylake-Server", Signature: "model 85", Features: "aes avx2 avx512f hypervisor sse2"}
}

func setToWestmere(h *cluster.HostFacts) {
	h.Platform.CPUMode, h.Platform.CPUModel, h.Platform.ModelFeatures = cluster.CPUCustom, "Westmere", "aes sse2"
}

// onHosts returns a view of one node for each set of facts, and an instance that has run on the first.
func onHosts(t *testing.T, hosts ...cluster.HostFacts) (*cluster.View, *cluster.Instance) {
	l := newLedger(t, len(hosts))
	for i, h := range hosts {
		n := ledgerNode(i + 1)
		n.Host, n.Commands = h, cluster.CommandVersion
		l.do(&cluster.UpdateNode{Node: n})
	}
	c := l.create(0, 1)
	c.Items[0].Node = cluster.NodeID(uid(1))
	l.do(c)
	v := l.state.View()
	in, _ := v.Instance(c.Items[0].ID)
	in = in.Clone()
	in.Times.Launched = 1
	return v, in
}

// verdictOf returns the name of the node that a request or one of its alternatives finds, or else the reasons.
func verdictOf(v *cluster.View, r Request) string {
	for x := newIndex(v, Options{}); ; r = *r.Otherwise {
		if e := x.Explain(&r); e.Node != "" {
			return e.NodeName
		} else if r.Otherwise == nil {
			return strings.Join(e.Reasons, ", ")
		}
	}
}

// A running guest goes only to a node that can run it, whether the node is chosen, named or forced.
func TestForMove_LiveNeedsANodeThatCanRunTheGuest(t *testing.T) {
	type change = func(*cluster.HostFacts)
	same, unpublished := func(*cluster.HostFacts) {}, func(h *cluster.HostFacts) { h.Platform = cluster.HostPlatform{} }
	both := func(a, b change) change { return func(h *cluster.HostFacts) { a(h); b(h) } }
	passthrough := cluster.GuestPlatform{Accelerator: "kvm", Version: 8_002_002, Machine: "pc-q35-8.2", CPU: haswell().Platform.CPU}
	hostModel := passthrough
	hostModel.CPU.Signature = ""
	visitor := cluster.GuestPlatform{Accelerator: "kvm", Version: 7_002_022, Machine: "pc-q35-7.2", Implied: "hypervisor",
		CPU: cluster.CPUDescription{Vendor: "Intel", Model: "Westmere", Features: "aes hypervisor sse2"}}
	for _, c := range []struct {
		name     string
		guest    *cluster.GuestPlatform
		from, to change
		refusal  string
	}{
		{"to an equal host", &hostModel, same, same, ""},
		{"to a newer CPU", &hostModel, same, newerCPU, ""},
		{"to an older CPU", &hostModel, same, olderCPU, "n2 lacks the guest's CPU features avx2"},
		{"to another vendor", &hostModel, same, func(h *cluster.HostFacts) { h.Platform.CPU.Vendor = "AMD" }, "n2 has CPU vendor AMD, not Intel"},
		{"to emulation", &hostModel, same, func(h *cluster.HostFacts) { h.Platform.Accelerator = "qemu" }, "n2 uses emulation, and the guest runs with KVM"},
		{"to another architecture", &hostModel, same, func(h *cluster.HostFacts) { h.Arch = "riscv64" }, "n2 runs riscv64, not x86_64"},
		{"to an older QEMU", &hostModel, same, olderQEMU, "n2 has QEMU 7.2.22, older than the 8.2.2 that started the guest"},
		{"without its machine type", &visitor, same, func(h *cluster.HostFacts) { h.Platform.Machines = "pc-q35-8.2" }, "n2 has no machine type pc-q35-7.2"},
		{"back to its older host", &visitor, same, both(olderCPU, olderQEMU), ""},
		{"back to its smaller model", &visitor, same, setToWestmere, ""},
		{"to a smaller model", &hostModel, same, setToWestmere, "n2 is set to CPU model Westmere, which lacks the guest's CPU features avx2"},
		{"after the model was lowered everywhere", &hostModel, setToWestmere, setToWestmere, ""},
		{"passthrough to an equal host", &passthrough, same, same, ""},
		{"passthrough to a newer CPU", &passthrough, same, newerCPU, "needs an identical Haswell (model 63)"},
		{"undescribed to a newer CPU", nil, same, newerCPU, "needs an identical Haswell (model 63)"},
		{"during an upgrade to an equal host", nil, unpublished, unpublished, ""},
		{"during an upgrade to an older CPU", nil, unpublished, both(olderCPU, unpublished), "n2 has CPU Westmere"},
		{"during an upgrade to an older QEMU", nil, unpublished, both(olderQEMU, unpublished), "n2 has QEMU 7.2.22"},
	} {
		from, to := haswell(), haswell()
		c.from(&from)
		c.to(&to)
		v, in := onHosts(t, from, to)
		in.Op = &cluster.Operation{Kind: cluster.OpLive, Step: cluster.StepPlacing, Move: &cluster.Move{From: in.Node, Guest: c.guest}}
		for _, how := range []struct {
			host   string
			forced bool
		}{{"", false}, {"n2", false}, {"n2", true}} {
			got := verdictOf(v, ForMove(v, in, nil, []cluster.NodeID{in.Node}, how.host, how.forced))
			if c.refusal == "" && got != "n2" || !strings.Contains(got, c.refusal) {
				t.Errorf("%s, %+v: got %q, want the refusal %q", c.name, how, got, c.refusal)
			}
		}
	}
}

// An instance gets the machine type of its first node. Cold moves prefer nodes that have it, and only
// those that must find a node accept another.
func TestForMove_ColdFollowsThePinnedMachineType(t *testing.T) {
	old := haswell()
	olderQEMU(&old)
	for _, c := range []struct {
		kind  cluster.OperationKind
		drain bool
		want  string // when only the node with the older QEMU is left
	}{
		{cluster.OpMigrate, false, "n2 has no machine type pc-q35-8.2 in its QEMU 7.2.22"},
		{cluster.OpResize, false, "n2 has no machine type pc-q35-8.2 in its QEMU 7.2.22"},
		{cluster.OpMigrate, true, "n2"},
		{cluster.OpEvacuate, false, "n2"},
	} {
		v, in := onHosts(t, haswell(), old, haswell())
		in.Op = &cluster.Operation{Kind: c.kind, Step: cluster.StepPlacing, Move: &cluster.Move{From: in.Node, Drain: c.drain}}
		if got := verdictOf(v, ForMove(v, in, nil, []cluster.NodeID{in.Node}, "", false)); got != "n3" {
			t.Errorf("%s: got %q, want the node that has the machine type", c.kind, got)
		}
		got := verdictOf(v, ForMove(v, in, nil, []cluster.NodeID{in.Node, cluster.NodeID(uid(3))}, "", false))
		if first, _, _ := strings.Cut(got, ", "); first != c.want {
			t.Errorf("%s, drain %t: got %q, want %q", c.kind, c.drain, got, c.want)
		}
	}
}

// An image names a machine type. Only nodes that have it will do, and a name that none has is refused at once.
func TestMachineType_OfAnImageSelectsNodes(t *testing.T) {
	old := haswell()
	olderQEMU(&old)
	v, in := onHosts(t, old, haswell())
	asking := func(machine string) map[string]string { return map[string]string{"hw_machine_type": machine} }
	in.Spec.Boot.Properties = asking("pc-q35-8.2")
	if got := verdictOf(v, newRequest(&in.Spec, nil, nil)); got != "n2" {
		t.Errorf("got %q", got)
	}
	if n, _ := v.Node(in.Node); Unsuited(n, asking("pc-q35-8.2")) == "" || Unsuited(n, asking("q35")) != "" {
		t.Error("a rebuild is not checked against the node's machine types")
	}
	if in.MachineType() != "" {
		t.Errorf("the pin %s outlasts a rebuild that asks for another type", in.MachineType())
	}
	for machine, want := range map[string]bool{"Q35": true, "pc-q35-8.2": true, "pc-q35-99": false, "q3": false} {
		if err := v.CheckMachineType(asking(machine)); (err == nil) != want {
			t.Errorf("%s: %v", machine, err)
		}
	}
}

// A guest has the enlightenments of a host with a newer libvirt than the destination's.
func TestWhyGuest_NeedsTheGuestsEnlightenments(t *testing.T) {
	to := haswell()
	g := &cluster.GuestPlatform{Accelerator: "kvm", CPU: to.Platform.CPU, NestedHyperV: true}
	if why := whyGuest(g, &to); !strings.Contains(why, "enlightenments") {
		t.Errorf("the reason is %q", why)
	}
	to.Traits = append(to.Traits, cluster.TraitNestedHyperV)
	if why := whyGuest(g, &to); why != "" {
		t.Errorf("a host with the trait %s", why)
	}
}
