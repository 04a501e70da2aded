package clusterapi

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// serverHistory selects the events of a server, and those of its disks, snapshots, backups and addresses.
type serverHistory struct {
	ids  map[string]bool
	name string            // matches if no server was found, so that a stream can wait for one
	only *cluster.Instance // the one existing server that was found
}

// historyOf finds the servers that an ID, the start of one or a name stands for. A name means the servers
// that have it now, and otherwise those that had it. It never means the copy that a restore test has made.
func (q *eventQuery) historyOf(view *cluster.View, ref string) *serverHistory {
	h := &serverHistory{ids: map[string]bool{}}
	var found []*cluster.Instance
	add := func(id cluster.InstanceID) {
		if in, ok := view.Instance(id); ok && cmp.Or(q.project, in.Project) == in.Project && (q.only == nil || q.only[id]) {
			found = append(found, in)
		}
	}
	if add(cluster.InstanceID(ref)); len(found) == 0 {
		for in := range view.InstancesFrom("") {
			if in.Spec.Name == ref && in.Project != cluster.RestoreTestProject || HasShortID(string(in.ID), ref) {
				add(in.ID)
			}
		}
	}
	for _, in := range found {
		for _, id := range append(slices.Clip(in.Predecessors), in.ID) {
			h.ids[string(id)] = true
		}
	}
	if len(found) == 1 {
		h.only = found[0]
	}
	if len(found) == 0 {
		h.name = ref
		for e := range view.EventsBefore(q.project, math.MaxUint64) {
			h.has(e)
		}
	}
	return h
}

// has reports whether an event belongs to the history. It learns the IDs of the servers with the name.
func (h *serverHistory) has(e *cluster.LogEvent) bool {
	if e.ObjectType == "server" && h.name != "" &&
		(e.ObjectName == h.name && e.Project != cluster.RestoreTestProject || e.Object == h.name || HasShortID(e.Object, h.name)) {
		h.ids[e.Object] = true
	}
	return e.ObjectType == "server" && h.ids[e.Object] || slices.ContainsFunc(e.Servers.Names(), func(id string) bool { return h.ids[id] })
}

// earlier returns the server's actions from before the events that the log has dropped, newest first.
// Like a project's log, they begin with the server's move to that project. It also reports
// whether the history may lack other events.
func (q *eventQuery) earlier(view *cluster.View) (events []cluster.EventJSON, incomplete bool) {
	in := q.history.only
	if in == nil {
		return nil, false
	}
	dropped := view.EventsDropped(in.Project, 0)
	if dropped == nil {
		return nil, false
	}
	for a := range view.Actions(in.ID) {
		e := &cluster.LogEvent{
			Time: a.Started, Action: rest.ServerActionOf(a.Kind), Failed: a.Message != "", User: a.User, Request: a.Request,
			Project: in.Project, ObjectType: "server", Object: string(in.ID), ObjectName: in.Spec.Name,
		}
		if e.Action == "server.transfer" && q.project != "" {
			events = nil
		}
		if u, ok := view.User(a.User); ok {
			e.UserName = u.Name
		} else if a.User == "" {
			e.UserName = "Kilonova"
		}
		if e.Failed && len(a.Events) > 0 {
			e.Message = a.Events[len(a.Events)-1].Details
		}
		if a.Started <= dropped.Time && q.matches(view, e) {
			events = append(events, q.render(view, e))
		}
	}
	slices.Reverse(events)
	return events, dropped.Time >= in.Times.Created
}

// serverNames returns the names that readers see in place of the IDs in an event's message.
func serverNames(view *cluster.View, project cluster.ProjectID, ids []string) string {
	var names []string
	for _, id := range ids {
		if in, ok := view.Instance(cluster.InstanceID(id)); ok && in.Project == project {
			names = append(names, in.Spec.Name)
		}
	}
	return strings.Join(names, "\n")
}
