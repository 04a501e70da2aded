package clusterapi

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
)

// Placement is why an instance is where it is, and where it would go now.
type Placement struct {
	Instance cluster.InstanceID `json:"instance"`
	Chosen   *Decision          `json:"chosen"` // null: not decided yet
	Now      Decision           `json:"now"`
	Waiting  string             `json:"waiting,omitempty"` // why its node may not start it yet

	Dedicated []string `json:"dedicated,omitempty"` // a sentence for each NUMA cell and device that it has on its node
}

// Decision is an explanation whose time is in the form of RFC 3339, as all times of this API are.
type Decision struct {
	At time.Time `json:"at"`
	cluster.Explanation
}

func decision(e cluster.Explanation) Decision { return Decision{At: e.At.Std(), Explanation: e} }

var ShowPlacement = route("GET /instances/{instance}/placement", forAdmins, classRead, (*call).placement,
	spec{summary: "Explain a server's placement", doc: "#servers"})

func (c *call) placement() (Placement, error) {
	id := cluster.InstanceID(chi.URLParam(c.r, "instance"))
	in, ok := c.view.Instance(id)
	if !ok {
		return Placement{}, cluster.Errorf(cluster.NotFound, "Instance %s could not be found.", id)
	}
	now := c.Placer.Explain(in)
	out := Placement{Instance: id, Now: decision(now)}
	if err := c.view.CephWait(id, in.Node); err != nil && in.Node != "" {
		out.Waiting = err.Error()
	}
	if reasons := out.Now.Reasons; out.Now.Node == "" && len(reasons) > 0 {
		reasons = slices.Clone(reasons)
		reasons[len(reasons)-1] += noteForAdmin(c.view, recyclebin.Refusal{Placed: &now, Subject: string(id)})
		out.Now.Reasons = reasons
	}
	out.Dedicated = describeClaim(c.view.HardwareClaim(in, in.Node))
	if in.Placement != nil {
		chosen := decision(*in.Placement)
		out.Chosen = &chosen
	}
	return out, nil
}

// noteForAdmin names the servers in the recycle bin that keep an instance or its disks from moving.
func noteForAdmin(view *cluster.View, refusal recyclebin.Refusal) string {
	refusal.Code = cluster.Conflict
	return recyclebin.Note(view, refusal, func(*cluster.Instance) bool { return true })
}

func describeClaim(c *cluster.HardwareClaim) (lines []string) {
	if c == nil {
		return nil
	}
	for _, cell := range c.Cells {
		cpus, pages := "the shared CPUs", ""
		if len(cell.Pins) > 0 {
			cpus = "the dedicated " + numbered("CPU", cluster.CPUSetOf(cell.Pins))
		}
		if c.PageKiB > 0 {
			pages = fmt.Sprintf(" in pages of %d KiB", c.PageKiB)
		}
		lines = append(lines, fmt.Sprintf("It runs %s on %s of NUMA cell %d, with %d MiB%s.", numbered("vCPU", cell.VCPUs), cpus, cell.Host, cell.MemoryMiB, pages))
	}
	if len(c.Emulator) > 0 {
		lines = append(lines, fmt.Sprintf("The emulator runs on the dedicated CPU %s.", c.Emulator))
	}
	for _, d := range c.Devices {
		what := "The device " + d.Alias
		switch {
		case d.Port != "":
			what = "The port " + string(d.Port)
		case d.Type != "":
			what += " (" + d.Type + ")"
		}
		lines = append(lines, fmt.Sprintf("%s is at %s.", what, strings.Join(d.Addresses(), " and ")))
	}
	return lines
}

// numbered returns "CPU 3" or "CPUs 3-4".
func numbered(noun string, set cluster.CPUSet) string {
	if len(set) > 1 {
		noun += "s"
	}
	return noun + " " + set.String()
}
