package cluster

import (
	"iter"
	"strings"
)

// VolumesFrom is like VolumesIn, but begins at the position of the volume first.
//
//go:noinline
func (v *View) VolumesFrom(p ProjectID, first *Volume) iter.Seq[*Volume] {
	return func(yield func(*Volume) bool) {
		t := tablesOf(v)
		t.volumesIn.Ascend(bornKey(p, first.Times.Created, string(first.ID)), func(k string, id VolumeID) bool {
			vol, ok := t.volumes.Get(id)
			return strings.HasPrefix(k, string(p)+sep) && (!ok || yield(vol))
		})
	}
}

// MultiattachVolumes yields the volumes that several instances may have at once, by ID.
func (v *View) MultiattachVolumes() iter.Seq[*Volume] {
	return resolved(&tablesOf(v).multiattach, &tablesOf(v).volumes, "")
}
