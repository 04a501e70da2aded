package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// This file says what becomes of a standby's copies when their node is drained, replaced or removed. A copy
// never moves. It is dropped once its backup has been verified, and its standby then fetches it to another node.

// verifiedFor is how long the verification of a backup lets a copy be dropped.
const verifiedFor = time.Hour

// StandbyCopy is what a node has of a standby's server with its volumes, or of a volume alone.
type StandbyCopy struct {
	Members []*StandbyMember // a server comes first
	Needs   VolumeNeeds      // what the volumes ask of the next node

	// Lost says why the standby could not fetch it again, so that it is lost with the node. Stays is Lost, or
	// else any other reason not to drop it now.
	Lost, Stays string

	Unverified []*Backup // that must be verified before it is dropped
}

// Has reports whether a server or a volume is part of the copy.
func (c *StandbyCopy) Has(id string) bool {
	return slices.ContainsFunc(c.Members, func(m *StandbyMember) bool { return m.ID == id })
}

// StandbyCopies are the copies on one node.
type StandbyCopies []*StandbyCopy

// Of finds the copy that has a server or a volume.
func (all StandbyCopies) Of(id string) (*StandbyCopy, bool) {
	if i := slices.IndexFunc(all, func(c *StandbyCopy) bool { return c.Has(id) }); i >= 0 {
		return all[i], true
	}
	return nil, false
}

// ShedsStandbys reports whether the copies of standbys have to leave the node.
func (n *Node) ShedsStandbys() bool { return n.Emptied() || n.DeadForGood() }

// StandbyCopiesOn returns the copies on a node. Volumes in cluster-wide pools are part of none.
func (v *View) StandbyCopiesOn(node NodeID) StandbyCopies { return tablesOf(v).standbyCopiesOn(node) }

func (t *tables) standbyCopiesOn(node NodeID) (all StandbyCopies) {
	for sb := range values(&t.standbys) {
		copies := t.groupMembers(sb, node)
		if len(copies) == 0 {
			continue
		}
		backups := t.standbyBackups(sb, 0)
		latest := LatestOf(backups)
		verified := LatestOf(slices.DeleteFunc(slices.Clone(backups), func(b *Backup) bool {
			return b.Times.Verified == 0 || t.meta.Time.Sub(b.Times.Verified) > verifiedFor
		}))
		waits := !t.isDead(node) && t.awaitsCopy(sb, node, latest)
		for _, c := range copies {
			for _, m := range c.Members {
				t.judgeRefetch(c, sb, m, latest, verified)
			}
			if waits && c.Members[0].Backup != "" {
				c.Stays = cmp.Or(c.Stays, "its standby has to fetch another copy first")
			}
			c.Stays = cmp.Or(c.Lost, c.Stays)
		}
		all = append(all, copies...)
	}
	return all
}

// groupMembers puts each volume that a standby has on a node with its server, so that they are placed together.
func (t *tables) groupMembers(sb *Standby, node NodeID) (all StandbyCopies) {
	servers := map[InstanceID]*StandbyCopy{}
	for _, m := range t.standbyMembersOf(sb.ID) {
		if in, ok := t.instances.Get(InstanceID(m.ID)); ok && m.Kind == BackupOfServer && in.Node == node {
			servers[in.ID] = &StandbyCopy{Members: []*StandbyMember{m}}
			all = append(all, servers[in.ID])
		}
		v, ok := t.volumes.Get(VolumeID(m.ID))
		if !ok || m.Kind != BackupOfVolume {
			continue
		}
		var c *StandbyCopy
		if len(v.Attachments) > 0 {
			c = servers[v.Attachments[0].Instance]
		} else if m.Saved != nil && m.Saved.Server != nil {
			if c = servers[m.Saved.Server.ID]; c != nil && m.Missing != 0 && m.Backup != c.Members[0].Backup {
				c = nil // The server has continued without it.
			}
		}
		here := v.File.Node == node && !v.Backend().ClusterWide()
		if c == nil && here {
			c = &StandbyCopy{}
			all = append(all, c)
		}
		if here {
			c.Members = append(c.Members, m)
		}
		if c != nil {
			t.add(&c.Needs, &Volume{SizeGiB: v.SizeGiB, Type: v.Type, Traits: v.Traits})
		}
	}
	return all
}

// awaitsCopy reports whether a standby lacks a copy that its target has, other than on a node. If that
// one does not come, neither would the next.
func (t *tables) awaitsCopy(sb *Standby, node NodeID, latest SavedData) bool {
	lacks := func(r SavedReference) bool {
		in, ok := t.instances.Get(InstanceID(r.ID))
		return latest.Server(r.ID) != nil && (!ok || in.Wanted == WantDeleted)
	}
	return sb.Saved != nil && slices.ContainsFunc(sb.Saved.Servers, lacks) ||
		slices.ContainsFunc(t.standbyMembersOf(sb.ID), func(m *StandbyMember) bool {
			return m.Backup == "" && !m.Original && m.Missing == 0 && t.standbyHost(m) != node
		})
}

