package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/internal/loop"
	"github.com/kilonova/kilonova/node/internal/volumes"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// momentLimit is how long a guest may stay frozen or paused for the instant copies.
const momentLimit = 20 * time.Second

// explain says why work failed, without the paths and addresses that only administrators may see.
func explain(err error) string {
	switch {
	case errors.Is(err, disk.ErrFull), errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return "the server's host does not have enough free space"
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
	if err = t.run(ctx); ctx.Err() != nil {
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
	instant  []*volumes.InstantCopy
	report   cluster.ReportServerSnapshot
}

func (t *capture) name(i int) string { return t.snapshot.DiskName(i, t.snapshot.Files.At.Place) }

func (t *capture) run(ctx context.Context) error {
	if t.Driver == nil {
		return fmt.Errorf("read the disks of a server: %w", virt.ErrUnsupported)
	}
	if err := t.Volumes.CheckRestored(ctx, t.server); err != nil {
		return err
	}
	request := virt.BackupRequest{Series: "snapshot", Quiesce: true, RequireQuiesce: t.server.Spec.MustQuiesce()}
	for i, d := range t.snapshot.Disks {
		t.report.Bytes = append(t.report.Bytes, d.Bytes)
		instant, err := t.prepareInstantCopy(ctx, i)
		if err != nil {
			return err
		}
		if instant != nil {
			defer instant.Release()
			t.instant = append(t.instant, instant)
			continue
		}
		request.Disks = append(request.Disks, virt.BackupDisk{ID: virt.DiskID(d.Name), Secret: d.Secret})
	}
	if request.Checkpoints = len(t.instant); len(t.instant) > 0 || t.server.HasFirmwareState() {
		request.AtMoment = t.atMoment
	}
	opened, err := t.Driver.OpenBackup(ctx, t.server.ID, request)
	if err != nil {
		return err
	}
	defer func() { _ = opened.Close() }() // The driver retries a failed cleanup.
	if err := failpoint.Hit(ctx, PointOpened); err != nil {
		return err
	}
	t.report.Quiesced = opened.Quiesced
	for _, instant := range t.instant {
		if err := instant.Keep(ctx); err != nil {
			return err
		}
	}
	for _, d := range opened.Disks {
		if err := t.store(ctx, d); err != nil {
			return fmt.Errorf("copy disk %s: %w", d.ID, err)
		}
	}
	return nil
}

// prepareInstantCopy returns nil if disk number i has to be read through the hypervisor.
func (t *capture) prepareInstantCopy(ctx context.Context, i int) (*volumes.InstantCopy, error) {
	id, running := virt.DiskID(t.snapshot.Disks[i].Name), t.server.Status.Power == cluster.PowerRunning
	if vol, ok := t.view.Volume(cluster.VolumeID(id)); ok {
		return t.Volumes.PrepareInstantCopy(ctx, vol, t.name(i), running)
	}
	files, ok := t.Driver.(virt.DiskFiles)
	if !ok {
		return nil, nil
	}
	path, err := files.DiskFile(ctx, t.server.ID, id)
	if err != nil {
		return nil, err
	}
	instant := t.Volumes.PrepareReflink(path, t.name(i), running)
	if instant == nil || id != virt.DiskRoot {
		return instant, nil
	}
	bytes, overlay, err := disk.Inspect(path)
	if _, hasBase := t.snapshot.Base(); err != nil || overlay && !hasBase {
		return nil, err
	}
	t.report.Bytes[i], t.report.Overlay = bytes, overlay
	return instant, nil
}

// atMoment keeps what the hypervisor does not read.
func (t *capture) atMoment(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, momentLimit)
	defer cancel()
	errs := make([]error, len(t.instant))
	var wg sync.WaitGroup
	for i, instant := range t.instant {
		wg.Go(func() { errs[i] = instant.Take(ctx) })
	}
	err := t.readFirmware(ctx)
	wg.Wait()
	return errors.Join(append(errs, err)...)
}

// readFirmware prefers the node's files, which are newer than the committed state.
func (t *capture) readFirmware(ctx context.Context) error {
	in := t.server
	if t.report.Firmware, _ = t.view.FirmwareState(in.ID); t.Firmware == nil || !in.HasFirmwareState() {
		return nil
	}
	files, err := t.Firmware.FirmwareState(ctx, in.ID, in.Epoch, in.FirmwareEpoch())
	if err != nil && !errors.Is(err, virt.ErrNotFound) {
		return fmt.Errorf("read the UEFI variables and the TPM: %w", err)
	}
	t.report.Firmware = t.report.Firmware.Update(files)
	return nil
}

func (t *capture) store(ctx context.Context, d virt.DiskReader) error {
	i := t.snapshot.DiskIndex(string(d.ID))
	t.report.Bytes[i] = d.Size
	from, secret := virt.ExportedDisk{File: d, Bytes: d.Size, Extents: d.Data}, t.snapshot.Disks[i].Secret
	if secret != nil { // Encryption fills the holes.
		if err := disk.CheckFreeSpace(t.DataDir, d.Size); err != nil {
			return err
		}
	}
	if d.ID == virt.DiskRoot {
		extents := make([]disk.Extent, len(d.Data))
		for i, e := range d.Data {
			extents[i] = disk.Extent(e)
		}
		image, err := disk.NewQCOW2View(zeroPadded{d}, d.Size, extents)
		if err != nil {
			return err
		}
		from = virt.ExportedDisk{File: image, Bytes: image.Size(), Extents: []virt.Extent{{Length: image.Size()}}}
	}
	return t.Volumes.StoreSnapshotDisk(ctx, t.name(i), secret, from)
}

// zeroPadded reads a disk as if zeros followed it, to fill its last qcow2 cluster.
type zeroPadded struct{ disk virt.DiskReader }

func (z zeroPadded) ReadAt(p []byte, offset int64) (int, error) {
	inside := int(min(max(z.disk.Size-offset, 0), int64(len(p))))
	if n, err := z.disk.ReadAt(p[:inside], offset); n < inside || err != nil && err != io.EOF {
		return n, err
	}
	clear(p[inside:])
	return len(p), nil
}
