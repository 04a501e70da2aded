package clusterapi

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// Platform is what a node gives its guests.
type Platform struct {
	Accelerator string `json:"accelerator"` // kvm or qemu
	CPUVendor   string `json:"cpu_vendor"`
	HostCPU     string `json:"host_cpu"` // the closest named model
	CPUMode     string `json:"cpu_mode"`
	CPUModel    string `json:"cpu_model,omitempty"` // with the mode custom
	MachineType string `json:"machine_type"`        // of new servers whose image names none
}

func platformOf(n *cluster.Node) *Platform {
	p := &n.Host.Platform
	if !p.Known() {
		return nil
	}
	return &Platform{
		Accelerator: p.Accelerator, CPUVendor: p.CPU.Vendor, HostCPU: p.CPU.Model,
		CPUMode: p.CPUMode, CPUModel: p.CPUModel, MachineType: p.MachineType(""),
	}
}

// CPUModels are the named CPU models that all hypervisor nodes can provide.
type CPUModels struct {
	Best     string   `json:"best"`     // the one with the most features
	Models   []string `json:"models"`   // all of them, best first
	Warnings []string `json:"warnings"` // differences between the nodes that no model hides
}

var ListCPUModels = route("GET /cpu-models", forAdmins, classRead, (*call).cpuModels,
	spec{reply: "cpu_models", summary: "List the CPU models that all nodes have", doc: "#cluster"})

func (c *call) cpuModels() (CPUModels, error) {
	var hosts []*cluster.Node
	for n := range c.view.Nodes() {
		if !n.Witness && !c.view.WasRemoved(n.ID) {
			hosts = append(hosts, n)
		}
	}
	slices.SortFunc(hosts, func(a, b *cluster.Node) int { return strings.Compare(a.Name, b.Name) })
	return commonCPUModels(hosts)
}

func commonCPUModels(hosts []*cluster.Node) (CPUModels, error) {
	if len(hosts) == 0 {
		return CPUModels{}, cluster.Errorf(cluster.Conflict, "The cluster has no hypervisor node.")
	}
	first := &hosts[0].Host.Platform
	common := first.Models
	var otherVendor, otherAccelerator *cluster.Node
	for _, n := range hosts {
		p := &n.Host.Platform
		if !p.Known() {
			return CPUModels{}, cluster.Errorf(cluster.Conflict, "Node %s has not reported its CPU models", n.Name).
				WithHint(": see \"kilonova node show %s\".", n.Name)
		}
		if p.Models != common {
			common = common.Common(p.Models)
		}
		switch {
		case common == "":
			return CPUModels{}, cluster.Errorf(cluster.Conflict, "No named CPU model is usable on all nodes: %s has none in common with the others.", n.Name)
		case p.Accelerator != first.Accelerator:
			otherAccelerator = n
		case p.CPU.Vendor != first.CPU.Vendor:
			otherVendor = n
		}
	}
	out := CPUModels{Models: common.Names(), Warnings: []string{}}
	out.Best = out.Models[0]
	warn := func(other *cluster.Node, what string) {
		if other != nil {
			out.Warnings = append(out.Warnings, hosts[0].Name+" and "+other.Name+" have different "+what+
				": guests cannot migrate live between them with any CPU model")
		}
	}
	warn(otherVendor, "CPU vendors")
	warn(otherAccelerator, "accelerators")
	return out, nil
}
