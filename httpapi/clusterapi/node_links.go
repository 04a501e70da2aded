package clusterapi

import "github.com/kilonova/kilonova/cluster"

// Links are the links between a node and the others. All but LinkProblems need a data address.
type Links struct {
	DataAddress    string   `json:"data_address,omitempty"`
	ManagementLink string   `json:"management_link,omitempty"` // up, degraded, down or unknown
	DataLink       string   `json:"data_link,omitempty"`
	LinkProblems   []string `json:"link_problems,omitempty"`
}

func linksOf(view *cluster.View, id cluster.NodeID, up bool) Links {
	l, hasPeer := view.LinksOf(id), false
	for other := range view.Links() {
		if hasPeer = other.Node != id; hasPeer {
			break
		}
	}
	if l.DataAddress == "" {
		if hasPeer {
			return Links{LinkProblems: []string{"no --data-address, unlike other nodes: traffic with this node cannot fall back to a second link"}}
		}
		return Links{}
	}
	shown := Links{DataAddress: l.DataAddress, ManagementLink: "unknown", DataLink: "unknown"}
	if up && hasPeer {
		shown.ManagementLink, shown.DataLink, shown.LinkProblems = linkState(l.Management), linkState(l.Data), view.LinkFaults(id)
	}
	if l.Problem != "" {
		shown.LinkProblems = append(shown.LinkProblems, l.Problem)
	}
	return shown
}

func linkState(s cluster.LinkStatus) string {
	switch {
	case s.Down:
		return "down"
	case len(s.Unreached) > 0:
		return "degraded"
	}
	return "up"
}
