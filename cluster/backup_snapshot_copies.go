package cluster

import (
	"cmp"
	"slices"
)

// This file keeps a copy of each snapshot beside each replica of its server. All complete copies
// have the same bytes, so any of them can become ServerSnapshotFiles.At in one entry.

// SnapshotCopy is a further copy of the files of a ServerSnapshot.
type SnapshotCopy struct {
	At       VolumePlace `json:"at"` // Place is 0 while the node has no space for it
	Complete bool        `json:"complete,omitempty"`
	Fault    string      `json:"fault,omitempty"` // why it has failed so far
}

// Complete returns the locations that have all files of the snapshot, beginning with Files.At.
func (n *ServerSnapshot) Complete() []VolumePlace {
	if n.Status != ServerSnapshotAvailable || !n.hasFiles() {
		return nil
	}
	all := []VolumePlace{n.Files.At}
	for _, c := range n.Files.Copies {
		if c.Complete {
			all = append(all, c.At)
		}
	}
	return all
}

// PlaceOn returns the number of the location at which a node has all files of the snapshot, or 0.
func (n *ServerSnapshot) PlaceOn(node NodeID) uint64 {
	for _, at := range n.Complete() {
		if at.Node == node {
			return at.Place
		}
	}
	return 0
}

// Incoming returns the location to which a node has to copy the snapshot, if there is one.
func (n *ServerSnapshot) Incoming(node NodeID) (VolumePlace, bool) {
	if c := n.Files.copyOn(node); c != nil {
		return c.At, !c.Complete && c.At.Place != 0
	}
	return n.Files.Next, node != "" && n.Files.Next.Node == node
}

// ServerSnapshotSurvives reports whether a snapshot would stay usable if one more host were lost.
func (v *View) ServerSnapshotSurvives(n *ServerSnapshot) bool {
	up := slices.DeleteFunc(n.Complete(), func(at VolumePlace) bool { return tablesOf(v).snapshotOutOfReach(n, at.Node) })
	return len(up) > 1 || n.Status == ServerSnapshotAvailable && !n.hasFiles()
}

// snapshotOutOfReach reports whether a node is dead, or cannot use a pool with a file of a snapshot.
func (t *tables) snapshotOutOfReach(n *ServerSnapshot, node NodeID) bool {
	return t.isDead(node) || slices.ContainsFunc(n.Disks, func(d ServerSnapshotDisk) bool { return t.poolFailed(node, d.Backend()) })
}

// loseSnapshotCopy gives up the copy at a location, so that it is made again. The last copy stays, with a
// fault. It returns false unless the snapshot had a complete copy there.
func (s backupState) loseSnapshotCopy(id string, at VolumePlace, note string) bool {
	old, ok := s.t.serverSnapshots.Get(id)
	if !ok || !slices.Contains(old.Complete(), at) || s.t.isRestored(BackupID(id)) {
		return false
	}
	n, why := old.clone(), eventText("The copy on "+s.t.hostInText(at.Node)+" is lost: "+note+".", maxBackupFault)
	if at == n.Files.At && !n.Files.promote(func(NodeID) bool { return true }) {
		if n.Fault == why {
			return true
		}
		n.Fault = why
	}
	n.Files.dropCopies(func(c SnapshotCopy) bool { return c.At == at })
	s.announceServerSnapshot(n, "server_snapshot.replicated", true, why)
	s.saveServerSnapshot(n)
	s.touchServerSnapshots(n.Server)
	return true
}

func (f *ServerSnapshotFiles) copyOn(node NodeID) *SnapshotCopy {
	if i := slices.IndexFunc(f.Copies, func(c SnapshotCopy) bool { return c.At.Node == node }); i >= 0 {
		return &f.Copies[i]
	}
	return nil
}

// dropCopies has the nodes remove some of the copies.
func (f *ServerSnapshotFiles) dropCopies(which func(SnapshotCopy) bool) {
	var kept []SnapshotCopy
	for _, c := range f.Copies {
		if !which(c) {
			kept = append(kept, c)
		} else if c.At.Place != 0 {
			f.Obsolete = append(f.Obsolete, ObsoleteSnapshotCopy{At: c.At})
		}
	}
	f.Copies = kept
}

// promote exchanges At with the first complete copy on a node that is suitable.
func (f *ServerSnapshotFiles) promote(suitable func(NodeID) bool) bool {
	for i, c := range f.Copies {
		if c.Complete && suitable(c.At.Node) {
			f.At, f.Copies[i].At = c.At, f.At
			return true
		}
	}
	return false
}

func (n *ServerSnapshot) copyAwaitsSpace() bool {
	return slices.ContainsFunc(n.Files.Copies, func(c SnapshotCopy) bool { return c.At.Place == 0 })
}

