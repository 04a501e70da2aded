package volumes

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// snapshot takes a snapshot of a volume and returns its format.
func (l *Loop) snapshot(ctx context.Context, view *cluster.View, b Backend, n *cluster.VolumeSnapshot) (string, error) {
	vol, ok := view.Volume(n.Volume)
	if !ok {
		return "", fmt.Errorf("volume %s no longer exists", n.Volume)
	}
	return b.Snapshot(ctx, l.originalRef(vol, n), l.snapshotRef(n), func(paths []string) error {
		return l.withSingleWriter(ctx, []*cluster.Volume{vol}, func() error {
			captured, err := l.capture(ctx, vol, paths[0], n.File.Reflink)
			if err == nil && !captured {
				return ErrNotInUse
			}
			return err
		})
	})
}

// snapshotGroup takes the snapshots of an instance's volumes at one point in time. The snapshot one
// represents the group.
func (l *Loop) snapshotGroup(ctx context.Context, view *cluster.View, b Backend, one *cluster.VolumeSnapshot) ([]cluster.SnapshotReport, error) {
	var (
		reports []cluster.SnapshotReport
		group   Group
		copies  []virt.Copy
		all     []*cluster.Volume
	)
	in, ok := view.Instance(one.For.Instance)
	quiesced := ok && in.Spec.MustQuiesce()
	for n := range view.SnapshotsIn(one.Project) {
		if n.For == nil || *n.For != *one.For || dueSnapshot(view, n) != createSnapshotGroup {
			continue
		}
		vol, ok := view.Volume(n.Volume)
		switch {
		case !ok:
			return nil, fmt.Errorf("volume %s no longer exists", n.Volume)
		case n.File.Node != l.cfg.Node:
			return nil, fmt.Errorf("the server's volumes %s and %s are no longer on the same node", one.Volume, n.Volume)
		}
		if a, ok := vol.AttachmentTo(n.For.Instance); ok && a.State == cluster.Attaching {
			return nil, cluster.Errorf(cluster.Unavailable, "volume %s is not attached to the server yet", vol.ID)
		}
		backend, err := l.cfg.Backends.ofSnapshot(n)
		if err != nil {
			return nil, err
		}
		reports = append(reports, cluster.SnapshotReport{ID: n.ID, Generation: n.Generation})
		all = append(all, vol)
		group.Members = append(group.Members, GroupMember{backend, l.originalRef(vol, n), l.snapshotRef(n)})
		copies = append(copies, virt.Copy{Disk: virt.DiskID(vol.ID), Secret: vol.Secret, Quiesced: quiesced, Reflink: n.File.Reflink})
	}
	group.Unchanged = func() error { return l.checkUnchanged(ctx, all) }
	live := func(capture func() error) error {
		err := l.withSingleWriter(ctx, all, capture)
		if in, there := view.Instance(one.For.Instance); errors.Is(err, virt.ErrNotFound) && (!there || in.Node == "") {
			return ErrNotInUse
		}
		return err
	}
	group.Live = func(paths []string) error {
		for i := range copies {
			copies[i].Path = paths[i]
		}
		return live(func() error { return l.cfg.Driver.Capture(ctx, one.For.Instance, copies, true, nil) })
	}
	group.LiveAt = func(paths []string, take func(context.Context) error) error {
		return live(func() error { return l.captureAt(ctx, one.For.Instance, copies, paths, take) })
	}
	formats, err := b.SnapshotGroup(ctx, group)
	if err != nil {
		return nil, err
	}
	for i, format := range formats {
		reports[i].Format = format
	}
	return reports, nil
}

// checkUnchanged returns an error if one of the volumes has a newer generation in the current state.
func (l *Loop) checkUnchanged(ctx context.Context, all []*cluster.Volume) error {
	now, err := l.cfg.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	for _, before := range all {
		if vol, ok := now.Volume(before.ID); !ok || vol.Generation != before.Generation {
			return cluster.Errorf(cluster.Unavailable, "volume %s was attached to another server while it was being copied", before.ID)
		}
	}
	return nil
}
