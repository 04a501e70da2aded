package cluster

import "slices"

// This file keeps server snapshots in line with their servers and nodes, so that no other command
// needs to know of them.

// touchServerSnapshots has the snapshots of a server settled after the present command.
func (s backupState) touchServerSnapshots(id InstanceID) {
	if s.t.serverSnapshotsOf.Len() > 0 {
		s.unsettledServers = append(s.unsettledServers, id)
	}
}

func (s backupState) settleServerSnapshots() {
	slices.Sort(s.unsettledServers)
	for _, id := range slices.Compact(s.unsettledServers) {
		if id == "" {
			continue
		}
		for _, n := range collect(s.t.snapshotsOfServer(id)) {
			s.settleServerSnapshot(n)
		}
	}
	s.unsettledServers = s.unsettledServers[:0]
}

// settleServerSnapshot deletes a snapshot with its server, fails one whose server changes while it is
// taken, and sends the files after a server that has moved.
func (s backupState) settleServerSnapshot(old *ServerSnapshot) {
	in, ok := s.t.instances.Get(old.Server)
	if ok {
		old = s.settleSnapshotCopies(old, in)
	}
	switch {
	case !ok || in.Wanted == WantDeleted:
		s.endServerSnapshot(old, ServerSnapshotDeleted, "")
	case old.Status == ServerSnapshotCreating:
		if plan := s.t.planBackup(asBackupOf(in.ID, in.Project)); plan.failure != "" || plan.fingerprint != old.Files.Fingerprint {
			s.failServerSnapshot(old, "another operation on the server or its volumes interrupted it", "")
		}
	case old.Status != ServerSnapshotAvailable, in.Node == "", in.Op != nil, in.Node == old.Files.Next.Node:
	case old.Files.copyOn(in.Node) != nil: // That copy takes over as soon as it can.
	case in.Node != old.Files.At.Node || old.Files.Next.Node != "" || old.awaitsSpace():
		if why := s.t.snapshotMoveShortage(old, in.Node); why != "" {
			s.postponeSnapshotMove(old, why)
			return
		}
		n := old.clone()
		n.Files.cancelMove()
		if !n.hasFiles() {
			n.Files.At.Node, n.Files.At.Place = in.Node, max(1, n.Files.At.Place)
		} else if in.Node != n.Files.At.Node {
			n.Files.Given++
			n.Files.Next = VolumePlace{in.Node, n.Files.Given}
		}
		s.saveServerSnapshot(n)
	}
}

// awaitsSpace reports whether the snapshot stays behind until its server's node has space for it.
func (n *ServerSnapshot) awaitsSpace() bool {
	return n.Status == ServerSnapshotAvailable && n.Files.Next.Node == "" && n.Files.MoveFault != ""
}

func (s backupState) postponeSnapshotMove(old *ServerSnapshot, shortage string) {
	if old.awaitsSpace() {
		return
	}
	n := old.clone()
	n.Files.cancelMove()
	n.Files.MoveFault = "the server's host " + shortage
	s.saveServerSnapshot(n)
	s.announceServerSnapshot(n, "server_snapshot.moved", true, "The snapshot could not follow its server yet: "+n.Files.MoveFault)
}

// resumeSnapshotMoves begins the postponed moves for which the present command has freed space.
func (s backupState) resumeSnapshotMoves() {
	if s.t.postponedSnapshots.Len() == 0 {
		return
	}
	for _, n := range collect(resolved(&s.t.postponedSnapshots, &s.t.serverSnapshots, "")) {
		s.settleServerSnapshot(n)
	}
}

func (f *ServerSnapshotFiles) cancelMove() {
	if f.Next.Node != "" {
		f.Obsolete = append(f.Obsolete, ObsoleteSnapshotCopy{At: f.Next})
	}
	f.Next, f.MoveFault = VolumePlace{}, ""
}

func (s backupState) serverSnapshotMoved(n *ServerSnapshot, o *ReportServerSnapshot) *Error {
	switch f := &n.Files; {
	case !o.Done:
		f.MoveFault = eventText(o.Error, maxBackupFault)
		s.announceServerSnapshot(n, "server_snapshot.moved", true, "The snapshot could not follow its server yet: "+o.Detail)
	case s.t.isRestored(BackupID(n.ID)):
		return Errorf(Conflict, "Snapshot %s is being read by a clone.", n.ID)
	default:
		if s.t.allKnow(commandSet16) { // settleSnapshotCopies drops it unless the server has a use for it.
			f.Copies = append(f.Copies, SnapshotCopy{At: f.At, Complete: true})
			s.touchServerSnapshots(n.Server)
		} else {
			f.Obsolete = append(f.Obsolete, ObsoleteSnapshotCopy{At: f.At})
		}
		f.At, f.Next, f.MoveFault = f.Next, VolumePlace{}, ""
	}
	s.saveServerSnapshot(n)
	return nil
}

// removeServerSnapshotsFrom fails the snapshots whose files are lost with a node. Another node takes
// over their disks in Ceph.
func (s backupState) removeServerSnapshotsFrom(c nodeChange) {
	gone := c.node.ID
	for _, n := range collect(values(&s.t.serverSnapshots)) {
		n = s.withdrawSnapshotCopy(n, gone)
		if !slices.ContainsFunc(n.copies(), func(p VolumePlace) bool { return p.Node == gone }) {
			continue
		}
		if n.DependsOn(gone) || n.Files.At.Node == gone && n.Status == ServerSnapshotCreating {
			s.failServerSnapshot(n, "its data was on a host that was removed", "")
			n, _ = s.t.serverSnapshots.Get(n.ID)
		}
		n = n.clone()
		successor := NodeID("")
		if i := slices.IndexFunc(n.Disks, func(d ServerSnapshotDisk) bool { return d.Backend().ClusterWide() }); i >= 0 && !c.restoring {
			successor = s.volume().chooseOwner(n.Disks[i].Backend(), gone)
		}
		if n.Files.At.Node == gone {
			n.Files.At.Node = successor
		}
		if n.Files.Next.Node == gone {
			n.Files.cancelMove()
		}
		var kept []ObsoleteSnapshotCopy
		for _, o := range n.Files.Obsolete {
			if o.At.Node == gone && o.Pools && successor != "" {
				o.At.Node = successor
			}
			if o.At.Node != gone {
				kept = append(kept, o)
			}
		}
		n.Files.Obsolete = kept
		s.saveServerSnapshot(n)
		s.touchServerSnapshots(n.Server)
	}
}

// checkNoServerSnapshots refuses the removal of a node that has the only files of a snapshot.
func (t *tables) checkNoServerSnapshots(node *Node) *Error {
	for n := range t.snapshotsOfServer("") {
		if n.DependsOn(node.ID) {
			return Errorf(Conflict, "The node %s has the snapshot %q of server %s, which would be lost with it; "+
				"wait until it has followed its server, or delete it", node.Name, n.Name, n.Server)
		}
	}
	return nil
}

// serverSnapshotIn names a snapshot that has, or may still have, a disk in a Ceph pool, or returns "".
func (t *tables) serverSnapshotIn(pool string) string {
	for n := range values(&t.serverSnapshots) {
		if (n.hasData() || len(n.Files.Obsolete) > 0) && slices.ContainsFunc(n.Disks, func(d ServerSnapshotDisk) bool { return d.Pool == pool }) {
			return "the snapshot " + n.ID + " of server " + string(n.Server)
		}
	}
	return ""
}
