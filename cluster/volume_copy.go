package cluster

import (
	"iter"
	"time"
)

// VolumeCopy is a second copy of a volume's file, on another node. A volume that requests two
// copies has one while no guest writes to it, so the two files stay equal. A guest's writes go to
// the replica of its instance instead.
type VolumeCopy struct {
	Node    NodeID `json:"node,omitempty"` // "": there is none
	Place   uint64 `json:"place,omitempty"`
	SizeGiB int64  `json:"size_gib,omitempty"`
	Old     Time   `json:"old,omitempty"` // since then a guest may have written to the file; 0: the copy has all

	// Next is where a new copy is being made. It replaces the current copy only when it is
	// complete, because by then the current one may be all that is left of the volume.
	Next VolumePlace `json:"next,omitzero"`

	// These record the latest failure to make or extend a copy: its time, its reason and the node.
	// Failed is 0 if there is none.
	Failed Time   `json:"failed,omitempty"`
	Why    string `json:"why,omitempty"`
	By     NodeID `json:"by,omitempty"`
}

// At is the place of the copy.
func (c *VolumeCopy) At() VolumePlace { return VolumePlace{c.Node, c.Place} }

// Serves reports whether the copy is current, so that it can replace the volume's file at any time.
func (c *VolumeCopy) Serves() bool { return c.Node != "" && c.Old == 0 }

// Rests reports whether work on the copy is backing off after a recent failure. A failure time in
// the future comes from a wrong clock, and is ignored.
func (c *VolumeCopy) Rests(now Time) bool { return c.Failed <= now && now < c.Failed.Add(copyPause) }

// CopyVolume assigns a node to make a copy of a volume that requests one. It is refused with Stale
// if the volume needs no copy now or one is being made, and with NoRoom if the node cannot take it.
type CopyVolume struct {
	ID   VolumeID `json:"id"`
	Node NodeID   `json:"node"` // never the file's own
}

// Kind implements Op.
func (*CopyVolume) Kind() Kind { return 123 }

// How long a node that was lost may take to come back before the copies that it has are made anew elsewhere, and how long a copy that could not be made is left alone.
const (
	copyPatience = 15 * time.Minute
	copyPause    = 5 * time.Minute
)

// WantsCopy reports whether a volume should have its own copy while no guest writes to it.
func (v *View) WantsCopy(vol *Volume) bool { return tablesOf(v).wantsCopy(vol) }

func (t *tables) wantsCopy(v *Volume) bool {
	asks := v.AsksCopy() || v.Shelved() || t.projectAsksCopy(v) || v.Join == JoinCopying || v.Join == JoinCopied
	return asks && v.Uncopied() == "" && !v.Importing() && !v.File.Remove && v.File.Node != "" && v.File.SizeGiB > 0
}

// projectAsksCopy reports whether a volume gets a copy because its project has HA. Its own
// KeyReplicas overrides that. A volume that a restore or a standby writes gets none, because the
// copy would miss those writes.
func (t *tables) projectAsksCopy(v *Volume) bool {
	p, ok := t.projects.Get(v.Project)
	return ok && p.HA() && v.Metadata[KeyReplicas] == "" && v.Restore == "" && !v.Backend().ClusterWide() && t.allKnow(commandSet19)
}

// HA reports whether the project has the property KeyHA. Its new servers then get HA, and its
// detached volumes a second copy.
func (p *Project) HA() bool {
	on, _ := ParseBool(p.Extra[KeyHA])
	return on
}

// VolumesCopiedTo yields the volumes whose copy a node has, or makes, by ID.
func (v *View) VolumesCopiedTo(id NodeID) iter.Seq[*Volume] {
	return resolved(&tablesOf(v).copiesOn, &tablesOf(v).volumes, string(id)+sep)
}

