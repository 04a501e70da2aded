package volumes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/disk"
)

// newSnapshot is a snapshot that is being taken.
type newSnapshot struct {
	SnapshotRef
	backend Backend
	secret  []byte
}

// snapshot takes a snapshot, and at the same moment all others that belong together with it.
func (l *Loop) snapshot(ctx context.Context, view *cluster.View, one *cluster.VolumeSnapshot) ([]cluster.SnapshotReport, error) {
	members, server := []*cluster.VolumeSnapshot{one}, cluster.InstanceID("")
	if one.For != nil && one.For.Together {
		server = one.For.Instance
		members = slices.DeleteFunc(slices.Collect(view.SnapshotsIn(one.Project)), func(n *cluster.VolumeSnapshot) bool {
			return dueSnapshot(view, n) != createSnapshotGroup || *n.For != *one.For
		})
	}
	var group []newSnapshot
	var all []*cluster.Volume
	for _, n := range members {
		vol, ok := view.Volume(n.Volume)
		switch {
		case !ok:
			return nil, fmt.Errorf("volume %s no longer exists", n.Volume)
		case n.File.Node != l.cfg.Node:
			return nil, fmt.Errorf("the server's volumes %s and %s are no longer on the same node", one.Volume, n.Volume)
		}
		if a, ok := vol.AttachmentTo(server); ok && server != "" && a.State == cluster.Attaching {
			return nil, cluster.Errorf(cluster.Unavailable, "volume %s is not attached to the server yet", vol.ID)
		}
		backend, err := l.cfg.Backends.ofSnapshot(n)
		if err != nil {
			return nil, err
		}
		all, group = append(all, vol), append(group, newSnapshot{l.snapshotRef(n), backend, vol.Secret})
	}
	err := keepTogether(ctx, group, func() (*Moment, error) { return l.takeMoment(ctx, server, true, all...) })
	reports := make([]cluster.SnapshotReport, len(members))
	for i, n := range members {
		reports[i] = cluster.SnapshotReport{ID: n.ID, Generation: n.Generation, Format: group[i].Format}
		if err == nil {
			err = l.chargeSnapshot(ctx, n, group[i].Format)
		}
	}
	if cluster.CodeOf(err) == cluster.NoRoom { // They are reported only after they are charged.
		err = errors.Join(err, removeSnapshots(ctx, group))
	}
	return reports, err
}

// keepTogether stores each disk of a moment as a snapshot, either all or none, and sets the formats.
// If all exist, their report may still be applied, so they stay. If only some exist, they were never
// reported and show another moment, so they are replaced.
func keepTogether(ctx context.Context, group []newSnapshot, take func() (*Moment, error)) (err error) {
	whole := true
	for i, n := range group {
		if group[i].Format, err = n.backend.FindSnapshot(ctx, n.Name); err != nil {
			return err
		}
		whole = whole && group[i].Format != ""
	}
	if whole {
		return nil
	}
	if len(group) > 1 { // This also removes the unfinished files of a former owner.
		if err := removeSnapshots(ctx, group); err != nil {
			return err
		}
	}
	m, err := take()
	if err != nil {
		return err
	}
	defer m.Close()
	for i, n := range group {
		from, err := m.Source(i)
		if err == nil {
			err = n.backend.KeepSnapshot(gently(ctx, from), n.SnapshotRef, from, n.secret)
		}
		if err != nil {
			return errors.Join(err, removeSnapshots(ctx, group[:i]))
		}
		group[i].Format = string(disk.Raw)
	}
	return nil
}

func removeSnapshots(ctx context.Context, all []newSnapshot) (err error) {
	for _, n := range all {
		err = errors.Join(err, n.backend.Remove(ctx, n.Name, n.Owner))
	}
	return err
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
