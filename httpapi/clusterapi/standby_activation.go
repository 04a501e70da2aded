package clusterapi

import (
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// NewStandbyActivation is the body of a request to activate a standby, below the key "activation".
type NewStandbyActivation struct {
	Confirm bool `json:"confirm,omitempty"` // that the servers do not run at the first site
	DryRun  bool `json:"dry_run,omitempty"` // only sets the obstacles and notes of the response

	Servers []string `json:"servers,omitempty"` // names or IDs; empty: the whole project

	Now       bool       `json:"now,omitempty"`        // takes the copies as they are, without newer backups
	Before    *time.Time `json:"before,omitempty"`     // first steps back to the last backups before this time
	NotBefore *time.Time `json:"not_before,omitempty"` // leaves out what has no backup from this time on

	// Handover is the code of the other site's handover. The activation waits for its last backups, and leaves out
	// what does not get exactly those.
	Handover string `json:"handover,omitempty"`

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

	// Problems say what it has left out, once it has ended.
	Problems []StandbyProblem `json:"problems"`
}

func describeActivation(a *cluster.StandbyActivation) *StandbyActivation {
	if a == nil {
		return nil
	}
	out := &StandbyActivation{
		BeganAt: a.Began.Std(), EndedAt: optionalTime(a.Ended), Before: optionalTime(a.Before),
		Servers: serverIDs(a.Servers), Started: serverIDs(a.Released), Notes: append([]string{}, a.Notes...),
	}
	out.Problems = describeProblems(a.Problems)
	return out
}

func serverIDs(ids []cluster.InstanceID) []string {
	out := []string{}
	for _, id := range ids {
		out = append(out, string(id))
	}
	return out
}

var ActivateStandby = lateBodyRoute("POST /standbys/{standby}/activate", forAdmins, classWrite, (*call).activateStandby,
	spec{body: "activation", reply: "standby", status: http.StatusAccepted,
		summary: "Activate a standby", doc: "#standbys"})

func (c *call) activateStandby(read lateBody[NewStandbyActivation]) (Standby, error) {
	sb, err := c.pathStandby()
	if err != nil {
		return Standby{}, err
	}
	asked, err := read()
	if err != nil {
		return Standby{}, err
	}
	a := cluster.StandbyActivation{By: c.operator(), Now: asked.Now, Handover: asked.Handover}
	if a.Mapping, err = c.findMapping(asked.Networks, asked.ExternalNetwork); err != nil {
		return Standby{}, err
	}
	if a.Servers, err = c.findServersIn(sb.Project, asked.Servers); err != nil {
		return Standby{}, err
	}
	if asked.Before != nil {
		if a.Before = cluster.At(*asked.Before); a.Before <= 0 || len(c.view.StandbyBackups(sb, a.Before)) == 0 {
			return Standby{}, cluster.Errorf(cluster.Conflict, "The target has no backup of the project from before that time.")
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
		return out, nil
	case a.Handover != "" && a.Handover == sb.Handover.Code && sb.Handover.State == cluster.HandoverWithdrawn:
		return Standby{}, cluster.Errorf(cluster.Conflict, "The other site has withdrawn that handover. Hand the project over again.")
	case !asked.Confirm:
		return Standby{}, cluster.Errorf(cluster.Conflict, "Servers that still run at the first site would run twice. Make sure that they do not, and confirm that.")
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

func (c *call) findServersIn(project cluster.ProjectID, names []string) (ids []cluster.InstanceID, err error) {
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
