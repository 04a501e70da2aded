package placement

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func xenHost() cluster.HostFacts {
	h := haswell()
	h.Type, h.KVM, h.Platform = "Xen", false, cluster.HostPlatform{}
	h.Capabilities = cluster.NewCapabilities(cluster.BusXen, []string{cluster.ModeHVM})
	return h
}

// A server never gets a host with another kind of hypervisor, even one that is forced.
func TestForMove_StaysWithItsKindOfHypervisor(t *testing.T) {
	onXen := map[string]string{"hw_disk_bus": cluster.BusXen, "img_hv_type": "xen"}
	for i, c := range []struct {
		other      cluster.HostFacts
		properties map[string]string
		refusal    string
	}{
		{xenHost(), nil, "runs Xen, and the server is not for that hypervisor"},
		{haswell(), onXen, "runs QEMU, and the server is for xen"},
		{xenHost(), onXen, ""},
		{xenHost(), map[string]string{"hw_disk_bus": cluster.BusXen, "hw_time_hpet": "true"}, "(hw_time_hpet)"},
	} {
		v, in := onHosts(t, haswell(), c.other)
		in.Op, in.Platform, in.Spec.Boot.Properties = nil, cluster.InstancePlatform{}, c.properties
		other, _ := v.Node(cluster.NodeID(uid(2)))
		for _, forced := range []bool{false, true} {
			got := verdictOf(v, ForMove(v, in, nil, []cluster.NodeID{in.Node}, other.Name, forced))
			if (got == other.Name) != (c.refusal == "") || !strings.Contains(got, c.refusal) {
				t.Errorf("case %d, forced %t: the verdict is %q", i, forced, got)
			}
		}
	}
}

// A Xen guest sees its host's CPU, so it migrates live only to an identical one.
func TestWhyFixedCPU_NeedsTheSameModel(t *testing.T) {
	from, to := xenHost(), xenHost()
	if why := whyFixedCPU(&from, &to); why != "" {
		t.Error(why)
	}
	if to.CPUModel = "another"; !strings.Contains(whyFixedCPU(&from, &to), "identical") {
		t.Error("another CPU model is accepted")
	}
}
