package volumes

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/setaside"
)

var _ setaside.Volumes = (*Loop)(nil)

// FindDamage implements setaside.Volumes.
func (l *Loop) FindDamage(ctx context.Context, vol *cluster.Volume) (string, error) {
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return "", err
	}
	return b.FindDamage(ctx, refOf(vol), vol.File.SizeGiB*bytesPerGiB)
}

// SnapshotPaths implements setaside.Volumes.
func (l *Loop) SnapshotPaths(view *cluster.View, id string) (all []string, err error) {
	if n, ok := view.Snapshot(cluster.SnapshotID(id)); ok && !n.Backend().ClusterWide() {
		m, ref, err := l.movableSnapshot(n)
		if err != nil {
			return nil, err
		}
		from, err := m.ReadSnapshot(ref)
		return []string{from.Location}, err
	}
	n, ok := view.ServerSnapshot(id)
	for i := 0; ok && i < len(n.Disks); i++ {
		if n.Disks[i].Backend().ClusterWide() {
			continue
		}
		from, err := l.SnapshotSource(n, i)
		if err != nil {
			return nil, err
		}
		all = append(all, from.Location)
	}
	return all, nil
}

// WriteRecovered implements setaside.Volumes. The location needs no owner, because only this node has it.
func (l *Loop) WriteRecovered(ctx context.Context, vol *cluster.Volume, place uint64, from Source) error {
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return err
	}
	to := refAt(vol, place)
	to.Owner = l.ownership(vol.Backend(), vol.Generation, func(*cluster.View) bool { return true })
	return Copy(ctx, b, to, from, vol.SizeGiB*bytesPerGiB)
}

// releasedFile describes an orphaned file. Only that of a volume in a local pool can be set aside.
func (l *Loop) releasedFile(view *cluster.View, file *cluster.OrphanedFile) (setaside.File, error) {
	vol, ok := view.Volume(file.Volume)
	if !ok || file.Backend().ClusterWide() {
		return setaside.InPlace(string(file.Volume)), nil
	}
	root, err := l.DirectoryOf(file.Backend())
	if err != nil {
		return setaside.File{}, err
	}
	path, err := l.pathIn(file.Backend(), refAt(vol, file.Place))
	return setaside.OfVolume(vol.ID, file.Place, root, path), err
}
