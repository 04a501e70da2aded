package restores

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// The failpoints of an instant restore, in their order. The last two are passed once for each disk.
const (
	pointCreated = "restores/instant/created"
	pointStarted = "restores/instant/started"
	pointCopied  = "restores/instant/copied"
	pointMerged  = "restores/instant/merged"
)

const (
	// yieldingSpeed limits the copy, in bytes per second, while its guest waits for the target.
	yieldingSpeed = 16 << 20

	// After a failure the copy rests as long as it had written to its disk, because it begins that again.
	maxRest = 15 * time.Minute
)

// instantRestore is an attempt whose server starts before its disks are written.
type instantRestore struct {
	*attempt
	record *cluster.BackupRestore // as it was when the worker began
	driver virt.Overlays
	disks  []overlaidDisk
	source *guestSource
	status copyStatus
}

// overlaidDisk is a disk of the guest with its origin in the backup.
type overlaidDisk struct {
	virt.Overlay
	name   string                  // in the backup
	volume *cluster.RestoredVolume // nil for an own disk
}

// restoreInstantly carries out an instant restore. It returns true if that has become a full one, which
// is still to do.
func (a *attempt) restoreInstantly(ctx context.Context, r *cluster.BackupRestore) (inFull bool) {
	view, _ := a.cfg.Cluster.Latest()
	in, hasServer := view.Instance(r.Server.ID)
	b, hasBackup := view.Backup(r.Backup)
	if !hasServer || !hasBackup { // It was abandoned meanwhile.
		return false
	}
	ctx = failpoint.Within(ctx, string(in.ID), string(b.ID))
	i := &instantRestore{attempt: a, record: r, source: newGuestSource(ctx, a.cfg, r.Backup)}
	defer i.source.close()
	i.driver, _ = a.cfg.Driver.(virt.Overlays)
	for _, d := range r.RestoredDisks(in, b) {
		i.addDisk(virt.DiskID(d.Name), d.Name, d.Bytes, nil)
	}
	for _, d := range r.Volumes {
		i.addDisk(virt.DiskID(d.Volume), d.Disk, d.SizeGiB<<30, &d)
	}
	stop := i.serve(ctx) // A guest that runs already must not wait for the cluster.
	defer func() { stop() }()
	if r.Overlay == nil {
		// A failure does not end a restore whose server has started after all, so only ctx ends the rest.
		a.tryOrFail(ctx, r, func(ctx context.Context) (err error) { inFull, err = i.start(ctx); return err })
		if inFull {
			return true
		}
	}
	began := time.Now()
	if i.complete(ctx) {
		stop()
		stop = func() {} // The server's next restore may serve its own backup from the report on.
		a.log.Info("completed the disks of a server that ran from its backup", "took", time.Since(began))
		a.report(ctx, r, cluster.ReportBackupRestore{Attempt: a.number, Done: true})
	}
	return false
}

func (i *instantRestore) addDisk(id virt.DiskID, name string, bytes int64, volume *cluster.RestoredVolume) {
	i.disks = append(i.disks, overlaidDisk{virt.Overlay{Disk: id, Bytes: bytes, Backup: guestDisk{i.source, name}}, name, volume})
}

func (i *instantRestore) overlays() (all []virt.Overlay) {
	for _, d := range i.disks {
		all = append(all, d.Overlay)
	}
	return all
}

// serve offers the backup to the guest until stop is called.
func (i *instantRestore) serve(ctx context.Context) (stop func()) {
	stop = func() {}
	if i.driver == nil {
		return stop
	}
	i.persist(ctx, i.record, "failed to offer a backup to its guest, will retry", func(ctx context.Context) error {
		serving, err := i.driver.ServeOverlays(ctx, i.record.Server.ID, i.record.Server.Epoch, i.overlays())
		if err == nil {
			stop = serving
		}
		return err
	})
	return stop
}

// start creates the overlays and has the cluster start the server, or tells it why that is impossible.
func (i *instantRestore) start(ctx context.Context) (inFull bool, err error) {
	view, r, err := i.begin(ctx)
	if err != nil || r.Overlay != nil || !r.Instant {
		return err == nil && !r.Instant, err
	}
	report := cluster.ReportBackupRestore{Attempt: i.number, Started: true}
	report.Firmware, err = i.prepare(ctx, view)
	if refusal := new(virt.OverlayRefusal); errors.As(err, &refusal) {
		i.log.Info("server cannot start from its backup, restoring it in full", "why", refusal.Reason)
		report.Started, report.InFull = false, refusal.Reason
	} else if err != nil {
		return false, err
	}
	i.report(ctx, r, report)
	return !report.Started, nil
}

