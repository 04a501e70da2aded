package cluster

import (
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/btree"
)

// MaxUnreachedNodes is how many nodes a LinkStatus can name.
const MaxUnreachedNodes = 8

// NodeLinks describes the two links of a node that has a data address.
type NodeLinks struct {
	Node        NodeID     `json:"node"`
	DataAddress string     `json:"data_address,omitempty"`
	Management  LinkStatus `json:"management,omitzero"` // the link of Node.Address
	Data        LinkStatus `json:"data,omitzero"`
	Problem     string     `json:"problem,omitempty"` // with the host's setup
}

// LinkStatus is what a node has found out about one of its links. The zero value is a healthy link.
type LinkStatus struct {
	Unreached []NodeID `json:"unreached,omitempty"` // nodes that answer only on the other link
	Down      bool     `json:"down,omitempty"`      // no node answers on this link
}

// ReportLinks replaces a node's NodeLinks, or deletes them if DataAddress is empty.
type ReportLinks struct {
	Links NodeLinks `json:"links"`
}

// Kind implements Op.
func (*ReportLinks) Kind() Kind { return 640 }

type nodeLinkTables struct {
	nodeLinks btree.Map[NodeID, *NodeLinks]
}

func (nodeLinkTables) commands() []commandDef {
	return []commandDef{
		op("ReportLinks", nodeState.reportLinks).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (nodeLinkTables) tables() []tableDef {
	return []tableDef{
		stored(218, func(t *tables) *btree.Map[NodeID, *NodeLinks] { return &t.nodeLinks }, nodeState.putLinks),
	}
}

func (s nodeState) putLinks(l *NodeLinks) { s.t.nodeLinks.Set(l.Node, l) }

// Links returns the links of all nodes that have a data address, ordered by node ID.
func (v *View) Links() iter.Seq[*NodeLinks] { return values(&tablesOf(v).nodeLinks) }

// LinksOf returns a node's links. Only Node is set if it has no data address.
func (v *View) LinksOf(id NodeID) NodeLinks { return tablesOf(v).linksOf(id) }

func (t *tables) linksOf(id NodeID) NodeLinks {
	if l, ok := t.nodeLinks.Get(id); ok {
		return *l
	}
	return NodeLinks{Node: id}
}

// LinkFaults returns a phrase for each of a node's links that has failed.
func (v *View) LinkFaults(id NodeID) []string {
	t := tablesOf(v)
	l := t.linksOf(id)
	faults := []string{t.linkFault("management", l.Management), t.linkFault("data", l.Data)}
	return slices.DeleteFunc(faults, func(fault string) bool { return fault == "" })
}

func (t *tables) linkFault(link string, status LinkStatus) string {
	var names []string
	for _, id := range status.Unreached {
		if n, ok := t.nodes.Get(id); ok {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	switch {
	case status.Down:
		return "the " + link + " link is down, so the node uses its other link"
	case len(names) > 0:
		return "the " + link + " link does not reach " + strings.Join(names, ", ") + ", so the node uses its other link for that traffic"
	}
	return ""
}

func (s nodeState) reportLinks(o *ReportLinks) ([]string, *Error) {
	l := o.Links
	if _, ok := s.t.nodes.Get(l.Node); !ok {
		return nil, missing("Node", string(l.Node))
	}
	if l.DataAddress == "" {
		s.t.nodeLinks.Delete(l.Node)
		return []string{string(l.Node)}, nil
	}
	if err := firstOf(
		checkAddress("The node's data address", l.DataAddress),
		checkLines("The problem", l.Problem, maxText),
		checkTexts("The unreached nodes", l.Management.Unreached, MaxUnreachedNodes, maxName),
		checkTexts("The unreached nodes", l.Data.Unreached, MaxUnreachedNodes, maxName),
	); err != nil {
		return nil, err
	}
	old := s.t.linksOf(l.Node)
	s.announceLink(l.Node, "management", old.Management, l.Management)
	s.announceLink(l.Node, "data", old.Data, l.Data)
	s.putLinks(&l)
	return []string{string(l.Node)}, nil
}

// announceLink makes one event when a link's first fault appears, and one when its last has ended.
func (s nodeState) announceLink(id NodeID, link string, old, now LinkStatus) {
	unplanned := func(other NodeID) bool { return !s.t.expectedAway(other) } // A host's links come up one by one.
	switch had, has := slices.ContainsFunc(old.Unreached, unplanned), slices.ContainsFunc(now.Unreached, unplanned); {
	case !unplanned(id):
	case has && !had:
		s.event().announceNode("node.link_down", id, true, s.t.linkFault(link, now))
	case had && !has:
		s.event().announceNode("node.link_up", id, false, "the "+link+" link works again")
	}
}
