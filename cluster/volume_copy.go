package cluster

import (
	"iter"
	"time"
)

// VolumeCopy is a second place of a volume's file, on another node. A volume that asks for two copies has one as long as no guest writes to it: then nothing does, and
// the two files stay equal. What a guest writes goes to the replica of its instance.
type VolumeCopy struct {
	Node    NodeID `json:"node,omitempty"` // "": there is none
	Place   uint64 `json:"place,omitempty"`
	SizeGiB int64  `json:"size_gib,omitempty"`
	Old     Time   `json:"old,omitempty"` // since then a guest may have written to the file; 0: the copy has all

	// Next is where another copy is being made. It is the copy as soon as it is whole, and not before: the one that there is may be all that is left of the volume by then.
	Next VolumePlace `json:"next,omitzero"`

	// Why a node could not make the next one, or not make the copy larger, which one, and when it said so last. Failed is 0 when nothing is wrong.
	Failed Time   `json:"failed,omitempty"`
	Why    string `json:"why,omitempty"`
	By     NodeID `json:"by,omitempty"`
}

// At is the place of the copy.
func (c *VolumeCopy) At() VolumePlace { return VolumePlace{c.Node, c.Place} }

// Serves tells whether the copy has every byte of the volume, so that it can be the file at any time.
func (c *VolumeCopy) Serves() bool { return c.Node != "" && c.Old == 0 }

// Rests tells whether a node could not do what was to be done for the copy a moment ago, so that it is left alone now. One that failed in the future was judged by a clock that was wrong.
func (c *VolumeCopy) Rests(now Time) bool { return c.Failed <= now && now < c.Failed.Add(copyPause) }

// CopyVolume gives a volume that asks for it a place for its copy, which that node then makes. Stale when the volume needs none now, or when one is being made; NoRoom when the node does not
// take it. See Version9Commands.
type CopyVolume struct {
	ID   VolumeID `json:"id"`
	Node NodeID   `json:"node"` // never the file's own
}

// Kind of the op.
func (*CopyVolume) Kind() Kind { return KindCopyVolume }

// How long a node that was lost may take to come back before the copies that it has are made anew elsewhere, and how long a copy that could not be made is left alone.
const (
	copyPatience = 15 * time.Minute
	copyPause    = 5 * time.Minute
)

// WantsCopy tells whether a volume is to have a copy of its own while no guest writes to it.
func (v *Volume) WantsCopy() bool {
	return v.AsksCopy() && v.Uncopied() == "" && !v.File.Remove && v.File.Node != "" && v.File.SizeGiB > 0
}

// VolumesCopiedTo yields the volumes whose copy a node has, or makes, by ID.
func (v *View) VolumesCopiedTo(id NodeID) iter.Seq[*Volume] {
	return resolved(&tablesOf(v).copiesOn, &tablesOf(v).volumes, string(id)+sep)
}

// MayCopyVolume tells whether a volume waits for a place for its copy: it is to have one, has none that is of use, nothing writes to it, and no node has failed to make one a moment ago. The
// state's own time stands still while nothing happens, so now is the caller's.
func (v *View) MayCopyVolume(vol *Volume, now Time) bool {
	return !vol.File.Copy.Rests(now) && tablesOf(v).mayCopyVolume(vol, now)
}

// mayCopyVolume asks last what takes a look at all volumes of a node.
func (t *tables) mayCopyVolume(v *Volume, now Time) bool {
	return v.WantsCopy() && t.lacksCopy(v, now) && !t.copyComes(v) && !t.isDead(v.File.Node) && !t.written(v) && t.unread(v)
}

// lacksCopy tells whether the copy of a volume is of no use, or its node is away for good, or for long, or is being emptied.
func (t *tables) lacksCopy(v *Volume, now Time) bool {
	c := &v.File.Copy
	n, ok := t.nodes.Get(c.Node)
	return !ok || c.Old != 0 || n.Dead() || n.Service.Draining || n.Lost != nil && now > n.Lost.At.Add(copyPatience)
}

// copyHolds tells whether the copy of a volume is all that is to be wished for, so that no other is needed.
func (t *tables) copyHolds(v *Volume) bool {
	n, ok := t.nodes.Get(v.File.Copy.Node)
	return ok && v.File.Copy.Serves() && !t.isDead(n.ID) && !n.Service.Draining
}

// VolumeCopyComes tells whether another copy of a volume is being made, on a node that can.
func (v *View) VolumeCopyComes(vol *Volume) bool { return tablesOf(v).copyComes(vol) }

func (t *tables) copyComes(v *Volume) bool {
	n, ok := t.nodes.Get(v.File.Copy.Next.Node)
	return ok && !t.isDead(n.ID) && !n.Service.Draining
}

// VolumeCopyDue tells whether a node has something to do for the copy of a volume now, and at which place: to make it, or to make it as large as the file. When the node of the file is dead it may have all that it
// needs, and not have said so yet.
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
	return place, !tablesOf(v).written(vol) && (tablesOf(v).isDead(vol.File.Node) || tablesOf(v).unread(vol)) && !tablesOf(v).crowded(node, vol.ID)
}

// VolumeTwofold tells whether a volume is on two nodes now, neither of which is taken for dead.
func (v *View) VolumeTwofold(vol *Volume) bool {
	return vol.File.Copy.Serves() && !tablesOf(v).isDead(vol.File.Node) && !tablesOf(v).isDead(vol.File.Copy.Node)
}
