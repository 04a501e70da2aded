package clusterapi

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
	"github.com/kilonova/kilonova/httpapi/osapi"
)

// maxAffected limits each list of servers in an incident.
const maxAffected = 200

// Prober notices that a node does not answer, some seconds before gossip does.
type Prober interface {
	// Silent returns the nodes that gossip reports as up but that do not answer this node, each with
	// the time of the first failure. The caller does not change the result.
	Silent(ctx context.Context) map[cluster.NodeID]time.Time
}

// probedMembers returns the members, of which those that an incident suspects are down already.
func (s *server) probedMembers(ctx context.Context) map[cluster.NodeID]Member {
	members := maps.Clone(s.Members.Members())
	if s.Prober != nil {
		for id := range s.Prober.Silent(ctx) {
			m := members[id]
			m.Up = false
			members[id] = m
		}
	}
	return members
}

// Incident is a host that does not answer, and what has become of the servers that the caller sees.
type Incident struct {
	Host  string    `json:"host,omitempty"` // for administrators
	State string    `json:"state"`          // suspected, down, dead
	Since time.Time `json:"since"`

	ConfirmedOff bool `json:"confirmed_off,omitempty"`

	Restarted      []IncidentServer `json:"restarted"` // on other hosts
	Down           []IncidentServer `json:"down"`
	RestartedCount int              `json:"restarted_count"`
	DownCount      int              `json:"down_count"`
	PendingCount   int              `json:"pending_count"` // of those that are down: the cluster restarts them
}

// IncidentServer is a server that was on the host of an incident.
type IncidentServer struct {
	Ref
	Project Ref    `json:"project"`
	Status  string `json:"status"`         // Nova's, as last reported
	Host    string `json:"host,omitempty"` // where it is now; for administrators

	// The rest describes a server that is down.
	Outlook    string          `json:"outlook,omitempty"`     // restarting, will_restart, no_capacity, waiting, failed
	Evacuation string          `json:"evacuation,omitempty"`  // keeps_data, loses_data, impossible
	Backup     *IncidentBackup `json:"backup,omitempty"`      // the newest that can be restored
	KeptCopies int             `json:"kept_copies,omitempty"` // see Protection
	Loss       *DataLoss       `json:"loss,omitempty"`        // if its host does not return
}

// IncidentBackup is a backup of a server that is down.
type IncidentBackup struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"` // of its data
}

var ListIncidents = route("GET /incidents", forGrantees, classSlow, (*call).listIncidents,
	spec{reply: "incidents", summary: "List the hosts that do not answer, with their servers", doc: "tasks.md#incidents"})

func (c *call) listIncidents() ([]Incident, error) {
	var silent map[cluster.NodeID]time.Time
	if c.Prober != nil {
		silent = c.Prober.Silent(c.r.Context())
	}
	members, judge, incidents := c.Members.Members(), c.judge(c.view), []Incident{}
	for n := range c.view.Nodes() {
		member := members[n.ID]
		since, suspected := silent[n.ID]
		i := Incident{Host: c.hostName(n.ID), State: "suspected", Since: since, Restarted: []IncidentServer{}, Down: []IncidentServer{}}
		switch {
		case n.ExpectedAway():
			continue
		case n.Lost != nil:
			i.State, i.Since = "dead", downSince(c.view, n, n.Lost.At.Std())
			i.ConfirmedOff = n.Lost.Confirmed
		case !member.Up:
			i.State, i.Since = "down", downSince(c.view, n, time.Now().Add(-member.SilentFor))
		case !suspected:
			continue
		}
		i.addServers(c, judge, n)
		// A host that was emptied or disabled and then switched off is no incident.
		if i.DownCount+i.RestartedCount > 0 || c.admin && !n.Service.Draining && !n.Service.Disabled {
			incidents = append(incidents, i)
		}
	}
	slices.SortFunc(incidents, func(a, b Incident) int { return b.Since.Compare(a.Since) })
	return incidents, nil
}

// downSince returns when the leader recorded that a node stopped answering, if that was before latest.
// Unlike gossip's time, that is the same on all nodes and survives their restarts.
func downSince(view *cluster.View, n *cluster.Node, latest time.Time) time.Time {
	for e := range view.EventsBefore("", math.MaxUint64) {
		switch {
		case e.Object != string(n.ID):
		case e.Action == "node.up", e.Action == "node.returned":
			return latest
		case e.Action == "node.down" && e.Time.Std().Before(latest):
			latest = e.Time.Std()
		}
	}
	return latest
}

