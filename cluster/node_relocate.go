package cluster

import (
	"slices"
	"strings"
)

// RelocateNode is a node's report that its address has changed. It is idempotent. It is refused
// with Conflict if the address belongs to another node, and with Stale if the recorded address is
// not in From, which means that the report comes from a copy of the node's data directory.
type RelocateNode struct {
	ID   NodeID   `json:"id"`
	From []string `json:"from"` // IP addresses; several when it moved again before this was known
	To   string   `json:"to"`
}

// Kind implements Op.
func (*RelocateNode) Kind() Kind { return 193 }

func (s nodeState) relocateNode(o *RelocateNode) ([]string, *Error) {
	old, ok := s.t.nodes.Get(o.ID)
	switch {
	case !ok:
		return nil, missing("Node", string(o.ID))
	case s.expelled(o.ID):
		return nil, Errorf(Conflict, "The node %s was removed from the cluster and may not come back", old.Name)
	case old.Address == o.To:
		return []string{string(o.ID)}, nil
	case !slices.Contains(o.From, old.Address):
		return nil, Errorf(Stale,
			"The address of node %s is %s, not %s", old.Name, old.Address, strings.Join(o.From, " or "))
	}
	n := old.Clone()
	n.Address = o.To
	n.followEncryption(old)
	n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
	if err := firstOf(checkNode(n), s.checkNodeUnique(n)); err != nil {
		return nil, err
	}
	s.putNode(n)
	s.instance().heardOf(n.ID)
	return []string{string(n.ID)}, nil
}
