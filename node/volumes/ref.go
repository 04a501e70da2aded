package volumes

import (
	"context"
	"strconv"

	"github.com/kilonova/kilonova/cluster"
)

const bytesPerGiB = 1 << 30

// refOf identifies the primary copy of a volume.
func refOf(v *cluster.Volume) Ref { return refAt(v, v.File.Place) }

// refAt identifies the copy of a volume at a place. Each move or replica of a volume has its own
// place number.
func refAt(v *cluster.Volume, place uint64) Ref {
	return Ref{Name: v.FolderAt(place), Secret: v.Secret, Edition: v.File.Edition, Flat: v.Traits.Multiattach}
}

// ownedRef is refOf for an operation that changes the volume.
func (l *Loop) ownedRef(vol *cluster.Volume) Ref {
	ref := refOf(vol)
	ref.Owner = l.ownership(vol.Backend(), vol.Generation, func(now *cluster.View) bool {
		vol, ok := now.Volume(vol.ID)
		return ok && vol.File.Node == l.cfg.Node
	})
	return ref
}

// localRef identifies the copy of a volume that this node can read. After a failover that is the
// replica, which equals the primary copy for as long as it is usable, so a snapshot or clone that
// began before the failover continues from it.
func (l *Loop) localRef(vol *cluster.Volume) Ref {
	if c := &vol.File.Copy; c.Node == l.cfg.Node && c.Serves() {
		return refAt(vol, c.Place)
	}
	return refOf(vol)
}

// snapshotRef identifies a snapshot for an operation that creates or deletes it.
func (l *Loop) snapshotRef(n *cluster.VolumeSnapshot) SnapshotRef {
	return SnapshotRef{Name: string(n.ID), Owner: l.ownership(n.Backend(), n.Generation, func(now *cluster.View) bool {
		n, ok := now.Snapshot(n.ID)
		return ok && n.File.Node == l.cfg.Node
	})}
}

// ownership returns an Ownership that evaluates owns on a linearizable read, or the zero Ownership
// if the backend needs no owner.
func (l *Loop) ownership(b cluster.VolumeBackend, generation uint64, owns func(*cluster.View) bool) Ownership {
	if !b.NeedsOwner() {
		return Ownership{}
	}
	return Ownership{Token: string(l.cfg.Node) + "-" + strconv.FormatUint(generation, 10), Check: func(ctx context.Context) error {
		now, err := l.cfg.Cluster.Read(ctx)
		if err == nil && !owns(now) {
			err = errSuperseded
		}
		return err
	}}
}
