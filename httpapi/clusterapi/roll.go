package clusterapi

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// defaultRollTimeout is how long a node may take for its hook and its return.
const defaultRollTimeout = 30 * time.Minute

// Roll is the latest upgrade or reboot of all nodes, below the key "roll".
type Roll struct {
	Kind   string     `json:"kind"`   // upgrade, update or reboot; empty with the status none
	Status string     `json:"status"` // none, running, paused, failed or done
	Fault  string     `json:"fault"`
	Nodes  []RollNode `json:"nodes"`

	Unchanged bool `json:"unchanged,omitempty"` // it is done, and has changed no host
}

// RollNode is a node's progress in a roll.
type RollNode struct {
	Name    string    `json:"name"`
	Step    string    `json:"step"` // waiting, draining, running, returning, recovering or done
	Since   time.Time `json:"since"`
	Version string    `json:"version"`
	Detail  string    `json:"detail,omitempty"` // what it waits for, or what its turn has done
}

// NewRoll is the body of a request to start a roll, below the key "roll".
type NewRoll struct {
	Kind           string `json:"kind"`                      // upgrade, update or reboot
	Cold           bool   `json:"cold,omitempty"`            // see Drain.Cold
	TimeoutSeconds int    `json:"timeout_seconds,omitempty"` // for each node; 1800 by default

	Node     string `json:"node,omitempty"`      // the only node to take, by name or ID
	NoReboot bool   `json:"no_reboot,omitempty"` // for an update

	// AllowNoHA leaves the replicas on a host that reboots, and accepts servers without a failover host meanwhile.
	AllowNoHA bool `json:"allow_no_ha,omitempty"`
}

// KeepsQuorumWithout reports whether a majority of the voters is up without a node.
func KeepsQuorumWithout(members map[cluster.NodeID]Member, node cluster.NodeID) bool {
	return quorumWithout(members)(node)
}

func renderRoll(view *cluster.View) Roll {
	out := Roll{Status: "none", Nodes: []RollNode{}, Unchanged: true}
	rank := []string{"none", "done", "running", "paused", "failed"}
	for n := range view.Nodes() {
		r, status := n.Roll, "running"
		switch {
		case r == nil:
			continue
		case r.Fault != "":
			status, out.Fault = "failed", n.Name+": "+r.Fault
		case !r.Unfinished():
			status = "done"
		case r.Paused:
			status = "paused"
		}
		if slices.Index(rank, status) > slices.Index(rank, out.Status) {
			out.Status = status
		}
		if out.Kind = "upgrade"; r.Update {
			out.Kind = "update"
		} else if r.Reboot {
			out.Kind = "reboot"
		}
		out.Unchanged = out.Unchanged && !rollChanged(n)
		out.Nodes = append(out.Nodes, RollNode{Name: n.Name, Step: string(r.Step), Since: r.Since.Std(), Version: n.Version, Detail: rollDetail(view, n)})
	}
	out.Unchanged = out.Unchanged && out.Status == "done"
	slices.SortFunc(out.Nodes, func(a, b RollNode) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

var ShowRoll = route("GET /roll", forAdmins, classRead, (*call).showRoll,
	spec{reply: "roll", summary: "Show the latest upgrade or reboot of all nodes"})

func (c *call) showRoll() (Roll, error) { return renderRoll(c.view), nil }

var StartRoll = bodyRoute("POST /roll", forAdmins, classWrite, (*call).startRoll,
	spec{body: "roll", reply: "roll", status: http.StatusAccepted, summary: "Upgrade or reboot all nodes, one at a time"})

func (c *call) startRoll(req NewRoll) (Roll, error) {
	options, err := c.rollOptions(req, c.view)
	if err != nil {
		return Roll{}, err
	}
	return c.controlRoll(cluster.RollStart, options)
}

var PauseRoll = route("POST /roll/pause", forAdmins, classWrite, (*call).pauseRoll,
	spec{reply: "roll", summary: "Pause the roll"})

func (c *call) pauseRoll() (Roll, error) {
	return c.controlRoll(cluster.RollPause, cluster.RollOptions{})
}

var ResumeRoll = route("POST /roll/resume", forAdmins, classWrite, (*call).resumeRoll,
	spec{reply: "roll", summary: "Resume a paused or failed roll"})

func (c *call) resumeRoll() (Roll, error) {
	return c.controlRoll(cluster.RollResume, cluster.RollOptions{})
}

var CancelRoll = route("POST /roll/cancel", forAdmins, classWrite, (*call).cancelRoll,
	spec{reply: "roll", summary: "Cancel the roll"})

func (c *call) cancelRoll() (Roll, error) {
	return c.controlRoll(cluster.RollCancel, cluster.RollOptions{})
}

func (c *call) controlRoll(action string, options cluster.RollOptions) (Roll, error) {
	if _, err := rest.Change(c.r, c.Backend, &cluster.ControlRoll{Action: action, Options: options}); err != nil {
		return Roll{}, err
	}
	return renderRoll(c.Backend.Local()), nil
}

// rolledNode finds the only node of a roll by its name or ID. Without a name, the roll takes all.
func rolledNode(view *cluster.View, name string) (cluster.NodeID, error) {
	if name == "" {
		return "", nil
	}
	for n := range view.Nodes() {
		if n.Name == name || string(n.ID) == name {
			return n.ID, nil
		}
	}
	return "", cluster.Errorf(cluster.NotFound, "Node %.100s could not be found.", name)
}

func (s *server) rollOptions(req NewRoll, view *cluster.View) (o cluster.RollOptions, err error) {
	if !slices.Contains([]string{"upgrade", "update", "reboot"}, req.Kind) {
		return o, cluster.Errorf(cluster.Invalid, "The kind of a roll is upgrade, update or reboot.")
	}
	if req.NoReboot && req.Kind != "update" {
		return o, cluster.Errorf(cluster.Invalid, "Only an update can do without reboots.")
	}
	o = cluster.RollOptions{ID: rest.NewUUID(), Reboot: req.Kind == "reboot", Cold: req.Cold, Timeout: cmp.Or(time.Duration(min(req.TimeoutSeconds, math.MaxInt32))*time.Second, defaultRollTimeout)}
	o.Update, o.NoReboot, o.Restores = req.Kind == "update", req.NoReboot, true
	if o.Only, err = rolledNode(view, req.Node); err != nil {
		return o, err
	}
	members := s.Members.Members()
	for n := range view.Nodes() {
		switch {
		case !members[n.ID].Up:
			return o, cluster.Errorf(cluster.Conflict, "The node %s is down. Repair it or remove it first.", n.Name)
		case !o.Includes(n.ID):
			continue
		case o.Update && !KeepsQuorumWithout(members, n.ID):
			o.NoReboot = true // The result names the hosts that need one.
		case o.Reboot && !KeepsQuorumWithout(members, n.ID):
			return o, cluster.Errorf(cluster.Conflict, "The cluster would lose its quorum while the node %s reboots. Shut the cluster down instead.", n.Name)
		}
		for in := range view.InstancesOn(n.ID) {
			if kind, why := view.WayOutIf(in, o.Cold); o.Reboot && kind == "" && in.KeepsHostUp() && !in.Busy() && !in.OnItsWay() {
				return o, cluster.Errorf(cluster.Conflict, "The server %s cannot leave the node %s: %s.", in.Spec.Name, n.Name, why)
			}
		}
	}
	if !o.Reboot && (!o.Update || o.NoReboot) {
		return o, nil
	}
	o.MovesReplicas = !req.AllowNoHA
	return o, s.checkRoll(view, o, req.AllowNoHA)
}
