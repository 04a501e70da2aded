package clusterapi

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// announceTime is how long a request waits for a handover's state to be written to its target.
const announceTime = 20 * time.Second

// HandOver is the body of a request to hand servers over to another cluster or to reclaim them, below the key
// "hand_over".
type HandOver struct {
	Servers []string `json:"servers,omitempty"` // names or IDs; empty: all of the project

	// Target gets the last backups. The default is that of the project's last handover or newest backup.
	Target string `json:"target,omitempty"`

	// With Reverse or StandbyTarget, the servers become a standby once the other site has activated them. That is the
	// other site's target. Its default is that of the project's standby, or else the only read-only one.
	Reverse       bool   `json:"reverse,omitempty"`
	StandbyTarget string `json:"standby_target,omitempty"`
	MaxAgeSeconds int64  `json:"max_age_seconds,omitempty"` // of that standby, if it is new; 0: the other site's

	Force bool `json:"force,omitempty"` // reclaims although it is unknown whether the other site uses the handover
}

// HandedOver is the response to a HandOver. The cluster carries a handover through, and a repeated request only
// reports it.
type HandedOver struct {
	Servers []string `json:"servers"` // IDs
	Running int      `json:"running"` // how many of the servers are not off and saved yet

	Recorded bool `json:"recorded,omitempty"` // the cluster remembers the handover, and takes NewStandby.HandedOver

	Code    string   `json:"code,omitempty"`    // for the activation at the other site
	Status  string   `json:"status,omitempty"`  // "checking", "stopping", "saving", "complete", "taken", "failed" or "withdrawn"
	Fault   string   `json:"fault,omitempty"`   // why it has failed, or has left no standby
	Backups []string `json:"backups,omitempty"` // the IDs of the last ones
}

func describeHandover(view *cluster.View, h *cluster.Handover) *HandedOver {
	out := &HandedOver{Servers: serverIDs(h.Servers), Recorded: true, Code: h.Asked.Code, Status: string(h.State), Fault: view.ReplaceHosts(h.Fault, "")}
	for _, id := range h.Backups {
		out.Backups = append(out.Backups, string(id))
	}
	if !h.State.Saved() {
		out.Running = len(h.Servers)
	}
	return out
}

// readHandOver returns the request, with its project and the servers that it names.
func (c *call) readHandOver(read lateBody[HandOver]) (asked HandOver, r cluster.HandoverRequest, err error) {
	if r.Project, err = c.findProject(rest.Param(c.r, "project")); err != nil {
		return asked, r, err
	}
	if asked, err = read(); err != nil {
		return asked, r, err
	}
	r.By = c.operator()
	r.Servers, err = c.findServersIn(r.Project, asked.Servers)
	return asked, r, err
}

var BeginHandover = lateBodyRoute("POST /projects/{project}/hand-over", forAdmins, classSlow, (*call).handOver,
	spec{body: "hand_over", reply: "hand_over", status: http.StatusAccepted,
		summary: "Stop and save servers for another cluster to take over", doc: "#standbys"})

func (c *call) handOver(read lateBody[HandOver]) (HandedOver, error) {
	asked, r, err := c.readHandOver(read)
	if err != nil {
		return HandedOver{}, err
	}
	if err := checkMaxAge(asked.MaxAgeSeconds); err != nil {
		return HandedOver{}, err
	}
	if err := c.chooseHandoverTargets(&asked, &r); err != nil {
		return HandedOver{}, err
	}
	if theirs, ok := c.view.BackupTarget(r.Reverse); ok && r.Reverse != "" && asked.MaxAgeSeconds == 0 {
		asked.MaxAgeSeconds = c.otherSitesMaxAge(theirs, r.Project)
	}
	r.Code, r.MaxAge = rest.NewUUID(), time.Duration(asked.MaxAgeSeconds)*time.Second
	if _, err := c.change(&cluster.BeginHandover{Request: r}); err != nil {
		return HandedOver{}, err
	}
	h, err := c.awaitHandover(r.Project, func(h *cluster.Handover) bool { return h.State != cluster.HandoverChecking })
	if err != nil {
		return HandedOver{}, err
	} else if h.State == cluster.HandoverFailed {
		return HandedOver{}, cluster.Errorf(cluster.Conflict, "The handover has failed. %s", h.Fault)
	}
	out := describeHandover(c.view, h)
	if len(r.Servers) > 0 {
		out.Servers = serverIDs(r.Servers)
	}
	return *out, nil
}

// awaitHandover returns a project's handover once it is done, or after announceTime.
func (c *call) awaitHandover(p cluster.ProjectID, done func(*cluster.Handover) bool) (*cluster.Handover, error) {
	err := rest.Await(c.r, c.Backend, announceTime, func(v *cluster.View) bool { h, ok := v.Handover(p); return !ok || done(h) })
	c.view = c.Backend.Local()
	h, ok := c.view.Handover(p)
	if !ok {
		return nil, cmp.Or[error](err, notFound("Project", string(p)))
	}
	return h, err
}