// prepare checks that the backup has every disk, creates the overlays, and returns the saved firmware state.
func (i *instantRestore) prepare(ctx context.Context, view *cluster.View) (firmware cluster.FirmwareState, err error) {
	if i.driver == nil {
		return firmware, &virt.OverlayRefusal{Reason: "its hypervisor cannot start a guest from a backup"}
	}
	if i.repo, i.manifest, err = openBackup(ctx, view, i.record.Backup); err != nil {
		return firmware, err
	}
	defer i.repo.Close()
	for _, d := range i.disks {
		if saved, ok := i.manifest.Disk(d.name); !ok || saved.Size > d.Bytes {
			return firmware, fmt.Errorf("the manifest is %w: disk %s is missing, or larger than the catalog says", repository.ErrDamaged, d.name)
		}
	}
	if err := i.driver.CreateOverlays(ctx, i.record.Server.ID, i.record.Server.Epoch, i.overlays()); err != nil {
		return firmware, err
	}
	if err := failpoint.Hit(ctx, pointCreated); err != nil {
		return firmware, err
	}
	return i.readFirmware(ctx)
}

// complete replaces all overlays with disks, and reports whether it has. No failure ends it.
func (i *instantRestore) complete(ctx context.Context) bool {
	i.persist(ctx, i.record, "failed to take over a restore, will retry", func(ctx context.Context) error {
		if _, _, err := i.begin(ctx); !errors.Is(err, errEnded) {
			return err
		}
		return nil
	})
	defer i.reportStatus(ctx)()
	for failures := 1; i.awaitTurn(ctx); failures++ {
		err := i.completeDisks(store.WithRetryFor(ctx, maxOutage))
		i.freeSlot()
		if err == nil || ctx.Err() != nil || errors.Is(err, errEnded) {
			return err == nil
		}
		i.log.Warn("failed to complete the disks of a server that runs from its backup, will retry", "err", err)
		i.status.fail(err)
		backoff.Sleep(ctx, max(retryDelay.After(failures), min(i.status.takeWritingTime(), maxRest)))
	}
	return false
}

// awaitTurn waits until the disks are to be copied, and takes a slot. It returns false if ctx ends first.
func (i *instantRestore) awaitTurn(ctx context.Context) bool {
	for {
		view, changed := i.cfg.Cluster.Latest()
		if r, ok := view.BackupRestore(i.id); ok && r.Overlay != nil && !view.CopiesNothing(r) {
			return ctx.Err() == nil && i.takeSlot(ctx)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

func (i *instantRestore) completeDisks(ctx context.Context) error {
	view, r, err := i.begin(ctx)
	if err == nil {
		err = failpoint.Hit(ctx, pointStarted)
	}
	if err == nil {
		i.repo, i.manifest, err = openBackup(ctx, view, r.Backup)
	}
	if err != nil {
		return err
	}
	defer i.repo.Close()
	var total, done int64
	for _, d := range i.disks {
		saved, _ := i.manifest.Disk(d.name)
		total += saved.DataBytes
	}
	for _, d := range i.disks {
		i.done.Store(done)
		if err := i.completeDisk(ctx, view, d, total); err != nil {
			return err
		}
		saved, _ := i.manifest.Disk(d.name)
		done += saved.DataBytes
		i.status.advance(done, total)
		if err := failpoint.Hit(ctx, pointMerged); err != nil {
			return err
		}
	}
	return nil
}

func (i *instantRestore) completeDisk(ctx context.Context, view *cluster.View, d overlaidDisk, total int64) (err error) {
	c := virt.Completion{Disk: virt.Disk{ID: d.Disk}, Bytes: d.Bytes}
	write := func(ctx context.Context, from virt.ExportedDisk) error {
		return i.importDisk(ctx, i.record, cluster.BackupDisk{Name: d.name, Bytes: d.Bytes}, from)
	}
	var vol *cluster.Volume
	if d.volume != nil {
		vol, _ = view.Volume(d.volume.Volume) // It cannot be deleted while it is restored.
		if c.Disk, err = i.cfg.Volumes.RestoredDisk(vol, d.volume.Place); err != nil {
			return err
		}
		write = func(ctx context.Context, from virt.ExportedDisk) error {
			return i.cfg.Volumes.Restore(ctx, vol, d.volume.Place, disk.Source{Reader: from}, i.ownership())
		}
	}
	c.Write = func(ctx context.Context, again bool) error {
		defer i.status.watch()()
		if again && vol != nil {
			if err := i.cfg.Volumes.UndoRestore(ctx, vol, d.volume.Place, i.ownership()); err != nil {
				return err
			}
		}
		delete(i.written, d.name) // The driver knows better.
		progress := func(_, _ int64) error { i.status.advance(i.done.Load(), total); return nil }
		if err := i.copyDisk(disk.WithCopyOptions(ctx, disk.CopyOptions{Speed: i.speed, Progress: progress}), d.name, write); err != nil {
			return err
		}
		return failpoint.Hit(ctx, pointCopied)
	}
	return i.driver.CompleteDisk(ctx, i.record.Server.ID, i.record.Server.Epoch, c)
}

// speed leaves the target to the guest while that is waiting for it.
func (i *instantRestore) speed() int64 {
	if i.source.fetching.Load() > 0 {
		return yieldingSpeed
	}
	return 0
}
