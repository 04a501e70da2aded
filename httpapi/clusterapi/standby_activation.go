package clusterapi

import (
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/internal/restore"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// NewStandbyActivation is the body of a request to activate a standby, below the key "activation".
type NewStandbyActivation struct {
	Confirm bool `json:"confirm,omitempty"` // that the servers do not run at the first site
	DryRun  bool `json:"dry_run,omitempty"` // only sets the obstacles and notes of the response

	Servers []string `json:"servers,omitempty"` // names or IDs; empty: the whole project

	Now       bool       `json:"now,omitempty"`        // takes the copies as they are, without newer backups
	Before    *time.Time `json:"before,omitempty"`     // first steps back to the last backups before this time
	NotBefore *time.Time `json:"not_before,omitempty"` // leaves out what has no backup from this time on

	Networks        map[string]string `json:"networks,omitempty"` // these take precedence over the standby's
	ExternalNetwork string            `json:"external_network,omitempty"`
}

// StandbyActivation is the progress of an activation.
type StandbyActivation struct {
	BeganAt time.Time  `json:"began_at"`
	EndedAt *time.Time `json:"ended_at"`
	Before  *time.Time `json:"before"`
	Servers []string   `json:"servers"` // that were asked for; empty: all
	Started []string   `json:"started"` // the IDs of the servers that it has activated
	Notes   []string   `json:"notes"`   // what differs from the first site

	// Problems say what it has left out, once it has ended. They are null until all nodes have 0.6.0.
	Problems []StandbyProblem `json:"problems"`
}

// HandOver is the body of a request to hand servers over to another cluster or to reclaim them, below the key
// "hand_over".
type HandOver struct {
	Servers []string `json:"servers,omitempty"` // names or IDs; empty: all of the project
}

// HandedOver is the response to a HandOver, which can be repeated until the servers are off.
type HandedOver struct {
	Servers []string `json:"servers"` // IDs
	Running int      `json:"running"` // how many of the servers are not off yet

	Recorded bool `json:"recorded,omitempty"` // the cluster remembers the handover, and takes NewStandby.HandedOver
}

func describeActivation(view *cluster.View, a *cluster.StandbyActivation) *StandbyActivation {
	if a == nil {
		return nil
	}
	out := &StandbyActivation{
		BeganAt: a.Began.Std(), EndedAt: optionalTime(a.Ended), Before: optionalTime(a.Before),
		Servers: serverIDs(a.Servers), Started: serverIDs(a.Released), Notes: append([]string{}, a.Notes...),
	}
	if view.AllKnow(cluster.TimelineCommands) {
		out.Problems = describeProblems(a.Problems)
	}
	return out
}

func serverIDs(ids []cluster.InstanceID) []string {
	out := []string{}
	for _, id := range ids {
		out = append(out, string(id))
	}
	return out
}

func (c *backupCall) activateStandby() (any, error) {
	sb, err := c.pathStandby()
	if err != nil {
		return nil, err
	}
	body, err := rest.DecodeStrict[struct {
		Activation NewStandbyActivation `json:"activation"`
	}](c.r)
	if err != nil {
		return nil, err
	}
	asked, a := &body.Activation, cluster.StandbyActivation{By: c.operator(), Now: body.Activation.Now}
	if a.Mapping, err = c.findMapping(asked.Networks, asked.ExternalNetwork); err != nil {
		return nil, err
	}
	if a.Servers, err = c.findServersIn(sb.Project, asked.Servers); err != nil {
		return nil, err
	}
	if asked.Before != nil {
		if a.Before = cluster.At(*asked.Before); a.Before <= 0 || len(c.view.StandbyBackups(sb, a.Before)) == 0 {
			return nil, cluster.Errorf(cluster.Conflict, "The target has no backup of the project from before that time.")
		}
	}
	if asked.NotBefore != nil {
		a.NotBefore = cluster.At(*asked.NotBefore)
	}
	switch {
	case asked.DryRun:
		out := describeStandby(c.view, sb)
		out.setTrial(restore.CheckActivation(c.view, sb, a))
		if a.Before != 0 {
			out.setStepBack(c.view.StandbyBackups(sb, a.Before), a.Servers)
		}
		return map[string]Standby{"standby": out}, nil
	case !asked.Confirm:
		return nil, cluster.Errorf(cluster.Conflict, "Servers that still run at the first site would run twice. Make sure that they do not, and confirm that.")
	}
	return c.changeStandby(&cluster.ActivateStandby{ID: sb.ID, Activation: a})
}

// setStepBack notes the latest of the backups of each server, or only of some.
func (s *Standby) setStepBack(backups []*cluster.Backup, only []cluster.InstanceID) {
	latest := cluster.LatestOf(backups)
	for i, m := range s.Members {
		b := latest.Server(m.ID)
		if b != nil && (len(only) == 0 || slices.Contains(only, cluster.InstanceID(m.ID))) && m.Kind == string(cluster.BackupOfServer) {
			s.Members[i].StepsBackTo = optionalTime(b.DataTime())
		}
	}
}

func (c *backupCall) findServersIn(project cluster.ProjectID, names []string) (ids []cluster.InstanceID, err error) {
	for _, name := range names {
		in, err := c.findServer(name, project)
		if err == nil && in.Project != project {
			err = notFound("Server", name)
		}
		if err != nil {
			return nil, err
		}
		if !slices.Contains(ids, in.ID) {
			ids = append(ids, in.ID)
		}
	}
	return ids, nil
}

func (c *backupCall) handOver(reclaim bool) (any, error) {
	if err := c.requireAdmin(); err != nil {
		return nil, err
	}
	project, err := c.findProject(rest.Param(c.r, "project"))
	if err != nil {
		return nil, err
	}
	body, err := rest.DecodeStrict[struct {
		HandOver HandOver `json:"hand_over"`
	}](c.r)
	if err != nil {
		return nil, err
	}
	op := &cluster.HandOverServers{Reclaim: reclaim, By: c.operator()}
	if op.Servers, err = c.findServersIn(project, body.HandOver.Servers); err != nil {
		return nil, err
	}
	if len(op.Servers) == 0 {
		op.Servers = c.ownServers(project, reclaim)
	}
	if slices.ContainsFunc(op.Servers, func(id cluster.InstanceID) bool {
		in, _ := c.view.Instance(id)
		return (in.Mode.TakenOver == "") != reclaim
	}) {
		if _, err := c.change(op); err != nil {
			return nil, err
		}
	}
	out := HandedOver{Servers: serverIDs(op.Servers), Recorded: c.view.AllKnow(cluster.TimelineCommands)}
	for _, id := range op.Servers {
		if in, ok := c.view.Instance(id); ok && !in.DisksAtRest() && in.Status.VM != cluster.VMOffloaded {
			out.Running++
		}
	}
	return map[string]HandedOver{"hand_over": out}, nil
}

// ownServers returns a project's servers without those of a standby, or only those that were taken over.
func (c *backupCall) ownServers(project cluster.ProjectID, takenOver bool) (servers []cluster.InstanceID) {
	for in := range c.view.InstancesOf(project, nil) {
		if !in.IsStandby() && in.Wanted != cluster.WantDeleted && in.Mode.Reclaim == 0 && (!takenOver || in.Mode.TakenOver != "") {
			servers = append(servers, in.ID)
		}
	}
	return servers
}
