package restores

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// PointWritten is the failpoint at which the disks of a rollback or a clone are complete, and not reported.
const PointWritten = "restores/snapshot/written"

// Points lists the failpoints of this package.
func Points() []string { return []string{PointWritten} }

// runFromSnapshot is run for a rollback or a clone. The snapshot's files are on this node.
func (a *attempt) runFromSnapshot(ctx context.Context, view *cluster.View, r *cluster.BackupRestore) (cluster.FirmwareState, error) {
	n, _ := view.ServerSnapshot(string(r.Backup)) // Apply abandons a restore whose snapshot is gone.
	for _, d := range r.Volumes {
		vol, _ := view.Volume(d.Volume)
		name := n.DiskName(n.DiskIndex(d.Disk), n.Files.At.Place)
		if err := a.cfg.Volumes.RestoreSnapshotDisk(ctx, vol, d.Place, name, a.ownership()); err != nil {
			return cluster.FirmwareState{}, err
		}
	}
	in, _ := view.Instance(r.Server.ID)
	for _, d := range r.RestoredDisks(in, n.AsBackup()) {
		if err := a.importSnapshotDisk(ctx, r, n, d); err != nil {
			return cluster.FirmwareState{}, err
		}
	}
	return n.Firmware, failpoint.Hit(failpoint.Within(ctx, string(in.ID)), PointWritten)
}

// importSnapshotDisk creates one of a server's own disks, as a reflink if the file system can.
func (a *attempt) importSnapshotDisk(ctx context.Context, r *cluster.BackupRestore, n *cluster.ServerSnapshot, to cluster.BackupDisk) (err error) {
	from, err := a.cfg.Volumes.OpenSnapshotDisk(n.DiskName(n.DiskIndex(to.Name), n.Files.At.Place))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	if from.ID = virt.DiskID(to.Name); from.ID == virt.DiskRoot {
		from.Format = string(disk.QCOW2)
	}
	var base virt.RootDisk
	if img, ok := n.Base(); ok && from.ID == virt.DiskRoot {
		from.Overlay = true
		if base, err = a.cfg.RootBase(ctx, img); err != nil {
			return err
		}
	}
	var needed int64
	for _, e := range from.Extents {
		needed += e.Length
	}
	if err := disk.CheckFreeSpace(a.cfg.DataDir, needed); err != nil {
		return err
	}
	return a.cfg.Driver.Import(ctx, r.Server.ID, r.Server.Epoch, from, base, to.Bytes)
}