// settleSnapshotCopies adjusts the copies of a snapshot to its server, and returns the stored record.
func (s backupState) settleSnapshotCopies(old *ServerSnapshot, in *Instance) *ServerSnapshot {
	if in.Replica == nil && old.Files.Copies == nil || old.Complete() == nil || in.Wanted == WantDeleted ||
		!s.t.allKnow(commandSet16) {
		return old
	}
	n := old.clone()
	f := &n.Files
	switch {
	case s.t.isRestored(BackupID(n.ID)): // Its end settles the snapshot again.
	case !s.t.snapshotOutOfReach(n, in.Node) && f.promote(func(node NodeID) bool { return node == in.Node }):
		f.cancelMove()
	case s.t.snapshotOutOfReach(n, f.At.Node):
		f.promote(func(node NodeID) bool { return !s.t.snapshotOutOfReach(n, node) })
	}
	wanted, r := s.t.asksReplica(in), in.CurrentReplica()
	if wanted && r != nil && in.Op == nil && f.At.Node == in.Node && f.Next.Node == "" {
		s.addSnapshotCopy(n, r.Node)
		if c := in.CurrentThird(); c != nil {
			s.addSnapshotCopy(n, c.Node)
		}
	}
	// A complete copy stays until the copies that replace it are complete.
	replaced := f.At.Node == in.Node && in.Op == nil && !s.t.snapshotOutOfReach(n, in.Node) && (!wanted || r != nil && n.PlaceOn(r.Node) != 0)
	f.dropCopies(func(c SnapshotCopy) bool {
		beside := wanted && in.ReplicaOn(c.At.Node) != nil && c.At.Node != in.Node
		return !beside && (replaced || !c.Complete)
	})
	if slices.Equal(f.Copies, old.Files.Copies) {
		return old
	}
	s.saveServerSnapshot(n)
	return n
}

// addSnapshotCopy reserves a copy on a node unless there is one, or records why it has to wait.
func (s backupState) addSnapshotCopy(n *ServerSnapshot, node NodeID) {
	f := &n.Files
	if f.copyOn(node) == nil {
		f.Copies = append(f.Copies, SnapshotCopy{At: VolumePlace{Node: node}})
	}
	c := f.copyOn(node)
	if c.At.Place != 0 {
		return
	}
	if why := s.t.snapshotMoveShortage(n, node); why == "" {
		f.Given++
		c.At.Place, c.Fault = f.Given, ""
	} else if c.Fault == "" {
		s.failSnapshotCopy(n, c, "the replica's host "+why, "")
	}
}

func (s backupState) failSnapshotCopy(n *ServerSnapshot, c *SnapshotCopy, why, detail string) {
	const prefix = "The snapshot could not be copied to the replica yet: "
	c.Fault = eventText(prefix+why+".", maxBackupFault)
	s.announceServerSnapshot(n, "server_snapshot.replicated", true, prefix+cmp.Or(detail, why))
}

// serverSnapshotCopied handles a node's report on its copy.
func (s backupState) serverSnapshotCopied(n *ServerSnapshot, o *ReportServerSnapshot) {
	if c := n.Files.copyOn(o.At.Node); o.Done {
		c.Complete, c.Fault = true, ""
	} else {
		s.failSnapshotCopy(n, c, o.Error, o.Detail)
	}
	s.saveServerSnapshot(n)
	s.touchServerSnapshots(n.Server)
}

// resettleServerSnapshots is touchServerSnapshots after a change that matters only to copies.
func (s backupState) resettleServerSnapshots(id InstanceID) {
	if s.t.allKnow(commandSet16) {
		s.touchServerSnapshots(id)
	}
}

// touchSnapshotCopiesOn settles the snapshots with several copies of which a node has one.
func (s backupState) touchSnapshotCopiesOn(node NodeID) {
	for n := range values(&s.t.serverSnapshots) {
		if n.Files.Copies != nil && n.PlaceOn(node) != 0 {
			s.touchServerSnapshots(n.Server)
		}
	}
}

// withdrawSnapshotCopy leaves a snapshot to its other copies when a node is removed, if it has any.
// It returns the stored record.
func (s backupState) withdrawSnapshotCopy(old *ServerSnapshot, gone NodeID) *ServerSnapshot {
	if old.Files.Copies == nil {
		return old
	}
	n := old.clone()
	if n.Files.At.Node == gone {
		n.Files.promote(func(NodeID) bool { return true })
	}
	n.Files.dropCopies(func(c SnapshotCopy) bool { return c.At.Node == gone })
	s.saveServerSnapshot(n)
	return n
}

// CopyServerSnapshots begins the copies that a server's snapshots lack. Every change of the server
// does the same, so only snapshots from before an upgrade need it.
type CopyServerSnapshots struct {
	Server InstanceID `json:"server"`
}

// Kind implements Op.
func (*CopyServerSnapshots) Kind() Kind { return 765 }

func (s backupState) copyServerSnapshots(o *CopyServerSnapshots) ([]string, *Error) {
	s.touchServerSnapshots(o.Server)
	return nil, nil
}

// snapshotCopies checks that only an available snapshot has copies, and at most one on each node.
func (c *verifier) snapshotCopies(n *ServerSnapshot) {
	seen := map[NodeID]bool{n.Files.At.Node: true, n.Files.Next.Node: true}
	for _, one := range n.Files.Copies {
		c.optionalNode("server snapshot "+n.ID, one.At.Node)
		if seen[one.At.Node] || n.Status != ServerSnapshotAvailable || one.Complete && one.At.Place == 0 {
			c.fail("server snapshot %s is %s, and has the invalid copy %+v", n.ID, n.Status, one)
		}
		seen[one.At.Node] = true
	}
}
