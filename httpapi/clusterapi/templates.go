package clusterapi

import (
	"cmp"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Template is a saved server from which new ones are created. It is also an image with the same ID.
type Template struct {
	Ref
	Description string        `json:"description"`
	Status      string        `json:"status"` // saving, available or error
	Fault       string        `json:"fault"`
	Warning     string        `json:"warning,omitempty"` // why it would be lost with one host
	Flavor      string        `json:"flavor"`
	VCPUs       int64         `json:"vcpus"`
	MemoryMiB   int64         `json:"memory_mib"`
	RootGiB     int64         `json:"root_gib"`    // 0 if the root disk is the first volume
	VolumesGiB  []int64       `json:"volumes_gib"` // of each volume
	NICs        []TemplateNIC `json:"nics"`
	Created     time.Time     `json:"created"`
}

// TemplateNIC is a NIC of a Template.
type TemplateNIC struct {
	Network        Ref      `json:"network"`
	SecurityGroups []string `json:"security_groups"` // their names
}

var ListTemplates = route("GET /templates?project_id&all_projects", forReaders, classRead, (*call).listTemplates,
	spec{reply: "templates", summary: "List templates", doc: "#servers"})

func (c *call) listTemplates() ([]Template, error) {
	project, err := c.listedProject()
	if err != nil {
		return nil, err
	}
	all := []Template{}
	for image := range c.view.Images() {
		if image.Template != nil && c.sees(image.Owner) && (project == "" || image.Owner == project) {
			t := renderTemplate(c.view, image)
			t.Fault = rest.MessageFor(c.view, c.admin, t.Fault)
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b Template) int { return compareNatural(a.Name, b.Name) })
	return all, nil
}

func renderTemplate(view *cluster.View, image *cluster.Image) Template {
	t := image.Template
	out := Template{
		Ref: Ref{ID: string(image.ID), Name: image.Name}, Description: t.Description, Status: "available", Created: image.Created.Std(),
		Flavor: t.Flavor.Name, VCPUs: t.Flavor.VCPUs, MemoryMiB: t.Flavor.MemoryMiB, VolumesGiB: []int64{}, NICs: []TemplateNIC{},
	}
	if !t.Boot.Volume {
		out.RootGiB = cmp.Or(t.Flavor.DiskGiB, image.Format.MinDiskGiB)
	}
	saving := image.Status == cluster.ImageSaving
	if !saving && image.Status != cluster.ImageActive {
		out.Fault = "Its image is " + string(image.Status) + "."
	}
	for _, d := range image.TemplateVolumes() {
		out.VolumesGiB = append(out.VolumesGiB, d.SizeGiB)
		switch n, ok := view.Snapshot(d.Snapshot); {
		case !ok || n.File.Remove || n.Project != image.Owner:
			out.Fault = "The snapshot of one of its volumes is no longer in the project."
		case n.Status == cluster.SnapshotError:
			out.Fault = "The snapshot of one of its volumes failed: " + n.Fault
		case n.Status == cluster.SnapshotCreating, view.SnapshotAwaitsStoring(n) && n.Fault == "" && !view.DeclaredDead(n.File.Node):
			saving = true
		case n.OnOneNode():
			out.Warning = "It would be lost with one host. " + whyOnOneNode(n)
		}
	}
	if out.Fault != "" {
		out.Status = "error"
	} else if saving {
		out.Status = "saving"
	}
	for _, p := range t.Ports {
		nic := TemplateNIC{Network: Ref{ID: p.Network.ID, Name: p.Network.Name}, SecurityGroups: []string{}}
		for _, g := range p.SecurityGroups {
			nic.SecurityGroups = append(nic.SecurityGroups, g.Name)
		}
		out.NICs = append(out.NICs, nic)
	}
	return out
}

// whyOnOneNode says why the snapshot of a template is not stored as image data.
func whyOnOneNode(n *cluster.VolumeSnapshot) string {
	if n.Secret != nil {
		return "One of its volumes is encrypted, and images are not."
	}
	return cmp.Or(n.Fault, "That host is down.")
}
