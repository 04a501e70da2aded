package cluster

import (
	"fmt"
	"iter"
	"slices"
)

// This file has nodes look for the data of changes that a quorum recovery or a restore has lost. A volume
// with such data is lost until an administrator decides, so no guest starts on it and no copy is deleted.

// UncheckedFile says where a volume may have newer data than the state knows. No node has looked there yet.
type UncheckedFile struct {
	// A guest may have written to a local volume's copy at this location. The state knows of no write
	// to it after Since. Its node keeps the copy until it has looked.
	At      VolumePlace `json:"at,omitzero"`
	Storage PoolRef     `json:"storage,omitempty"`
	SizeGiB int64       `json:"size_gib,omitempty"`
	Since   Time        `json:"since,omitempty"`

	// A cluster-wide volume may have a later edition, or a place above After and up to Through. No guest
	// gets the volume until a node has looked.
	After   uint64 `json:"after,omitempty"`
	Through uint64 `json:"through,omitempty"`
}

// CheckedFile reports what a node has found where an UncheckedFile points.
type CheckedFile struct {
	Volume     VolumeID `json:"volume"`
	Generation uint64   `json:"generation"`
	Newer      int      `json:"newer,omitempty"` // how many files are newer than the volume's

	// These apply to cluster-wide volumes.
	Missing bool   `json:"missing,omitempty"` // the volume's own file is gone
	Place   uint64 `json:"place,omitempty"`   // of one of the newer files
	Edition uint64 `json:"edition,omitempty"` // of the same
}

// FilesToCheck yields the volumes with an UncheckedFile that a node can look at, each with that file's pool.
func (v *View) FilesToCheck(node NodeID) iter.Seq2[*Volume, VolumeBackend] {
	return func(yield func(*Volume, VolumeBackend) bool) {
		t := tablesOf(v)
		n, ok := t.nodes.Get(node)
		if !ok || t.meta.Restored.Held() { // The former cluster may still create files.
			return
		}
		for vol := range resolved(&t.unchecked, &t.volumes, "") {
			u, pool := vol.File.Unchecked, vol.Backend()
			if u.At.Node != "" {
				pool = ReplicaVolume{Storage: u.Storage}.Backend()
			}
			if (u.At.Node == "" || u.At.Node == node) && n.ReachesBackend(pool) && !yield(vol, pool) {
				return
			}
		}
	}
}

// markUnchecked records where lost changes may have left data of a volume. v is the record that the caller
// stores, with the lost places skipped, and old is the former one. The silent nodes may return.
func (s volumeState) markUnchecked(v, old *Volume, silent []NodeID) {
	f, u := &old.File, &v.File.Unchecked
	if f.SizeGiB == 0 || f.Remove || u.At.Node != "" || !s.t.allKnow(CommandSet20) {
		return
	}
	if old.Backend().ClusterWide() {
		if u.Through == 0 {
			u.After = f.Given
		}
		u.Through = v.File.Given
		return
	}
	for _, at := range []VolumePlace{f.Next, f.Copy.Next, f.Copy.At()} {
		if slices.Contains(silent, at.Node) && !s.t.written(old) && (at != f.Copy.At() || f.Copy.Serves()) {
			*u = UncheckedFile{At: at, Storage: old.Traits.Storage, SizeGiB: f.SizeGiB, Since: old.Times.Updated}
		}
	}
}

// forgetUncheckedOn ends the checks that a removed node can no longer make.
func (s volumeState) forgetUncheckedOn(node NodeID) {
	for _, old := range collect(resolved(&s.t.unchecked, &s.t.volumes, "")) {
		if old.File.Unchecked.At.Node == node {
			s.putVolume(s.checked(old))
		}
	}
}

func (s volumeState) checked(old *Volume) *Volume {
	v := old.Clone()
	v.File.Unchecked, v.Revision = UncheckedFile{}, s.t.meta.Index
	return v
}

func (s volumeState) fileChecked(node NodeID, r *CheckedFile) {
	old, ok := s.t.volumes.Get(r.Volume)
	if !ok || old.Generation != r.Generation || r.Place > old.File.Given {
		return
	}
	u := old.File.Unchecked
	if u.At.Node != node && u.Through == 0 {
		return
	}
	v, why := s.checked(old), ""
	switch {
	case r.Newer == 0 && !r.Missing, old.File.Remove, u.Through == 0 && (u.At == old.File.At() || u.At == old.File.Next):
		s.putVolume(v)
		return
	case u.Through == 0:
		why = "The copy on " + s.t.hostInText(node) + " has writes that the volume lacks since the quorum was recovered"
		if c := &v.File.Copy; c.Serves() { // It was made of the older file, and must not pass for a good one.
			c.Old = max(1, u.Since)
		}
		file := ReplicaVolume{ID: v.ID, Place: u.At.Place, SizeGiB: u.SizeGiB, Storage: u.Storage}
		s.instance().setAsideVolume(node, file, u.Since, "a guest wrote to it in changes that a quorum recovery has lost")
	case r.Newer == 0:
		why = "A change that the cluster has lost has deleted the volume's data, or moved it to another pool"
	case r.Missing && r.Newer == 1:
		s.renameFile(v, r.Place, r.Edition)
		why = "A change that the cluster has lost has replaced the volume's data. An administrator can accept the new data by resetting the volume's state"
	default:
		why = fmt.Sprintf("A change that the cluster has lost has left newer data in the volume's pool, as edition %d of %s", r.Edition, v.FolderAt(r.Place))
	}
	s.markLost(v, 0, why)
	s.announceVolume(v, "volume.copy_lost", true, v.Fault)
	s.saveVolume(v)
	s.instance().outdateReplicasOf(v, ReplicaCurrent)
}
