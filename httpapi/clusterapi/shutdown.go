package clusterapi

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Shutdown is the progress of the cluster's shutdown, below the key "shutdown".
type Shutdown struct {
	Status    string         `json:"status"` // none, stopping, failed or stopped
	PowerOff  bool           `json:"power_off"`
	Force     bool           `json:"force"`
	Nodes     []ShutdownNode `json:"nodes"`
	ForcedOff []string       `json:"forced_off"` // the names of the servers whose power was cut

	// LongestSeconds is how long the running servers may take to shut down, on nodes with the default
	// shutdown-timeout.
	LongestSeconds int64 `json:"longest_seconds"`
}

// ShutdownNode is a host's progress in a shutdown.
type ShutdownNode struct {
	Name    string   `json:"name"`
	Step    string   `json:"step"`    // stopping, failed, stopped, down or returned
	Running []string `json:"running"` // the names of its servers that are still on
	Problem string   `json:"problem"`
}

// NewShutdown is the body of a request to shut the cluster down, below the key "shutdown".
type NewShutdown struct {
	PowerOff bool `json:"power_off,omitempty"`
	Force    bool `json:"force,omitempty"`
}

// HostShutdown is the progress of the answering host's own shutdown.
type HostShutdown struct {
	WaitsFor string `json:"waits_for"` // empty when the host may go down
}

// HostStopper prepares this host for a power-off.
type HostStopper interface {
	// ShutDownHost begins to shut the host's guests down, and returns HostShutdown.WaitsFor.
	ShutDownHost() string
}

var ShowShutdown = route("GET /shutdown", forAdmins, classRead, (*call).showShutdown,
	spec{reply: "shutdown", summary: "Show the progress of the cluster's shutdown"})

func (c *call) showShutdown() (Shutdown, error) { return renderShutdown(c.view), nil }

var ShutDownCluster = bodyRoute("POST /shutdown", forAdmins, classWrite, (*call).shutDownCluster,
	spec{body: "shutdown", reply: "shutdown", status: http.StatusAccepted, noBarrier: true, summary: "Shut down all servers"})

func (c *call) shutDownCluster(req *NewShutdown) (Shutdown, error) {
	if req == nil {
		return Shutdown{}, cluster.Errorf(cluster.Invalid, "The body must have the key \"shutdown\".")
	}
	return c.changeShutdown(&cluster.ShutDownCluster{ID: rest.NewUUID(), By: c.by(), PowerOff: req.PowerOff, Force: req.Force})
}

var StartCluster = route("POST /start", forAdmins, classWrite, (*call).startCluster,
	spec{reply: "shutdown", status: http.StatusAccepted, noBarrier: true, summary: "End the shutdown"})

func (c *call) startCluster() (Shutdown, error) {
	return c.changeShutdown(&cluster.StartCluster{By: c.by()})
}

func (c *call) changeShutdown(op cluster.Op) (Shutdown, error) {
	if _, err := rest.Change(c.r, c.Backend, op); err != nil {
		return Shutdown{}, err
	}
	return renderShutdown(c.Backend.Local()), nil
}

var ShutDownHost = route("POST /host-shutdown", forSocket, classWrite, (*call).shutDownHost,
	spec{noBarrier: true, summary: "Shut down this host's guests until its daemon restarts"})

func (c *call) shutDownHost() (HostShutdown, error) {
	if c.Stopper == nil {
		return HostShutdown{}, cluster.Errorf(cluster.Conflict, "This node cannot shut its guests down.")
	}
	return HostShutdown{WaitsFor: c.Stopper.ShutDownHost()}, nil
}

func renderShutdown(view *cluster.View) Shutdown {
	out, d := Shutdown{Status: "none", Nodes: []ShutdownNode{}, ForcedOff: []string{}}, view.Shutdown()
	out.LongestSeconds = int64(longestShutdown(view) / time.Second)
	if d == nil {
		return out
	}
	out.Status, out.PowerOff, out.Force = "stopped", d.PowerOff, d.Force
	for n := range view.Nodes() {
		if n.Witness {
			continue
		}
		node := renderShutdownNode(view, n, d.Progress(n.ID))
		if node.Step == "stopping" || node.Step == "failed" && out.Status != "stopping" {
			out.Status = node.Step
		}
		out.Nodes = append(out.Nodes, node)
	}
	for _, id := range d.Forced {
		if in, ok := view.Instance(id); ok {
			out.ForcedOff = append(out.ForcedOff, in.Spec.Name)
		}
	}
	slices.SortFunc(out.Nodes, func(a, b ShutdownNode) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// longestShutdown adds up the longest time limit of each start order.
func longestShutdown(view *cluster.View) (total time.Duration) {
	longest := map[int]time.Duration{}
	for in := range view.Instances() {
		if order := in.StartOrder(); in.Status.Power == cluster.PowerRunning {
			longest[order] = max(longest[order], in.ShutdownTimeout(time.Minute))
		}
	}
	for _, limit := range longest {
		total += limit
	}
	return total
}

func renderShutdownNode(view *cluster.View, n *cluster.Node, p cluster.NodeShutdown) ShutdownNode {
	out := ShutdownNode{Name: n.Name, Step: "stopping", Running: []string{}, Problem: p.Problem}
	for in := range view.InstancesOn(n.ID) {
		if !p.Done && !n.Dead() && (in.Status.Power == cluster.PowerRunning || in.Status.Power == cluster.PowerPaused) {
			out.Running = append(out.Running, in.Spec.Name)
		}
	}
	slices.Sort(out.Running)
	switch {
	case n.Lost != nil && len(out.Running) > 0:
		out.Step, out.Problem = "failed", "The host does not answer, so its servers may still be on."
	case n.Lost != nil:
		out.Step, out.Problem = "down", ""
	case p.Problem != "":
		out.Step = "failed"
	case p.Done && p.Returned:
		out.Step = "returned"
	case p.Done:
		out.Step = "stopped"
	}
	return out
}
