package clusterapi

import (
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// NewImportPlan is the body of a request to read an OVF descriptor, below the key "import_plan".
type NewImportPlan struct {
	Descriptor string `json:"descriptor"`
}

// ImportPlan is what becomes of one machine of an OVF descriptor.
type ImportPlan struct {
	ID         string            `json:"id"` // the same each time that the descriptor is read
	Name       string            `json:"name"`
	Flavor     string            `json:"flavor"` // the ID of its custom size
	VCPUs      int64             `json:"vcpus"`
	MemoryMiB  int64             `json:"memory_mib"`
	Properties map[string]string `json:"properties"` // image properties for the boot volume
	Disks      []ImportDisk      `json:"disks"`      // the boot disk is the first
	NICs       []ImportNIC       `json:"nics"`
	BootDisks  int               `json:"boot_disks"` // how many of the first disks the firmware tries
	Warnings   []string          `json:"warnings"`
	Refusals   []string          `json:"refusals"`

	DiskProperties []map[string]string `json:"disk_properties"` // image properties for the volume of each disk
	Kept           []string            `json:"kept"`            // sentences about the identifiers that stay
}

// ImportDisk is a disk of an ImportPlan.
type ImportDisk struct {
	File  string `json:"file"` // as the descriptor names it; empty for a blank disk
	Bytes int64  `json:"bytes"`
	Bus   string `json:"bus"`
}

// ImportNIC is a network interface of an ImportPlan.
type ImportNIC struct {
	MAC      string `json:"mac"` // may be empty
	Network  string `json:"network"`
	LinkDown bool   `json:"link_down"`
	Model    string `json:"model,omitempty"` // if it differs from the property hw_vif_model
}

var PlanImport = bodyRoute("POST /import-plans", forMembers, classSlow, (*call).planImport,
	spec{body: "import_plan", reply: "import_plans", bodyLimit: maxDescriptorBytes,
		summary: "Translate the machines of an OVF descriptor", doc: "#imports"})

// planImport translates a descriptor for clients that have no parser of their own. It changes nothing.
func (c *call) planImport(req NewImportPlan) ([]ImportPlan, error) {
	rest.SkipAudit(c.r)
	var machines []*vmimport.Machine
	if err := rest.TakeTurn(c.r, func() (err error) { // Its tree can take thirty times the memory of its text.
		if machines, err = vmimport.DescribeOVF([]byte(req.Descriptor)); err != nil {
			return cluster.Errorf(cluster.Invalid, "The descriptor cannot be read: %.200v.", err)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	var plans []ImportPlan
	for _, m := range machines {
		h := vmimport.Translate(m)
		p := ImportPlan{
			ID: m.ID, Name: m.Name, Flavor: string(cluster.CustomSize{VCPUs: m.VCPUs, MemoryMiB: m.MemoryMiB}.ID()), VCPUs: m.VCPUs, MemoryMiB: m.MemoryMiB,
			Properties: h.Properties, Disks: []ImportDisk{}, NICs: []ImportNIC{}, BootDisks: max(m.BootDisks, 1),
			Warnings: append([]string{}, m.Warnings...), Refusals: append([]string{}, m.Refusals...),
			DiskProperties: append([]map[string]string{}, h.DiskProperties...), Kept: append([]string{}, h.Kept...),
		}
		for i, d := range m.Disks {
			if d.Version == vmimport.Blank {
				d.Name = ""
			}
			p.Disks = append(p.Disks, ImportDisk{d.Name, d.Bytes, h.Buses[i]})
		}
		for i, n := range m.NICs {
			if n.LinkDown {
				p.Kept = append(p.Kept, fmt.Sprintf("NIC %d is disconnected at the source, so its port is disabled.", i+1))
			}
			p.NICs = append(p.NICs, ImportNIC{MAC: h.MACs[i], Network: n.Network, LinkDown: n.LinkDown})
			if model := h.NICModels[i]; model != h.Properties["hw_vif_model"] {
				p.NICs[i].Model = model
			}
		}
		plans = append(plans, p)
	}
	return plans, nil
}
