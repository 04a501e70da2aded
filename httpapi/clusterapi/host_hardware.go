package clusterapi

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// HostHardware is a node's NUMA cells and devices, below the key "hardware".
type HostHardware struct {
	Cells   []Cell       `json:"cells"`
	Devices []HostDevice `json:"devices"`
}

// Cell is one NUMA node of a host. CPUs are lists such as "0-3,8".
type Cell struct {
	ID            int         `json:"id"`
	MemoryMiB     int64       `json:"memory_mib"` // for guests, without huge pages
	SharedCPUs    string      `json:"shared_cpus"`
	DedicatedCPUs string      `json:"dedicated_cpus"`
	FreeCPUs      string      `json:"free_cpus"` // of the dedicated ones
	HugePages     []HugePages `json:"huge_pages"`
}

// HugePages is a cell's pages of one size.
type HugePages struct {
	SizeKiB int64 `json:"size_kib"`
	Total   int64 `json:"total"`
	Free    int64 `json:"free"`
}

// HostDevice is a PCI function or a USB device of a host.
type HostDevice struct {
	Node       string   `json:"node"`
	Address    string   `json:"address"`
	ID         string   `json:"id"` // vendor and product
	Name       string   `json:"name"`
	Cell       *int     `json:"cell"`
	Group      *int     `json:"iommu_group"`
	Parent     string   `json:"parent"`     // the physical function of a virtual function
	Companions []string `json:"companions"` // go to the same server

	MediatedTypes []cluster.MediatedType `json:"mediated_types"`

	Alias           string `json:"alias"`
	MediatedType    string `json:"mediated_type"`
	PhysicalNetwork string `json:"physical_network"`
	MaxPerCard      int    `json:"max_per_gpu,omitempty"` // of the offer

	Status  string               `json:"status"`  // available, offered, in use or unusable
	Problem string               `json:"problem"` // why it is unusable
	Servers []cluster.InstanceID `json:"servers"`

	// KeptFor is the ID of the project whose data a storage device may hold. No other gets it until it is released.
	KeptFor cluster.ProjectID `json:"kept_for,omitempty"`
}

var ShowHardware = route("GET /nodes/{node}/hardware", forAdmins, classRead, (*call).nodeHardware,
	spec{reply: "hardware", summary: "Show a node's NUMA cells and devices"})

func (c *call) nodeHardware() (HostHardware, error) {
	n, err := c.pathNode()
	if err != nil {
		return HostHardware{}, err
	}
	out := HostHardware{Cells: []Cell{}, Devices: hostDevices(c.view, n)}
	free := cluster.NewFreeHardware(n, c.view.HardwareClaimsOn(n.ID), "")
	for i, found := range n.Host.Inventory.Cells {
		left := free.Cell(i)
		cell := Cell{found.ID, found.MemoryMiB, found.Shared.String(), found.DedicatedCPUs().String(), left.CPUs.String(), []HugePages{}}
		for j, p := range found.Pages {
			cell.HugePages = append(cell.HugePages, HugePages{p.SizeKiB, p.Count, max(0, left.Pages[j])})
		}
		out.Cells = append(out.Cells, cell)
	}
	return out, nil
}

var ListOffers = route("GET /devices", forAdmins, classRead, (*call).listOffers,
	spec{reply: "devices", summary: "List the offered devices of all nodes"})

// listOffers lists the devices of all nodes that are offered.
func (c *call) listOffers() ([]HostDevice, error) {
	all := []HostDevice{}
	for n := range c.view.Nodes() {
		if len(n.Offers) > 0 {
			all = append(all, slices.DeleteFunc(hostDevices(c.view, n), func(d HostDevice) bool { return d.Alias+d.PhysicalNetwork == "" })...)
		}
	}
	return all, nil
}

// hostDevices also lists offered devices that the node no longer has.
func hostDevices(view *cluster.View, n *cluster.Node) []HostDevice {
	devices := slices.Clone(n.Host.Inventory.Devices)
	for _, o := range n.Offers {
		if _, ok := n.Host.Inventory.Device(o.Address); !ok {
			devices = append(devices, cluster.HostDevice{Address: o.Address, ID: o.ID, Cell: -1, Group: -1})
		}
	}
	servers := map[string][]cluster.InstanceID{}
	for _, c := range view.HardwareClaimsOn(n.ID) {
		for _, d := range c.Devices {
			for _, address := range append(d.Addresses(), d.Parent) {
				if !slices.Contains(servers[address], c.Instance) {
					servers[address] = append(servers[address], c.Instance)
				}
			}
		}
	}
	all := []HostDevice{}
	for _, d := range devices {
		all = append(all, renderDevice(n, &d, servers[d.Address]))
	}
	return all
}

func renderDevice(n *cluster.Node, d *cluster.HostDevice, servers []cluster.InstanceID) HostDevice {
	known := func(n int) *int {
		if n < 0 {
			return nil
		}
		return &n
	}
	out := HostDevice{
		Node: n.Name, Address: d.Address, ID: d.ID, Name: d.Name, Cell: known(d.Cell), Group: known(d.Group), Parent: d.Parent,
		Companions: append([]string{}, d.Companions...), MediatedTypes: append([]cluster.MediatedType{}, d.Types...),
		Status: "available", Problem: d.Problem, Servers: append([]cluster.InstanceID{}, servers...), KeptFor: n.DeviceProject(d),
	}
	for _, o := range n.Offers {
		if o.Address == d.Address {
			out.Alias, out.MediatedType, out.PhysicalNetwork, out.Status, out.Problem = o.Alias, o.Type, o.Physical, "offered", n.OfferProblem(&o)
			out.MaxPerCard = o.PerCard
			break
		}
		if o.Physical != "" && o.Address == d.Parent {
			out.PhysicalNetwork, out.Status = o.Physical, "offered"
		}
	}
	switch {
	case out.Status == "available" && slices.ContainsFunc(d.Types, func(t cluster.MediatedType) bool { return t.Count > 0 }):
		// Its problem rules out only the whole device.
	case out.Problem != "":
		out.Status = "unusable"
	case len(servers) > 0:
		out.Status = "in use"
	}
	return out
}
