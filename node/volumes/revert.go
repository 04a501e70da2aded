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
	to.Owner = l.ownership(vol.Backend(), n.Generation, func(now *cluster.View) bool {
		current, ok := now.Snapshot(n.ID)
		return ok && current.File.Node == l.cfg.Node && current.File.RevertPlace == n.File.RevertPlace
	})
	from, err := b.ReadSnapshot(SnapshotRef{Name: string(n.ID), Format: n.File.Format})
	if err == nil {
		b, err = l.cfg.Backends.of(vol) // It may have moved to another pool since the snapshot.
	}
	if err != nil {
		return err
	}
	from.Encrypted, from.Secret = n.Secret != nil, n.Secret
	return Copy(ctx, b, to, from, n.SizeGiB*bytesPerGiB)
}