// judgeRefetch adds to a copy what keeps one of its members from being fetched again. Any recent
// verification of its disk counts, because a newer backup may always arrive before one has ended, and
// the standby reads what that adds.
func (t *tables) judgeRefetch(c *StandbyCopy, sb *Standby, m *StandbyMember, latest, verified SavedData) {
	b, lost, stays := latest.latest[savedDisk{m.Kind, m.ID}], "", ""
	switch {
	case m.Original:
		lost = "it still has this cluster's own data"
	case t.hasLocalData(m):
		lost = "it has snapshots, volumes or former disks that its standby cannot fetch again: delete those"
	case m.Backup == "": // It has no complete data to lose.
	case sb.Activated != 0:
		lost = "its standby was activated without it: activate it too, or delete the standby"
	case m.Missing != 0:
		lost = "the first site has deleted it, and its standby keeps it until " + m.Missing.Add(StandbyRetention).Std().UTC().Format(time.RFC3339)
	case sb.Fault != "":
		lost = "its standby cannot read the target"
	case b == nil || m.IsAhead(b):
		lost = "the target has no backup that is as new as the standby's copy"
	case b.Stored.Unreadable != 0:
		lost = fmt.Sprintf("its backup could not be read: run `kilonova backup verify %s`", b.ID)
	case verified.latest[savedDisk{m.Kind, m.ID}] == nil && !slices.Contains(c.Unverified, b):
		c.Unverified = append(c.Unverified, b)
	}
	switch {
	case !t.allKnow(CommandSet20):
		stays = "a standby's copy cannot leave until all nodes are upgraded"
	case sb.Activating():
		stays = "its standby is being activated"
	}
	c.Lost, c.Stays = cmp.Or(c.Lost, lost), cmp.Or(c.Stays, stays)
}

// hasLocalData reports whether the deletion of a member would take data from the time when it ran here.
func (t *tables) hasLocalData(m *StandbyMember) bool {
	if m.Kind == BackupOfVolume {
		return slices.ContainsFunc(collect(resolved(&t.snapshotsOf, &t.snapshots, m.ID+sep)), func(n *VolumeSnapshot) bool { return !n.File.Remove })
	}
	for v := range resolved(&t.volumesOf, &t.volumes, m.ID+sep) {
		if part, held := t.standbyMembers.Get(string(v.ID)); !held || part.Original {
			return true
		}
	}
	in, _ := t.instances.Get(InstanceID(m.ID))
	return len(collect(t.snapshotsOfServer(in.ID))) > 0 || slices.ContainsFunc(in.Copies.Kept, func(c KeptCopy) bool { return c.Pinned })
}

// dropForRefetch deletes the copy that has a member from a node that it has to leave.
func (s backupState) dropForRefetch(id string, node NodeID) *Error {
	n, ok := s.t.nodes.Get(node)
	c, found := s.t.standbyCopiesOn(node).Of(id)
	if !ok || !found || !n.ShedsStandbys() || c.Stays != "" || len(c.Unverified) > 0 {
		return Errorf(Stale, "The standby or its node was changed in the meantime.")
	}
	for _, m := range slices.Backward(c.Members) { // The volumes go before their server.
		if leader, _ := lookup(&s.t.standbyMembers, cmp.Or(m.With, m.ID)); leader.Update != nil {
			s.abandonUpdate(leader)
		}
		if err := s.discardMember(m); err != nil {
			return err
		}
	}
	return nil
}

// awaitsDeletionOn reports whether a copy keeps its ID until a node has deleted its files. A node that is confirmed
// dead deletes them if it returns, so a new copy takes higher epochs and places than lastGiven returns.
func (t *tables) awaitsDeletionOn(node NodeID) bool {
	n, ok := t.nodes.Get(node)
	return !ok || !n.DeadForGood() || !t.allKnow(CommandSet20)
}

// checkNoLeftovers refuses an ID under which a node has yet to delete files.
func (t *tables) checkNoLeftovers(id string) *Error {
	left := len(chosen(&t.orphanedFiles, func(f *OrphanedFile) bool { return string(f.Volume) == id && t.awaitsDeletionOn(f.Node) })) > 0 ||
		len(chosen(&t.backupRestores, func(r *BackupRestore) bool { return string(r.Server.ID) == id && t.awaitsDeletionOn(r.Node) })) > 0
	for n := range values(&t.nodes) {
		_, pending := t.tombstones.Get(nodeKey(n.ID, InstanceID(id)))
		left = left || pending && t.awaitsDeletionOn(n.ID)
	}
	if left {
		return Errorf(Stale, "An earlier copy is still being deleted.")
	}
	return nil
}

// lastGiven returns the highest epoch of a server, or place of a volume, that some node has yet to delete.
func (t *tables) lastGiven(id string) (last uint64) {
	for n := range values(&t.nodes) {
		if grave, ok := t.tombstones.Get(nodeKey(n.ID, InstanceID(id))); ok {
			last = max(last, grave.Epoch)
		}
		for f := range prefixed(&t.orphanedFiles, key(string(n.ID), id, "")) {
			last = max(last, f.Place)
		}
	}
	return last
}
