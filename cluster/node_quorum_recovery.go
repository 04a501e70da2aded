package cluster

// RecoverCluster recovers a cluster that has permanently lost its quorum. It is appended to the log
// of one surviving node, which becomes the only voter. The voters in Lost can never rejoin under
// their IDs, so they cannot continue as a second cluster. As with any dead node, their instances
// stay theirs until their leases expire. Repeating it with the same ID changes nothing.
type RecoverCluster struct {
	ID     string   `json:"id"` // of the recovery
	Leader NodeID   `json:"leader"`
	Lost   []NodeID `json:"lost"`

	// Silent lists the other nodes that did not respond. They are not voters and may return. Their
	// latest reports may have been lost with the former log.
	Silent []NodeID `json:"silent,omitempty"`
}

// LogEnd is the position of the end of a node's Raft log. Of two logs, the one whose last entry has
// the higher term holds every committed entry of the other. With equal terms, the longer one does.
type LogEnd struct {
	LastTerm uint64 `json:"last_term"` // of the last entry
	Last     uint64 `json:"last"`      // its index
	Term     uint64 `json:"term"`      // the newest that the node knows of
}

// Beyond reports whether e is more up to date than o.
func (e LogEnd) Beyond(o LogEnd) bool {
	return e.LastTerm > o.LastTerm || e.LastTerm == o.LastTerm && e.Last > o.Last
}

// Recovery records a recovery from quorum loss.
type Recovery struct {
	ID   string   `json:"id"`
	At   Time     `json:"at"`
	Node NodeID   `json:"node"` // whose log it is
	Lost []NodeID `json:"lost"`
}

// Recovered returns the latest recovery from quorum loss, or nil.
func (v *View) Recovered() *Recovery { return tablesOf(v).meta.Recovered }

// Kind implements Op.
func (*RecoverCluster) Kind() Kind { return 182 }
