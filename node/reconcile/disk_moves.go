package reconcile

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// switchesDisk reports whether it is open which copy of a disk an instance will have. A guest that
// started meanwhile could write to the one that is then deleted.
func switchesDisk(view *cluster.View, id cluster.InstanceID) bool {
	m, moving := view.MovingDisk(id)
	if !moving || m.State != cluster.DiskMoveSwitching {
		return false
	}
	in, ok := view.Instance(id)
	return ok && in.Wanted != cluster.WantDeleted
}

// disksMoved reports whether the job's view may name another copy of a disk than the guest has.
func (j *job) disksMoved(now *cluster.View) bool {
	for v, a := range now.VolumesOf(j.id) {
		if old, ok := j.view.Volume(v.ID); !ok && a.Replaces != "" || ok && old.Backend() != v.Backend() {
			return true
		} else if ok && a.State == cluster.Attached && old.File.Place != v.File.Place {
			return true
		}
	}
	return switchesDisk(now, j.id)
}

// serialOf returns the serial number that the guest's metadata gives for a disk.
func serialOf(id cluster.InstanceID, d cluster.GuestDisk) string {
	switch {
	case d.Replaces != "":
		return virt.LocalSerial(id, virt.DiskID(d.Replaces))
	case d.Volume:
		return d.ID
	}
	return virt.LocalSerial(id, virt.DiskID(d.ID))
}
