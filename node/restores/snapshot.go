package restores

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// pointWritten is the failpoint at which the disks of a rollback or a clone are complete, and not reported.
const pointWritten = "restores/snapshot/written"

// Points lists the failpoints of this package.
func Points() []string {
	return []string{pointWritten, pointCreated, pointStarted, pointCopied, pointMerged}
}

// runFromSnapshot is run for a rollback or a clone. The snapshot's files are on this node.
func (a *attempt) runFromSnapshot(ctx context.Context, view *cluster.View, r *cluster.BackupRestore) (cluster.FirmwareState, error) {
	n, _ := view.ServerSnapshot(string(r.Backup)) // Apply abandons a restore whose snapshot is gone.
	if r.Replica.Of != "" {
		var stop func()
		ctx, stop = a.reportCopying(ctx)
		defer stop()
	}
	for _, d := range r.Volumes {
		vol, _ := view.Volume(d.Volume)
		from, err := a.snapshotSource(ctx, n, d.Disk)
		if err == nil {
			err = a.cfg.Volumes.Restore(ctx, vol, d.Place, from, a.ownership())
		}
		if err != nil {
			return cluster.FirmwareState{}, err
		}
	}
	in, _ := view.Instance(r.Server.ID)
	for _, d := range r.RestoredDisks(in, n.AsBackup()) {
		if err := a.importSnapshotDisk(ctx, r, n, d); err != nil {
			return cluster.FirmwareState{}, err
		}
	}
	a.awaitReplicas(ctx)
	return n.Firmware, failpoint.Hit(failpoint.Within(ctx, string(in.ID)), pointWritten)
}

// snapshotSource returns a disk of a snapshot. A root disk is a qcow2 file, perhaps on a base image.
func (a *attempt) snapshotSource(ctx context.Context, n *cluster.ServerSnapshot, name string) (disk.Source, error) {
	from, err := a.cfg.Volumes.SnapshotSource(n, n.DiskIndex(name))
	if err == nil && name == cluster.RootDiskID {
		from.Format = string(disk.QCOW2)
		if img, ok := n.Base(); ok {
			from.Base, err = a.cfg.RootBase(ctx, img)
		}
	}
	return from, err
}

// importSnapshotDisk creates one of a server's own disks, as a reflink if the file system can.
func (a *attempt) importSnapshotDisk(ctx context.Context, r *cluster.BackupRestore, n *cluster.ServerSnapshot, to cluster.BackupDisk) error {
	from, err := a.snapshotSource(ctx, n, to.Name)
	if err != nil {
		return err
	}
	file, err := disk.OpenIdle(from.Location, false)
	if err != nil {
		return err
	}
	file.ID, file.Format, file.Overlay = virt.DiskID(to.Name), from.Format, from.Base.Base != ""
	return errors.Join(a.cfg.Driver.Import(ctx, r.Server.ID, r.Server.Epoch, file, from.Base, to.Bytes), file.Close())
}
