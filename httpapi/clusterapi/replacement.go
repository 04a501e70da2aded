package clusterapi

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Replacement is the replacement of a dead host, or the plan for it.
type Replacement struct {
	Node   Ref    `json:"node"`
	Status string `json:"status"` // planned, running, ended

	// Plan identifies what a planned replacement loses. NewReplacement has to repeat it.
	Plan string `json:"plan,omitempty"`

	// DownSince is when the host stopped answering. A server loses what it wrote between its data's time and this.
	DownSince *time.Time `json:"down_since,omitempty"`
	Ended     *time.Time `json:"ended,omitempty"`

	Servers []ReturningServer `json:"servers"` // in start order
	Remains []SoleCopy        `json:"remains"` // what keeps the node in the cluster

	Refetched []Ref `json:"refetched,omitempty"` // servers and volumes on the node that their standbys fetch again

	Removed    bool   `json:"removed"`
	NotRemoved string `json:"not_removed,omitempty"` // why the node has stayed in the cluster
}

// ReturningServer says how a server of a dead host returns, and how far it has come.
type ReturningServer struct {
	Ref
	Project  Ref        `json:"project"`
	Stopped  bool       `json:"stopped,omitempty"` // and it stays so
	From     string     `json:"from"`              // replica, shared, copy, backup, none
	BackupID string     `json:"backup_id,omitempty"`
	DataTime *time.Time `json:"data_time,omitempty"` // of the copy or the backup
	ByClock  bool       `json:"by_clock,omitempty"`  // that records no timeline, so it was chosen by its time
	WasOff   bool       `json:"was_off,omitempty"`   // since before the backup, so that it loses no write

	KeptVolumes     []Ref `json:"kept_volumes,omitempty"`     // they have survived, and are newer than the other disks
	DetachedVolumes []Ref `json:"detached_volumes,omitempty"` // the copy or the backup lacks them

	// NewerBackups have later data of single disks, which the server does not return with.
	NewerBackups []DiskBackup `json:"newer_backups,omitempty"`

	State string `json:"state"` // waiting, returning, copying, back, failed, left
	Host  string `json:"host,omitempty"`
	Why   string `json:"why,omitempty"`
}

// DiskBackup is the backup with the latest data of a disk.
type DiskBackup struct {
	Volume   *Ref      `json:"volume,omitempty"` // absent for a server's own disks
	BackupID string    `json:"backup_id"`
	DataTime time.Time `json:"data_time"`
}

func diskBackup(v *cluster.Volume, b *cluster.Backup) DiskBackup {
	out := DiskBackup{BackupID: string(b.ID), DataTime: b.DataTime().Std()}
	if v != nil {
		out.Volume = &Ref{ID: string(v.ID), Name: v.Name}
	}
	return out
}

// SoleCopy is an object that has data on a node which exists nowhere else.
type SoleCopy struct {
	Ref
	Type string `json:"type"` // server, volume, volume_snapshot, server_snapshot, image
}

// NewReplacement is the body of a request to replace a host, below the key "replacement". The request
// confirms that the host is off.
type NewReplacement struct {
	Plan     string `json:"plan"`
	Instant  bool   `json:"instant,omitempty"`   // servers start from their backups before their disks are written
	KeepNode bool   `json:"keep_node,omitempty"` // the node is not removed at the end
}

var ListReplacements = route("GET /replacements", forAdmins, classRead, (*call).listReplacements,
	spec{reply: "replacements", summary: "List the replacements of the last week"})

func (c *call) listReplacements() ([]Replacement, error) {
	all := []Replacement{}
	for one := range c.view.Replacements() {
		all = append(all, renderReplacement(c.view, one))
	}
	return all, nil
}

var PlanReplacement = route("GET /nodes/{node}/replacement", forAdmins, classRead, (*call).planReplacement,
	spec{reply: "replacement",
		summary: "Show how a dead host's servers would return, or how far they have", doc: "../operations/host-failure.md#replace-a-dead-host"})

// planReplacement shows the replacement that is in progress, or else what one would do.
func (c *call) planReplacement() (Replacement, error) {
	n, err := c.pathNode()
	if err != nil {
		return Replacement{}, err
	}
	if running, ok := c.view.Replacement(n.ID); ok && running.Ended == 0 {
		return renderReplacement(c.view, running), nil
	}
	plan := c.view.PlanReplacement(n)
	out := renderReplacement(c.view, &cluster.NodeReplacement{Node: n.ID, Name: n.Name, Servers: plan.Servers})
	out.Status, out.Plan = "planned", plan.Digest()
	if member := c.Members.Members()[n.ID]; n.Lost == nil && !member.Up && n.ID != c.Self {
		out.DownSince = new(downSince(c.view, n, time.Now().Add(-member.SilentFor)))
	}
	return out, nil
}

var BeginReplacement = lateBodyRoute("POST /nodes/{node}/replace", forAdmins, classWrite, (*call).beginReplacement,
	spec{body: "replacement", reply: "replacement", status: http.StatusAccepted,
		summary: "Confirm that a node is off, bring its servers back, and remove it", doc: "../operations/host-failure.md#replace-a-dead-host"})

