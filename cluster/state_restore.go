package cluster

// RestoreCluster turns the state from another cluster's backup into a new cluster. It is the first
// command that the new cluster applies to that state. The former cluster's nodes are removed, and
// data that only they had is lost. No instance is placed until ConfirmRestore.
//
// The new cluster has its own ID, CA and keys. If the former one still exists, the two cannot
// communicate, do not accept each other's tokens, and treat each other's domains as foreign.
type RestoreCluster struct {
	From      string    `json:"from"` // ID of the former cluster
	Authority Authority `json:"authority"`
	Node      Node      `json:"node"`    // the first one
	Project   Project   `json:"project"` // made when there is none of that name
	Admin     User      `json:"admin"`   // gets its password, and every right; made when there is none of that name
}

// ConfirmRestore is an operator's confirmation that the former cluster no longer runs any instance,
// after which instances are placed again. It is refused with Conflict if the cluster was not
// restored or the restore is already confirmed.
type ConfirmRestore struct {
	By By `json:"by,omitzero"`
}

// Restoration records that the cluster was restored from another cluster's backup.
type Restoration struct {
	From      string `json:"from"`  // ID of the former cluster
	Index     uint64 `json:"index"` // up to which it has the former cluster's history
	At        Time   `json:"at"`
	Confirmed Time   `json:"confirmed,omitempty"` // 0: nothing is placed yet
	By        UserID `json:"by,omitempty"`        // who confirmed it
}

// Held reports whether placement is suspended until an operator confirms that the former cluster is
// gone.
func (r *Restoration) Held() bool { return r != nil && r.Confirmed == 0 }

// Restored returns the record of the cluster's restore, or nil if it was not restored.
func (v *View) Restored() *Restoration { return tablesOf(v).meta.Restored }

// Kind implements Op.
func (*RestoreCluster) Kind() Kind { return 180 }
func (*ConfirmRestore) Kind() Kind { return 181 }
