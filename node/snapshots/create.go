package snapshots

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

func isFull(err error) bool {
	return errors.Is(err, disk.ErrFull) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// explain says why work failed, without the paths and addresses that only administrators may see.
func explain(err error) string {
	switch {
	case isFull(err):
		return "the server's host does not have enough free space"
	case cluster.CodeOf(err) == cluster.NoRoom:
		return err.Error()
	case errors.Is(err, virt.ErrUnavailable):
		return "the hypervisor on the server's host did not answer"
	case errors.Is(err, virt.ErrBackupInterrupted):
		return "another operation on the server interrupted it"
	}
	return "the disks could not be copied; an administrator finds the reason in the events"
}

// create takes a snapshot and returns the report of its success or failure. It tries only once,
// because another attempt would show a later point in time than the user asked for.
func (c *Config) create(ctx context.Context, n *cluster.ServerSnapshot) (*cluster.ReportServerSnapshot, error) {
	if err := loop.Commit(ctx, c.Cluster, &cluster.ReportServerSnapshot{ID: n.ID, At: n.Files.At, Started: true}); err != nil {
		return nil, err
	}
	view, err := c.Cluster.Read(ctx)
	if err != nil {
		return nil, err
	}
	if now, ok := view.ServerSnapshot(n.ID); !ok || now.Status != cluster.ServerSnapshotCreating {
		return failure(virt.ErrBackupInterrupted), nil // The report is stale.
	}
	t := &capture{Config: c, view: view, snapshot: n, report: cluster.ReportServerSnapshot{Done: true}}
	t.server, _ = view.Instance(n.Server) // Apply fails a snapshot whose server or volumes change.
	if err = t.run(ctx); err == nil {
		err = c.Volumes.ChargeServerSnapshot(ctx, n)
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		c.Log.Warn("failed to take a server snapshot, reporting the failure to the cluster", "snapshot", n.ID, "instance", n.Server, "err", err)
		return failure(err), nil
	}
	return &t.report, nil
}

// capture copies the disks of one server as they are at one point in time.
type capture struct {
	*Config
	view     *cluster.View
	snapshot *cluster.ServerSnapshot
	server   *cluster.Instance
	report   cluster.ReportServerSnapshot
}

func (t *capture) run(ctx context.Context) error {
	in := t.server
	if err := t.Volumes.CheckRestored(ctx, in); err != nil {
		return err
	}
	m := &volumes.Moment{Driver: t.Driver, Server: in.ID, Keep: true, Request: virt.BackupRequest{Snapshot: true, RequireQuiesce: in.Spec.MustQuiesce()}}
	defer m.Close()
	for i, d := range t.snapshot.Disks {
		t.report.Bytes = append(t.report.Bytes, d.Bytes)
		if err := t.add(ctx, m, i); err != nil {
			return err
		}
	}
	if in.HasFirmwareState() {
		m.Also = func(ctx context.Context) (err error) {
			t.report.Firmware, err = volumes.ReadFirmware(ctx, t.view, t.Firmware, in)
			return err
		}
	}
	if err := m.Take(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit(ctx, pointOpened); err != nil {
		return err
	}
	t.report.Quiesced = m.Opened.Quiesced
	for _, d := range m.Opened.Disks {
		t.report.Bytes[t.snapshot.DiskIndex(string(d.ID))] = d.Size
	}
	for i, d := range t.snapshot.Disks {
		from, err := m.Source(i)
		if err == nil && d.Name == cluster.RootDiskID && from.Format != string(disk.QCOW2) {
			from.Reader, err = disk.AsQCOW2(from.Reader)
		}
		if err == nil {
			err = t.Volumes.StoreSnapshotDisk(ctx, t.snapshot, i, t.snapshot.Files.At.Place, from)
		}
		if err != nil {
			return fmt.Errorf("copy disk %s to pool %s: %w", d.Name, d.Backend().Name(), err)
		}
	}
	return nil
}

// add adds disk number i to the moment.
func (t *capture) add(ctx context.Context, m *volumes.Moment, i int) error {
	id := virt.DiskID(t.snapshot.Disks[i].Name)
	if vol, ok := t.view.Volume(cluster.VolumeID(id)); ok {
		return t.Volumes.AddVolume(ctx, m, vol, t.server.MayWrite())
	}
	instant, err := t.reflink(ctx, id, i)
	m.Add(virt.BackupDisk{ID: id}, instant)
	return err
}

// reflink returns nil if one of the server's own disks has to be read through the hypervisor.
// The reflink of a root disk is a valid qcow2 file because it is taken while the guest is frozen or
// paused, when QEMU has flushed its metadata.
func (t *capture) reflink(ctx context.Context, id virt.DiskID, i int) (*volumes.InstantCopy, error) {
	files, ok := t.Driver.(virt.DiskFiles)
	if !ok {
		return nil, nil
	}
	path, err := files.DiskFile(ctx, t.server.ID, id)
	if err != nil {
		return nil, err
	}
	running := t.server.Status.Power == cluster.PowerRunning
	if id != virt.DiskRoot {
		return volumes.Reflink(disk.Source{Location: path, Format: string(disk.Raw)}, running), nil
	}
	instant := volumes.Reflink(disk.Source{Location: path, Format: string(disk.QCOW2)}, running)
	if instant == nil {
		return nil, nil
	}
	bytes, overlay, err := disk.Inspect(path)
	if _, hasBase := t.snapshot.Base(); err != nil || overlay && !hasBase {
		return nil, err
	}
	t.report.Bytes[i], t.report.Overlay = bytes, overlay
	return instant, nil
}