// MayCopyVolume reports whether a volume is waiting for its copy to be placed: it should have one,
// has no usable one, is not being written, and is not backing off after a failure. The caller
// passes now, because the state's clock does not advance in an idle cluster.
func (v *View) MayCopyVolume(vol *Volume, now Time) bool {
	return !vol.File.Copy.Rests(now) && tablesOf(v).mayCopyVolume(vol, now)
}

// mayCopyVolume asks last what takes a look at all volumes of a node.
func (t *tables) mayCopyVolume(v *Volume, now Time) bool {
	return t.wantsCopy(v) && v.Join == "" && !t.isLost(v) && t.unreplicable(v) == "" && t.lacksCopy(v, now) && !t.copyComes(v) && !t.outOfReach(v.File.Node, v) && !t.written(v) && t.unread(v)
}

// lacksCopy tells whether the copy of a volume is of no use, or its node is away for good, or for long, or is being emptied, or is in the wrong zone.
func (t *tables) lacksCopy(v *Volume, now Time) bool {
	c := &v.File.Copy
	n, ok := t.nodes.Get(c.Node)
	return !ok || c.Old != 0 || n.DeadForGood() || t.shedsCopy(n, v) || n.Lost != nil && now > n.Lost.At.Add(copyPatience) || t.volumeCopyStrays(v)
}

// shedsCopy reports whether a node is being emptied, or the volume's pool on it is being emptied or has failed.
func (t *tables) shedsCopy(n *Node, v *Volume) bool {
	return n.Emptied() || t.drainedOnlyOn(v.Backend(), n.ID) || t.poolFailed(n.ID, v.Backend())
}

// copyHolds tells whether the copy of a volume is all that is to be wished for, so that no other is needed.
func (t *tables) copyHolds(v *Volume) bool {
	n, ok := t.nodes.Get(v.File.Copy.Node)
	return ok && v.File.Copy.Serves() && !t.isDead(n.ID) && !t.shedsCopy(n, v)
}

// VolumeCopyComes reports whether a new copy of a volume is being made on a node that is neither
// dead nor draining.
func (v *View) VolumeCopyComes(vol *Volume) bool { return tablesOf(v).copyComes(vol) }

func (t *tables) copyComes(v *Volume) bool {
	n, ok := t.nodes.Get(v.File.Copy.Next.Node)
	return ok && !t.isDead(n.ID) && !t.shedsCopy(n, v)
}

// VolumeCopyDue reports whether a node should now make a volume's copy or extend it to the size of
// the file, and at which place. That can be so even if the file's node is dead, because the node
// may have all the data and not have reported it yet.
func (v *View) VolumeCopyDue(vol *Volume, node NodeID) (place uint64, due bool) {
	c := &vol.File.Copy
	switch {
	case c.Next.Node == node:
		place = c.Next.Place
	case c.Node == node && c.Old == 0 && c.SizeGiB < vol.File.SizeGiB:
		place = c.Place
	default:
		return 0, false
	}
	return place, !tablesOf(v).written(vol) && (tablesOf(v).isDead(vol.File.Node) || tablesOf(v).unread(vol)) && !tablesOf(v).awaitsClearing(node, vol)
}

// VolumeTwofold reports whether a volume's current data is on two nodes, neither of which is
// declared dead or has lost its pool.
func (v *View) VolumeTwofold(vol *Volume) bool {
	return vol.File.Copy.Serves() && !tablesOf(v).outOfReach(vol.File.Node, vol) && !tablesOf(v).outOfReach(vol.File.Copy.Node, vol)
}

// VolumeCopyStrays reports whether the only fault of a volume's copy is that it is in the zone of the file.
func (v *View) VolumeCopyStrays(vol *Volume) bool { return tablesOf(v).volumeCopyStrays(vol) }

func (t *tables) volumeCopyStrays(v *Volume) bool {
	return v.Traits.Zone == "" && t.sharesZone(v.File.Node, v.File.Copy.Node) && t.copyHolds(v)
}
