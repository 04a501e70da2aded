package clusterapi

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
)

// defaultTreeServers is how many servers a tree lists unasked, and how many in one group.
const defaultTreeServers = 200

// ServerTree is the servers, grouped by host or by project.
type ServerTree struct {
	Groups []TreeGroup `json:"groups"` // by name
	Total  int         `json:"total"`  // of all groups
}

// TreeGroup is a host or a project. The servers without a host are in a group with an empty name.
type TreeGroup struct {
	Ref
	Down    bool         `json:"down,omitempty"` // of a host
	Total   int          `json:"total"`
	Failed  int          `json:"failed"` // how many of them are in error
	Open    bool         `json:"open"`   // whether Servers was filled
	Servers []TreeServer `json:"servers"`
}

// TreeServer is a server in a tree.
type TreeServer struct {
	Ref
	Status    string `json:"status"`
	HostDown  bool   `json:"host_down,omitempty"`
	Trial     string `json:"trial,omitempty"`     // "drill" or "test" if it belongs to one
	Elsewhere string `json:"elsewhere,omitempty"` // "standby" or "taken_over" if another cluster runs it
}

// noHost is the ID of the group of the servers that are on no host.
const noHost = "none"

var ShowServerTree = route("GET /server-tree?by&open&q&all_projects&limit", forGrantees, classRead, (*call).serverTree,
	spec{summary: "Group servers by host or project", doc: "search.md#tree"})

// serverTree takes the filters of the list of servers. It sorts only the groups that it lists, so
// the cost of a large cluster is one pass over its servers.
func (c *call) serverTree() (ServerTree, error) {
	limit, err := c.number("limit", defaultTreeServers, math.MaxInt32)
	if err != nil {
		return ServerTree{}, err
	}
	l := &instanceList{call: c, judge: c.judge(c.view)}
	groups, groupOf, err := l.treeGroups()
	if err != nil {
		return ServerTree{}, err
	}
	matches, err := l.matches()
	if err != nil {
		return ServerTree{}, err
	}
	members := map[string][]*cluster.Instance{}
	for _, in := range matches {
		ref := groupOf(in)
		if members[ref.ID] = append(members[ref.ID], in); groups[ref.ID] == nil {
			groups[ref.ID] = &TreeGroup{Ref: ref}
		}
	}
	tree := ServerTree{Groups: []TreeGroup{}, Total: len(matches)}
	open := strings.Split(c.r.URL.Query().Get("open"), ",")
	for id, g := range groups {
		g.Open = len(matches) <= limit || len(members) == 1 || slices.Contains(open, id)
		l.fillGroup(g, members[id], limit)
		tree.Groups = append(tree.Groups, *g)
	}
	slices.SortFunc(tree.Groups, func(a, b TreeGroup) int {
		return cmp.Or(compareNatural(strings.ToLower(a.Name), strings.ToLower(b.Name)), cmp.Compare(a.ID, b.ID))
	})
	return tree, nil
}

// treeGroups returns the groups that are shown even if they are empty, and the group of a server.
func (l *instanceList) treeGroups() (map[string]*TreeGroup, func(*cluster.Instance) Ref, error) {
	groups := map[string]*TreeGroup{}
	switch by := cmp.Or(l.r.URL.Query().Get("by"), "project"); {
	case by == "project":
		return groups, func(in *cluster.Instance) Ref {
			return Ref{ID: string(in.Project), Name: l.projectRef(in.Project).Name}
		}, nil
	case by != "host":
		return nil, nil, cluster.Errorf(cluster.Invalid, "The parameter by must be host or project.")
	case !l.admin:
		return nil, nil, cluster.Errorf(cluster.Forbidden, "Only administrators may group servers by host.")
	}
	hosts, members := map[cluster.NodeID]Ref{}, l.Members.Members()
	searching := l.r.URL.Query().Get("q") != ""
	for n := range l.view.Hypervisors() {
		hosts[n.ID] = Ref{ID: string(n.ID), Name: n.Name}
		if down := n.Lost != nil || !members[n.ID].Up; down || !searching {
			groups[string(n.ID)] = &TreeGroup{Ref: hosts[n.ID], Down: down}
		}
	}
	return groups, func(in *cluster.Instance) Ref { return cmp.Or(hosts[in.Node], Ref{ID: noHost}) }, nil
}

func (l *instanceList) fillGroup(g *TreeGroup, members []*cluster.Instance, limit int) {
	g.Total, g.Servers = len(members), []TreeServer{}
	for _, in := range members {
		if in.Status.VM == cluster.VMError {
			g.Failed++
		}
	}
	if !g.Open {
		return
	}
	slices.SortFunc(members, func(a, b *cluster.Instance) int {
		return cmp.Or(compareNatural(strings.ToLower(a.Spec.Name), strings.ToLower(b.Spec.Name)), cmp.Compare(a.ID, b.ID))
	})
	for _, in := range members[:min(limit, len(members))] {
		g.Servers = append(g.Servers, TreeServer{Ref{ID: string(in.ID), Name: in.Spec.Name}, osapi.ServerStatus(in), l.hostDown(in), trialOf(l.view, in.Project), elsewhere(in)})
	}
}
