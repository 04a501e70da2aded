package cluster

import "slices"

// Shutdown records that the whole cluster is shut down, or is shutting down. Each node stops its own
// guests and starts none. Meanwhile nothing fails over and no replica is rebuilt; see FailoverHeld.
type Shutdown struct {
	ID       string         `json:"id"`
	Since    Time           `json:"since"`
	By       By             `json:"by"`
	PowerOff bool           `json:"power_off,omitempty"` // the hosts power off when all guests are off
	Force    bool           `json:"force,omitempty"`     // every guest is powered off at its time limit
	Nodes    []NodeShutdown `json:"nodes,omitempty"`     // those that have reported
	Forced   []InstanceID   `json:"forced,omitempty"`    // the instances whose power was cut
}

// NodeShutdown is a node's progress in a Shutdown.
type NodeShutdown struct {
	Node     NodeID `json:"node"`
	Done     bool   `json:"done,omitempty"`     // none of its guests runs
	Returned bool   `json:"returned,omitempty"` // its host has booted since the shutdown began
	Problem  string `json:"problem,omitempty"`
}

// ShutDownCluster begins a Shutdown. During one, it can only turn the options on.
type ShutDownCluster struct {
	ID       string `json:"id"`
	By       By     `json:"by"`
	PowerOff bool   `json:"power_off,omitempty"`
	Force    bool   `json:"force,omitempty"`
}

// StartCluster ends the Shutdown, if there is one, and starts the instances that it has stopped.
type StartCluster struct {
	By By `json:"by"`
}

// ReportShutdown is a node's report on the guests that it shuts down. Unless ID is that of the
// present Shutdown, it only stores an event for each of Forced. The Shutdown ends when enough hosts
// have returned.
type ReportShutdown struct {
	ID       string       `json:"id,omitempty"`
	Progress NodeShutdown `json:"progress"`
	Stopped  []InstanceID `json:"stopped,omitempty"` // they ran, and are off now
	Forced   []InstanceID `json:"forced,omitempty"`  // their power was cut since the last report
}

// Kind implements Op.
func (*ShutDownCluster) Kind() Kind { return 620 }
func (*StartCluster) Kind() Kind    { return 621 }
func (*ReportShutdown) Kind() Kind  { return 622 }

// shutdownCommands declares the commands for planned shutdowns, whose record is in meta.
func shutdownCommands() []commandDef {
	return []commandDef{
		op("ShutDownCluster", nodeState.shutDownCluster).
			guards(commandSet16, keepsCopies, noServer),
		op("StartCluster", nodeState.startCluster).
			guards(commandSet16, keepsCopies, noServer),
		op("ReportShutdown", nodeState.reportShutdown).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("DeclineStop", instanceState.declineStop).
			guards(commandSet16, reportedByHost, ignoresLock),
	}
}

// Shutdown returns the present shutdown of the cluster, or nil.
func (v *View) Shutdown() *Shutdown { return tablesOf(v).meta.Shutdown }

// Progress returns what a node has last reported.
func (d *Shutdown) Progress(node NodeID) NodeShutdown {
	if i := slices.IndexFunc(d.Nodes, func(n NodeShutdown) bool { return n.Node == node }); i >= 0 {
		return d.Nodes[i]
	}
	return NodeShutdown{Node: node}
}

func (s nodeState) shutDownCluster(o *ShutDownCluster) ([]string, *Error) {
	if err := checkID("Shutdown", o.ID); err != nil {
		return nil, err
	}
	d := Shutdown{ID: o.ID, Since: s.t.meta.Time, By: o.By}
	if s.t.meta.Shutdown != nil {
		d = *s.t.meta.Shutdown
	}
	d.Nodes = slices.Clone(d.Nodes)
	for i := range d.Nodes {
		if o.Force && !d.Force { // The node reports its problem again if this does not solve it.
			d.Nodes[i].Problem = ""
		}
		if o.PowerOff && !d.PowerOff { // A host that has rebooted powers off too.
			d.Nodes[i].Returned = false
		}
	}
	d.PowerOff, d.Force = d.PowerOff || o.PowerOff, d.Force || o.Force
	s.t.meta.Shutdown = &d
	return []string{d.ID}, nil
}

func (s nodeState) startCluster(o *StartCluster) ([]string, *Error) {
	if d := s.t.meta.Shutdown; d != nil {
		s.t.meta.Shutdown = nil
		s.instance().startHalted(d, o.By)
	}
	return nil, nil
}

func (s nodeState) reportShutdown(o *ReportShutdown) ([]string, *Error) {
	p := o.Progress
	if _, ok := s.t.nodes.Get(p.Node); !ok {
		return nil, missing("Node", string(p.Node))
	}
	s.instance().announceForcedOff(o.Forced)
	if s.t.meta.Shutdown == nil || s.t.meta.Shutdown.ID != o.ID {
		return nil, nil
	}
	d := *s.t.meta.Shutdown
	s.instance().markHalted(p.Node, o.Stopped, &d)
	p.Problem = clip(p.Problem, maxText)
	if old := d.Progress(p.Node); p.Problem != "" && p.Problem != old.Problem {
		s.event().announceNode("node.shutdown_failed", p.Node, true, p.Problem)
	}
	d.Nodes = append(slices.DeleteFunc(slices.Clone(d.Nodes), func(n NodeShutdown) bool { return n.Node == p.Node }), p)
	d.Forced = slices.Concat(d.Forced, o.Forced)
	s.t.meta.Shutdown = &d
	return nil, nil
}

// endShutdownOnReturn starts the cluster when its hosts are back, and begins the wait for the rest.
func (s nodeState) endShutdownOnReturn() {
	d := s.t.meta.Shutdown
	if d == nil {
		return
	}
	first := slices.IndexFunc(d.Nodes, func(n NodeShutdown) bool { return n.Returned })
	if first < 0 || !s.t.hostsHaveReturned(d) {
		return
	}
	s.event().announceNode("node.ended_shutdown", d.Nodes[first].Node, false, "The hosts have returned, so the servers start again.")
	s.beginColdStart("")
	s.backup().beginTakeoverWait(true)
	s.t.meta.Shutdown = nil
	s.instance().startHalted(d, By{Request: "req-" + d.ID, User: d.By.User, Project: d.By.Project})
}

// hostsHaveReturned reports whether most hosts, or all that are up, have booted since a shutdown
// began. So the reboot of one does not end it, unless all have completed it with PowerOff. Hosts that
// were dead before it do not count.
func (t *tables) hostsHaveReturned(d *Shutdown) bool {
	hosts, up, returned, complete := 0, 0, 0, true
	for n := range values(&t.nodes) {
		if n.Witness || n.Lost != nil && n.Lost.At < d.Since {
			continue
		}
		p := d.Progress(n.ID)
		hosts, complete = hosts+1, complete && p.Done
		if n.Lost == nil {
			if up++; p.Returned {
				returned++
			}
		}
	}
	return returned > 0 && (2*returned > hosts || returned == up || d.PowerOff && complete)
}

// TroubleGoingDown is the HostFacts.Trouble of a node that shuts its guests down with its host.
const TroubleGoingDown = "the host is going down; if it should stay up, restart its daemon"
