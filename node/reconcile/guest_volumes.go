package reconcile

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// GuestWithVolumes returns the result of Guest with the instance's volumes added. If volumes is
// nil, it is the same as Guest.
func GuestWithVolumes(in *cluster.Instance, view *cluster.View, self cluster.NodeID, images Images, volumes Volumes) (virt.Guest, error) {
	g, err := Guest(in, view, self, images)
	if err != nil || volumes == nil {
		return g, err
	}
	disks, err := disksOf(volumes, view, in, self)
	placeVolumes(g.Layout, disks)
	g.Disks = append(g.Disks, disks...)
	for _, d := range disks {
		g.Root.None = g.Root.None || d.Boot
	}
	return g, err
}

// unready is that an instance's volumes are not there yet. As soon as they are, it is tried again.
type unready struct{ error }

// Unwrap gives what is amiss.
func (u unready) Unwrap() error { return u.error }

func disksOf(volumes Volumes, view *cluster.View, in *cluster.Instance, self cluster.NodeID) ([]virt.Disk, error) {
	if err := view.CephWait(in.ID, self); err != nil {
		return nil, unready{err}
	}
	disks, err := volumes.Disks(view, in, self)
	if cluster.CodeOf(err) == cluster.Unavailable {
		err = unready{err}
	}
	return disks, err
}

// volumesCame tells whether an instance has its volumes by now that waited for them.
func (l *Loop) volumesCame(view *cluster.View, id cluster.InstanceID, m *memory) bool {
	if !m.unready {
		return false
	}
	in, ok := view.Instance(id)
	if !ok {
		return false
	}
	_, err := disksOf(l.Volumes, view, in, l.Node)
	m.unready = err != nil
	return !m.unready
}

// startSlots limit the costly actions. Guests with volumes in Ceph have their own slots, because
// calls for them hang when Ceph does.
type startSlots struct {
	ceph, others chan struct{}
	reads        sharedReads // confirm the actions that wait for a slot
}

// usesCeph reports whether the instance has a volume in a Ceph pool.
func (j *job) usesCeph() bool { return j.view.VolumeNeeds(j.id).Pools != "" }

// checkCephAnswers postpones a pause or a save while a pool of the guest is unusable. QEMU would
// wait for its pending writes, and keep one of libvirtd's few workers until Ceph is back.
func (j *job) checkCephAnswers(kind virt.ActionKind) error {
	if kind != virt.ActionPause && kind != virt.ActionSave || j.loop.Volumes == nil || !j.usesCeph() {
		return nil
	}
	_, err := disksOf(j.loop.Volumes, j.view, j.in, j.loop.Node)
	return err
}
