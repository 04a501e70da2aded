package placement

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A very large guest goes only to a node whose QEMU can run it.
func TestOversized_FollowsTheAcceleratorAndTheMachineType(t *testing.T) {
	emulating := func(h *cluster.HostFacts) { h.Platform.Accelerator = "qemu" }
	withPC := func(h *cluster.HostFacts) {
		h.Platform.Machines, h.Platform.MachineAliases = "pc-i440fx-8.2 pc-q35-8.2", "pc=pc-i440fx-8.2 q35=pc-q35-8.2"
	}
	for _, c := range []struct {
		host       func(*cluster.HostFacts)
		vcpus, gib int64
		properties map[string]string
		want       string
	}{
		{emulating, 255, 960, nil, ""},
		{emulating, 256, 1, nil, "has no KVM"},
		{emulating, 1, 1024, nil, "has no KVM"},
		{olderQEMU, 288, 2048, nil, ""},
		{olderQEMU, 289, 1, nil, "at most 288 vCPUs"},
		{withPC, 1024, 1, nil, ""},
		{withPC, 1025, 1, nil, "at most 1024 vCPUs"},
		{withPC, 256, 1, map[string]string{"hw_machine_type": "pc"}, "at most 255 vCPUs"},
		{withPC, 256, 1, map[string]string{"hw_disk_bus": "ide"}, "at most 255 vCPUs"},
		{func(h *cluster.HostFacts) { h.Platform = cluster.HostPlatform{} }, 4096, 1, nil, ""},
	} {
		n := &cluster.Node{Host: haswell()}
		c.host(&n.Host)
		var spec cluster.Spec
		spec.Flavor.VCPUs, spec.Flavor.MemoryMiB, spec.Boot.Properties = c.vcpus, c.gib<<10, c.properties
		if got := Oversized(n, &spec); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%d vCPUs and %d GiB with %v: got %q, want %q", c.vcpus, c.gib, c.properties, got, c.want)
		}
	}
	old := haswell()
	olderQEMU(&old)
	v, in := onHosts(t, old)
	in.Spec.Flavor.VCPUs = 300
	if got := verdictOf(v, newRequest(&in.Spec, nil, nil)); !strings.Contains(got, "at most 288 vCPUs") {
		t.Errorf("placement says %q", got)
	}
}
