package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/virt"
)

var _ operate.SnapshotFiles = (*Loop)(nil)

// movableSnapshot returns the backend of a snapshot that is to be copied between nodes.
func (l *Loop) movableSnapshot(n *cluster.VolumeSnapshot) (movable, SnapshotRef, error) {
	ref := SnapshotRef{Name: string(n.ID), Format: n.File.Format}
	b, err := l.cfg.Backends.ofSnapshot(n)
	if err != nil {
		return nil, ref, err
	}
	m, ok := b.(movable)
	if !ok {
		return nil, ref, fmt.Errorf("snapshot %s is on backend %q, which cannot copy it between nodes", n.ID, n.Backend().Name())
	}
	return m, ref, nil
}

// OpenSnapshot implements operate.SnapshotFiles.
func (l *Loop) OpenSnapshot(n *cluster.VolumeSnapshot) (virt.ExportedDisk, error) {
	m, ref, err := l.movableSnapshot(n)
	if err != nil {
		return virt.ExportedDisk{}, err
	}
	d, err := m.OpenSnapshot(ref)
	if errors.Is(err, fs.ErrNotExist) {
		err = cluster.Errorf(cluster.NotFound, "The file of snapshot %s is not on its node", n.ID)
	}
	return d, err
}

// moveSnapshot copies a snapshot to this node.
func (l *Loop) moveSnapshot(ctx context.Context, view *cluster.View, what task) error {
	n, ok := view.Snapshot(cluster.SnapshotID(what.id))
	if !ok || n.File.Next != l.cfg.Node || n.Generation != what.generation || !view.SnapshotMayCome(n) {
		return nil
	}
	if vol, ok := view.Volume(n.Volume); ok {
		ctx = withinVolume(ctx, view, vol)
	}
	err := failpoint.Hit(ctx, volumePoint(what.kind, "before"))
	if err == nil {
		err = l.receiveSnapshot(ctx, n)
	}
	if temporary(err) && view.DeclaredDead(n.File.Node) {
		return l.report(ctx, what.failed("The node that has the snapshot is not responding."))
	}
	if err == nil {
		err = failpoint.Hit(ctx, volumePoint(what.kind, "after"))
	}
	if err != nil {
		return err
	}
	l.cfg.Log.Info(doneMessages[what.kind], "snapshot", n.ID, "gib", n.SizeGiB, "from", n.File.Node)
	return l.report(ctx, cluster.ReportVolumes{Snapshots: []cluster.SnapshotReport{{ID: n.ID, Generation: n.Generation, Came: true}}})
}

func (l *Loop) receiveSnapshot(ctx context.Context, n *cluster.VolumeSnapshot) error {
	m, ref, err := l.movableSnapshot(n)
	if err != nil {
		return err
	}
	if here, err := m.OpenSnapshot(ref); err == nil { // It was copied, and the report was lost.
		return errors.Join(m.ReceiveSnapshot(ctx, ref, here), here.Close())
	}
	from, err := operate.OpenSnapshot(ctx, l.cfg.Sources, n, l.cfg.Log)
	if err != nil {
		return err
	}
	return errors.Join(operate.Passing(m.ReceiveSnapshot(ctx, ref, from)), from.Close())
}