// addServers adds the servers that are still on the node, and those that have left it since.
func (i *Incident) addServers(c *call, j *health.Judge, n *cluster.Node) {
	affected := map[cluster.InstanceID]string{} // how the last evacuation of each ended
	// After a short lease, servers fail over before the node is recorded as down.
	since := i.Since.Add(-c.view.Settings().Lease.Dead)
	for m := range c.view.MigrationsNewestFirst() {
		if m.Created.Std().Before(since) {
			break
		}
		if m.Kind == cluster.OpEvacuate && m.From == n.ID {
			affected[m.Instance] = cmp.Or(affected[m.Instance], m.Status)
		}
	}
	for in := range c.view.InstancesOn(n.ID) {
		affected[in.ID] = ""
	}
	for in := range c.view.Instances() { // A restore in place leaves no migration, but a copy.
		left := func(c cluster.KeptCopy) bool { return c.Node == n.ID && c.Pinned && !c.Time.Std().Before(since) }
		if _, listed := affected[in.ID]; !listed && slices.ContainsFunc(in.Copies.Kept, left) {
			affected[in.ID] = ""
		}
	}
	var instances []*cluster.Instance
	for id := range affected {
		if in, ok := c.view.Instance(id); ok && c.seesServer(in) && health.IsLive(in) && health.IsOwn(c.view, in) {
			instances = append(instances, in)
		}
	}
	slices.SortFunc(instances, func(a, b *cluster.Instance) int {
		return cmp.Or(compareNatural(a.Spec.Name, b.Spec.Name), cmp.Compare(a.ID, b.ID))
	})
	for _, in := range instances {
		s := IncidentServer{
			Ref: Ref{ID: string(in.ID), Name: in.Spec.Name}, Project: c.projectRef(in.Project), Status: osapi.ServerStatus(in),
			Host: c.hostName(in.Node), Outlook: outlookOf(j, in, n, affected[in.ID] == cluster.MigrationCompleted),
		}
		if s.Outlook == "" {
			if i.RestartedCount++; len(i.Restarted) < maxAffected {
				i.Restarted = append(i.Restarted, s)
			}
			continue
		}
		if s.Outlook == "restarting" || s.Outlook == "will_restart" {
			i.PendingCount++
		}
		if i.DownCount++; len(i.Down) < maxAffected {
			loss := j.Server(in).HostLoss
			s.Evacuation = evacuationOf(c.view, in, n, loss)
			if c.sees(in.Project) {
				s.Backup = newestBackup(c.view, in)
			}
			s.KeptCopies, s.Loss = len(in.Copies.Kept), new(renderLoss(loss))
			i.Down = append(i.Down, s)
		}
	}
}

// outlookOf says what happens to a server of a failed node if nobody acts, or "" if it has left that node.
func outlookOf(j *health.Judge, in *cluster.Instance, n *cluster.Node, evacuated bool) string {
	evacuating := in.Op != nil && in.Op.Kind == cluster.OpEvacuate
	switch {
	case evacuated:
		return ""
	case in.Node != n.ID && !evacuating && in.Status.VM == cluster.VMError:
		return "failed"
	case in.Node != n.ID && in.Status.VM == cluster.VMBuilding, in.RecoversFrom() != 0:
		return "restarting"
	case in.Node != n.ID && !evacuating:
		return ""
	case evacuating && (!in.Op.Move.Auto || in.Op.Move.To != "" || in.Node != n.ID):
		return "restarting"
	case !evacuating && (!in.Protected() || j.View.FailoverHeld(n.ID) || j.View.Stays(in) != ""):
		return "waiting"
	}
	if to, forecast := j.Fates(n.ID)[in.ID]; forecast && to == "" {
		return "no_capacity"
	}
	return "will_restart"
}

// evacuationOf says what an evacuation would do to a server's data.
func evacuationOf(view *cluster.View, in *cluster.Instance, n *cluster.Node, loss health.Loss) string {
	possible := []cluster.VMState{cluster.VMActive, cluster.VMStopped, cluster.VMError}
	switch {
	case in.Node != n.ID || !slices.Contains(possible, in.Status.VM) || view.LeftBehind(in) != nil || view.CheckEvacuation(in) != nil:
		return "impossible"
	case loss.Outcome == health.FailsOver || loss.Outcome == health.Intact:
		return "keeps_data"
	}
	return "loses_data"
}

// newestBackup returns the newest backup from which a server can be restored, or nil.
func newestBackup(view *cluster.View, in *cluster.Instance) *IncidentBackup {
	if all := view.BackupsOfServer(in); len(all) > 0 {
		return &IncidentBackup{ID: string(all[0].ID), Time: all[0].DataTime().Std()}
	}
	return nil
}
