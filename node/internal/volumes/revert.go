package volumes

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
)

// revert copies a snapshot to a new place of its volume. The volume's old data stays untouched: the
// cluster switches to the copy when this node reports it, and only then permits the removal.
func (l *Loop) revert(ctx context.Context, view *cluster.View, b Backend, n *cluster.VolumeSnapshot) error {
	vol, ok := view.Volume(n.Volume)
	if !ok {
		return fmt.Errorf("volume %s no longer exists", n.Volume)
	}
	to := refAt(vol, n.File.RevertPlace)
	to.Owner = l.ownership(n.Backend(), n.Generation, func(now *cluster.View) bool {
		current, ok := now.Snapshot(n.ID)
		return ok && current.File.Node == l.cfg.Node && current.File.RevertPlace == n.File.RevertPlace
	})
	from := l.snapshotRef(n)
	from.Format = n.File.Format
	return b.Revert(ctx, to, from, n.SizeGiB*bytesPerGiB)
}

// Revert implements Backend.
func (d *directory) Revert(ctx context.Context, to Ref, n SnapshotRef, bytes int64) error {
	from, err := d.ReadSnapshot(n)
	if err != nil {
		return err
	}
	from.Encrypted = to.Secret != nil
	return d.Create(ctx, to, from, bytes)
}
