package cluster

import (
	"cmp"
	"iter"
	"strconv"
)

// VolumePlace locates a volume's file by a node and a number. The number is never reused for that
// volume, so a leftover file cannot be mistaken for a later one.
type VolumePlace struct {
	Node  NodeID `json:"node,omitempty"`
	Place uint64 `json:"place,omitempty"`
}

// At is the place of the file.
func (f *VolumeFile) At() VolumePlace { return VolumePlace{f.Node, f.Place} }

// FolderAt returns the name of the directory of a volume's file at a place. For the first place,
// that is the volume's ID.
func (v *Volume) FolderAt(place uint64) string { return volumeFolder(v.ID, place) }

func volumeFolder(id VolumeID, place uint64) string {
	if place == 0 {
		return string(id)
	}
	return string(id) + "-" + strconv.FormatUint(place, 10)
}

// Home returns the node that the volume's file is moving to, or else the one that has it. It
// returns "" if the volume has no node yet.
func (v *Volume) Home() NodeID { return cmp.Or(v.File.Next.Node, v.File.Node) }

// goesAlong tells whether the file is on its way to another node for the sake of an instance. Copies of it would have to be made where it is.
func (v *Volume) goesAlong() bool { return v.File.Next.Node != "" && len(v.Attachments) > 0 }

// Leaves reports whether the volume's file can be moved without an instance: it is local, detached
// and idle.
func (v *Volume) Leaves() bool {
	return !v.Backend().ClusterWide() && v.File.Node != "" && v.File.SizeGiB > 0 && len(v.Attachments) == 0 && v.free()
}

// free tells whether nothing has the volume, and nothing is being done with it.
func (v *Volume) free() bool { return v.Status == VolumeAvailable || v.Status == VolumeOffered }

// OrphanedFile is a volume's file at a place that the volume has left or never reached. Only this
// record permits the node to remove the file, and it reserves the disk space until the node reports
// the removal.
type OrphanedFile struct {
	Volume  VolumeID `json:"volume"`
	Node    NodeID   `json:"node"`
	Place   uint64   `json:"place"`
	SizeGiB int64    `json:"size_gib"`
	Whole   bool     `json:"whole,omitempty"` // it was the file until a copy elsewhere became it
	Created Time     `json:"created"`
	Shared  bool     `json:"shared,omitempty"` // it is in the shared directory
	Pool    string   `json:"pool,omitempty"`   // as VolumeTraits.Pool

	Storage PoolRef `json:"storage,omitempty"` // as VolumeTraits.Storage
}

// Folder names the directory that the node removes.
func (r *OrphanedFile) Folder() string { return volumeFolder(r.Volume, r.Place) }

func orphanedFileKey(r *OrphanedFile) string {
	return key(string(r.Node), string(r.Volume), sortable(r.Place))
}

// VolumesComing yields the volumes whose file is being moved to a node, by ID.
func (v *View) VolumesComing(id NodeID) iter.Seq[*Volume] {
	return resolved(&tablesOf(v).volumesTo, &tablesOf(v).volumes, string(id)+sep)
}

// VolumeMayCome reports whether the destination of a volume's move may copy the file now: it is
// complete, and nothing writes to it. A file that moves with its instance is copied by that move
// instead.
func (v *View) VolumeMayCome(vol *Volume) bool {
	return vol.File.Next.Node != "" && tablesOf(v).unread(vol) && !tablesOf(v).written(vol) && !tablesOf(v).awaitsClearing(vol.File.Next.Node, vol)
}

// VolumeLeaves reports whether a volume's file is moving to another node together with its
// instance.
func (v *View) VolumeLeaves(vol *Volume, in *Instance) bool { return in.takesAlong(vol) }

// OrphanedFiles yields the files that a node may remove now.
//
//go:noinline
func (v *View) OrphanedFiles(id NodeID) iter.Seq[*OrphanedFile] {
	return func(yield func(*OrphanedFile) bool) {
		for r := range prefixed(&tablesOf(v).orphanedFiles, string(id)+sep) {
			if !tablesOf(v).reserved(r) && !tablesOf(v).restoreWrites(r) && !yield(r) {
				return
			}
		}
	}
}

// atRest tells whether a volume's file is whole: made, as large as it shall be, and not being read for something that needs it where it is.
func (t *tables) atRest(v *Volume) bool {
	whole := v.File.SizeGiB == v.SizeGiB || v.Status == VolumeErrorExtending
	return whole && t.unread(v)
}

// unread is atRest for a file that may still have to grow: that is done where it goes.
func (t *tables) unread(v *Volume) bool {
	return v.File.SizeGiB > 0 && v.Upload == nil && !v.Importing() && !v.File.Remove && !t.isCopied(v.ID, "")
}

// written tells whether a guest on the node of a volume's file may write to it, as far as anybody can know.
func (t *tables) written(v *Volume) bool {
	if v.AwaitsCopy() {
		return false
	}
	for i := range v.Attachments {
		id := v.Attachments[i].Instance
		in, ok := t.instances.Get(id)
		if _, buried := t.tombstones.Get(nodeKey(v.File.Node, id)); !ok || buried || in.Node == v.File.Node {
			return true
		}
	}
	return false
}

// awaitsClearing reports whether a node has to delete an earlier file of a volume before the volume
// comes back, because the two share the room. A file in another pool does not, and that pool may be dead.
func (t *tables) awaitsClearing(node NodeID, v *Volume) bool {
	for r := range prefixed(&t.orphanedFiles, key(string(node), string(v.ID), "")) {
		if r.Storage == v.Traits.Storage {
			return true
		}
	}
	return false
}

// crowded tells whether a node has an earlier file of a snapshot to clear.
func (t *tables) crowded(node NodeID, id VolumeID) bool {
	for range prefixed(&t.orphanedFiles, key(string(node), string(id), "")) {
		return true
	}
	return false
}

// reserved tells whether a node keeps what is left of a volume, because the instance that has the volume may have to come back: the room is
// needed then.
func (t *tables) reserved(r *OrphanedFile) bool {
	v, ok := t.volumes.Get(r.Volume)
	if !ok || v.File.Next.Node == r.Node {
		return false
	}
	for i := range v.Attachments {
		in, ok := t.instances.Get(v.Attachments[i].Instance)
		if ok && in.Op != nil && in.Op.Move != nil && in.Op.Kind != OpEvacuate && in.Op.Move.From == r.Node && in.Node != r.Node {
			return true
		}
	}
	return false
}

// volumesAt is the node where the volumes of an instance belong now; "": where they are.
func (i *Instance) volumesAt() NodeID {
	if i.Wanted == WantDeleted {
		return ""
	}
	if i.Op != nil && i.Op.Move != nil && i.Op.Move.To != "" {
		switch i.Op.Step {
		case StepStopping, StepSyncing, StepCopying, StepMigrating, StepAsking:
			return i.Op.Move.To
		}
	}
	return i.Node
}

// takesAlong tells whether an instance that leaves its node takes a volume's file with it.
func (i *Instance) takesAlong(v *Volume) bool {
	return i.Op != nil && i.Op.Move != nil && i.Op.Move.To != "" && v.File.Next.Node == i.Op.Move.To &&
		v.File.Node == i.Node && i.Node == i.Op.Move.From && v.File.SizeGiB > 0
}
