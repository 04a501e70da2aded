package placement

import (
	"cmp"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
)

// whyHypervisor says why a node's hypervisor cannot run a guest at all, by what its driver declares.
func whyHypervisor(r *Request, s subject) string {
	h, n := &s.facts.host, &r.needs
	switch c := h.Capabilities; {
	case n.arch == "": // The request is for a volume.
		return ""
	case n.bus != c.Bus && n.bus == "":
		return fmt.Sprintf("runs %s, and the server is not for that hypervisor (img_hv_type, hw_disk_bus)", h.Type)
	case n.bus != c.Bus:
		return fmt.Sprintf("runs %s, and the server is for %s", h.Type, cmp.Or(n.hypervisor, n.bus))
	}
	for _, need := range n.features {
		if !h.Capabilities.Has(need.Feature) {
			return "does not support " + need.String()
		}
	}
	return ""
}

// whyFixedCPU is whyLive for a hypervisor whose guests always see the host's own CPU.
func whyFixedCPU(from, to *cluster.HostFacts) string {
	switch missing := cpuTraits(from).Without(cpuTraits(to)); {
	case to.CPUVendor != from.CPUVendor || to.CPUModel != from.CPUModel:
		return fmt.Sprintf("has CPU %s %s, and the guest needs an identical %s %s", to.CPUVendor, to.CPUModel, from.CPUVendor, from.CPUModel)
	case missing != "":
		return "lacks the guest's CPU features " + someOf(missing)
	case to.Version < from.Version:
		return fmt.Sprintf("has %s %s, older than the %s that runs the guest", to.Type, qemuVersion(to.Version), qemuVersion(from.Version))
	}
	return ""
}