func (c *call) beginReplacement(read lateBody[*NewReplacement]) (Replacement, error) {
	n, err := c.pathNode()
	if err != nil {
		return Replacement{}, err
	}
	req, err := read()
	switch {
	case err != nil:
		return Replacement{}, err
	case req == nil || req.Plan == "":
		return Replacement{}, cluster.Errorf(cluster.Invalid, "The request needs the key replacement, with the plan that it accepts.")
	case n.ID == c.Self || c.Members.Members()[n.ID].Up:
		return Replacement{}, cluster.Errorf(cluster.Conflict, "Node %s is reachable, so it is not dead. Power it off first, or drain it.", n.Name)
	}
	op := &cluster.BeginReplacement{Node: n.ID, By: c.by(), Plan: req.Plan, Instant: req.Instant, KeepNode: req.KeepNode}
	if _, err := rest.Change(c.r, c.Backend, op); err != nil {
		return Replacement{}, err
	}
	view := c.Backend.Local()
	begun, ok := view.Replacement(n.ID)
	if !ok {
		return Replacement{}, cluster.Errorf(cluster.Conflict, "The replacement of node %s was cancelled.", n.Name)
	}
	return renderReplacement(view, begun), nil
}

var EndReplacement = action("POST /nodes/{node}/end-replacement", forAdmins, classWrite, (*call).endReplacement,
	spec{summary: "Cancel a replacement, or forget one that has ended"})

func (c *call) endReplacement() error {
	id := cluster.NodeID(rest.Param(c.r, "node")) // A node that was removed has only its ID.
	if n, err := findNode(c.view, string(id)); err == nil {
		id = n.ID
	}
	_, err := rest.Change(c.r, c.Backend, &cluster.EndReplacement{Node: id})
	return err
}

func renderReplacement(view *cluster.View, r *cluster.NodeReplacement) Replacement {
	n, exists := view.Node(r.Node)
	out := Replacement{
		Node: Ref{ID: string(r.Node), Name: r.Name}, Status: "running", Ended: optionalTime(r.Ended), Removed: !exists,
		Servers: []ReturningServer{}, Remains: []SoleCopy{}, Refetched: refetched(view.StandbyCopiesOn(r.Node)),
	}
	if r.Ended != 0 {
		out.Status = "ended"
	}
	if exists && r.Ended != 0 {
		out.NotRemoved = r.NotRemoved
	}
	if exists && n.Lost != nil {
		out.DownSince = new(downSince(view, n, n.Lost.At.Std()))
	}
	for i := range r.Servers {
		if in, ok := view.Instance(r.Servers[i].Server); r.Ended == 0 || ok && health.IsLive(in) {
			out.Servers = append(out.Servers, renderReturningServer(view, r, &r.Servers[i]))
		}
	}
	for _, one := range view.RemainsOn(r) {
		out.Remains = append(out.Remains, SoleCopy{Ref{ID: one.ID, Name: one.Name}, one.Type})
	}
	return out
}

func renderReturningServer(view *cluster.View, r *cluster.NodeReplacement, one *cluster.ServerReturn) ReturningServer {
	out := ReturningServer{
		Ref: Ref{ID: string(one.Server), Name: one.Name}, From: string(one.Way), BackupID: string(one.Backup), DataTime: optionalTime(one.Data),
		KeptVolumes: volumeRefs(view, one.Kept), DetachedVolumes: volumeRefs(view, one.Detached), State: string(one.State), Why: view.ReplaceHosts(one.Why, ""),
	}
	in, ok := view.Instance(one.Server)
	if !ok {
		return out
	}
	out.Project, out.Stopped = Ref{ID: string(in.Project)}, in.Wanted == cluster.WantOff
	if b, ok := view.Backup(one.Backup); ok {
		out.ByClock, out.WasOff = view.ChosenByClock(in, b), wasOffSince(view, in, b)
	} else if c, ok := in.KeptCopy(one.Copy); ok {
		out.ByClock = view.CopyChosenByClock(in, c)
	}
	if one.State == cluster.ReturnWaiting && one.Data != 0 {
		for _, later := range view.LaterBackups(in, one) {
			out.NewerBackups = append(out.NewerBackups, diskBackup(later.Volume, later.Backup))
		}
	}
	if p, ok := view.Project(in.Project); ok {
		out.Project.Name = p.Name
	}
	if n, ok := view.Node(in.Node); ok && n.ID != r.Node {
		out.Host = n.Name
		settled := in.Op == nil && (in.Status.VM == cluster.VMActive || in.Status.VM == cluster.VMStopped)
		if r.Ended != 0 && settled && (one.State == cluster.ReturnLeft || one.State == cluster.ReturnFailed) {
			out.State, out.Why = string(cluster.ReturnDone), "" // It was evacuated or restored since.
		}
	}
	if one.State == cluster.ReturnUnderWay && in.Op != nil && in.Op.Step == cluster.StepPlacing {
		out.Why = "It waits for a host that can take it."
	}
	if restore, ok := view.BackupRestore(in.Mode.Overlay); ok {
		out.Why = cmp.Or(restore.Overlay.Fault, out.Why)
	}
	return out
}

// wasOffSince reports whether a server was off at one of its backups, and nothing was done to it since.
func wasOffSince(view *cluster.View, in *cluster.Instance, b *cluster.Backup) bool {
	return in.Wanted == cluster.WantOff && in.Status.Task == cluster.TaskNone && b.Saved.Server.ID == in.ID && b.Saved.Server.Power == cluster.WantOff &&
		!slices.ContainsFunc(slices.Collect(view.Actions(in.ID)), func(a *cluster.Action) bool { return a.Updated > b.DataTime() })
}

func volumeRefs(view *cluster.View, ids []cluster.VolumeID) (refs []Ref) {
	for _, id := range ids {
		if v, ok := view.Volume(id); ok {
			refs = append(refs, Ref{ID: string(id), Name: v.Name})
		}
	}
	return refs
}