func (c *call) chooseHandoverTargets(asked *HandOver, r *cluster.HandoverRequest) error {
	name := asked.Target
	if h, ok := c.view.Handover(r.Project); ok && name == "" && (h.State.InProgress() || h.State.Saved()) {
		name = h.Asked.Target
	}
	for b := range c.view.Backups(cluster.BackupQuery{Project: r.Project}) {
		if name != "" {
			break
		} else if b.Status == cluster.BackupAvailable && !b.IsCopy() && !c.view.ForeignBackup(b) {
			name = b.Target
		}
	}
	target, ok := c.view.BackupTarget(name)
	if !ok && name == "" {
		return cluster.Errorf(cluster.Conflict, "A handover needs a backup target, which the other site's standby follows.")
	} else if !ok {
		return notFound("Backup target", name)
	}
	r.Target = target.ID
	theirs := slices.DeleteFunc(slices.Collect(c.view.BackupTargets()), func(t *cluster.BackupTarget) bool { return !t.ReadOnly })
	switch sb, hasStandby := c.view.Standby(string(r.Project)); {
	case asked.StandbyTarget != "":
		t, ok := c.view.BackupTarget(asked.StandbyTarget)
		if !ok {
			return notFound("Backup target", asked.StandbyTarget)
		}
		r.Reverse = t.ID
	case !asked.Reverse:
	case hasStandby:
		r.Reverse = sb.Target
	case len(theirs) == 1:
		r.Reverse = theirs[0].ID
	}
	if r.Reverse != "" { // It will overwrite disks.
		return c.requireUnrestrictedAdmin()
	}
	return nil
}

var Reclaim = lateBodyRoute("POST /projects/{project}/reclaim", forAdmins, classSlow, (*call).reclaim,
	spec{body: "hand_over", reply: "hand_over", status: http.StatusAccepted,
		summary: "Let servers that were taken over run here again", doc: "#standbys"})

// reclaim first withdraws the project's handover on its target, so that the other site can no longer use the
// code by the time that a server writes here.
func (c *call) reclaim(read lateBody[HandOver]) (HandedOver, error) {
	asked, r, err := c.readHandOver(read)
	if err != nil {
		return HandedOver{}, err
	}
	out := HandedOver{Recorded: true}
	waiting := slices.DeleteFunc(slices.Clone(c.view.SiteOf(r.Project).KeptOff), func(in *cluster.Instance) bool {
		return !c.view.AwaitsActivation(in) || len(r.Servers) > 0 && !slices.Contains(r.Servers, in.ID)
	})
	h, ok := c.view.Handover(r.Project)
	named := len(r.Servers) == 0 || ok && slices.ContainsFunc(h.Servers, func(id cluster.InstanceID) bool { return slices.Contains(r.Servers, id) })
	if ok && (len(waiting) > 0 || named && (h.State.InProgress() || h.Offered && len(h.Servers) == 0)) {
		if err := c.withdraw(h, asked.Force); err != nil {
			return HandedOver{}, err
		}
		out.Code, out.Status, c.view = h.Asked.Code, string(cluster.HandoverWithdrawn), c.Backend.Local()
	}
	for _, old := range waiting {
		if in, ok := c.view.Instance(old.ID); ok && in.Mode.TakenOver != "" && !c.view.AwaitsActivation(in) {
			return HandedOver{}, cluster.Errorf(cluster.Conflict, "The other site has just activated the server %s, so nothing was started here. "+
				"To stop it there and continue with this site's data, reclaim it again.", in.Spec.Name)
		}
	}
	op := &cluster.HandOverServers{Servers: r.Servers, Reclaim: true, By: r.By}
	for _, in := range c.view.SiteOf(r.Project).KeptOff {
		if len(r.Servers) == 0 {
			op.Servers = append(op.Servers, in.ID)
		}
	}
	out.Servers = serverIDs(op.Servers)
	if slices.ContainsFunc(op.Servers, func(id cluster.InstanceID) bool { in, ok := c.view.Instance(id); return ok && in.Mode.TakenOver != "" }) {
		if _, err := c.change(op); err != nil {
			return HandedOver{}, err
		}
	}
	return out, nil
}

func (c *call) withdraw(h *cluster.Handover, force bool) (err error) {
	_, err = c.commitStep(&cluster.AdvanceHandover{Project: h.Asked.Project, Code: h.Asked.Code, Withdraw: true})
	if err != nil && cluster.CodeOf(err) != cluster.Stale {
		return err
	}
	target, exists := c.view.BackupTarget(h.Asked.Target)
	if force || !exists {
		return nil
	}
	if h, err = c.awaitHandover(h.Asked.Project, func(h *cluster.Handover) bool { return !h.Offered }); err == nil && h.Offered {
		err = cluster.Errorf(cluster.Conflict, "The servers stay off, because the handover cannot be withdrawn on the target %s, or the other "+
			"site's target cannot be read. That site may run them already, or start them later. Try again, or make sure that it does not and "+
			"use force", target.Name).
			WithHint(" (--force).")
	}
	return err
}
