package volumes

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt/disk"
)

// measureEvery is how often a node compares its snapshots' files with their charges. They differ for
// a snapshot of an earlier release, and can after a move to another file system.
const measureEvery = 5 * time.Minute

// aboveFloor makes the copies under a context fail before they take a pool below its floor.
func aboveFloor(ctx context.Context) context.Context {
	return disk.WithCopyOptions(ctx, disk.CopyOptions{Floor: cluster.SnapshotFloor})
}

// usedBytes returns the size of a file's blocks, including those that it shares with others.
func usedBytes(file Source, err error) (int64, error) {
	var stat syscall.Stat_t
	if err == nil {
		err = syscall.Stat(file.Location, &stat)
	}
	if err != nil {
		return 0, fmt.Errorf("measure snapshot: %w", err)
	}
	return stat.Blocks * 512, nil
}

// chargeSnapshot reports what the file of a volume's snapshot uses, if that changes its charge.
func (l *Loop) chargeSnapshot(ctx context.Context, n *cluster.VolumeSnapshot, format string) error {
	if n.Backend().ClusterWide() {
		return nil
	}
	b, err := l.cfg.Backends.ofSnapshot(n)
	if err != nil {
		return err
	}
	used, err := usedBytes(b.ReadSnapshot(SnapshotRef{Name: string(n.ID), Format: format}))
	if err != nil || cluster.SnapshotChargeGiB(used, n.SizeGiB) == n.ChargedGiB() {
		return err
	}
	return loop.Commit(ctx, l.cfg.Cluster, &cluster.ChargeVolumeSnapshot{ID: n.ID, Node: l.cfg.Node, UsedBytes: used})
}

// ChargeServerSnapshot reports what the files of a server's snapshot use, if that changes its charge.
// The error has the code NoRoom if a new snapshot would take space that is promised to other disks.
func (l *Loop) ChargeServerSnapshot(ctx context.Context, n *cluster.ServerSnapshot) (err error) {
	o, changed := &cluster.ChargeServerSnapshot{ID: n.ID, At: n.Files.At, UsedBytes: make([]int64, len(n.Disks))}, false
	for i, d := range n.Disks {
		if d.Backend().ClusterWide() {
			continue
		}
		if o.UsedBytes[i], err = usedBytes(l.SnapshotSource(n, i)); err != nil {
			return err
		}
		changed = changed || cluster.SnapshotChargeGiB(o.UsedBytes[i], d.SizeGiB) != d.ChargedGiB()
	}
	if !changed {
		return nil
	}
	return loop.Commit(ctx, l.cfg.Cluster, o)
}

// measureSnapshots corrects the charges of this node's complete snapshots until ctx ends.
func (l *Loop) measureSnapshots(ctx context.Context) {
	for backoff.Sleep(ctx, measureEvery) {
		if err := l.correctCharges(ctx); err != nil { // They keep their charges, and a failed pool has its own alert.
			l.cfg.Log.Debug("failed to measure snapshots, will retry", "err", err)
		}
	}
}

func (l *Loop) correctCharges(ctx context.Context) error {
	var errs []error
	view, _ := l.cfg.Cluster.Latest()
	for n := range view.SnapshotsOn(l.cfg.Node) {
		if n.Movable() {
			errs = append(errs, l.chargeSnapshot(ctx, n, n.File.Format))
		}
	}
	for n := range view.ServerSnapshots("") {
		if n.Files.At.Node == l.cfg.Node && n.Complete() != nil {
			errs = append(errs, l.ChargeServerSnapshot(ctx, n))
		}
	}
	return errors.Join(errs...)
}
