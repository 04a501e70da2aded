package restores

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	// An error that may pass is tried again for maxOutage, and any other one maxFailures times.
	maxOutage   = 5 * time.Minute
	maxFailures = 3

	progressEvery    = time.Second
	maxErrorBytes    = 1024
	maxFirmwareBytes = 4 << 20
)

var (
	errEnded  = errors.New("the restore has ended") // or was abandoned, which stops its worker
	errTarget = errors.New("the backup cannot be read")
)

// restore writes the disks of a restore and reports the result.
func (l *Loop) restore(ctx context.Context, r *cluster.BackupRestore) {
	a := &attempt{Loop: l, id: r.ID, log: l.cfg.Log.With("restore", r.ID, "backup", r.Backup), written: map[string]bool{}}
	if r.Instant && !a.restoreInstantly(ctx, r) {
		return
	}
	if r.Replica.Of == "" { // See awaitsPrimary.
		if !l.takeSlot(ctx) {
			return
		}
		defer l.freeSlot()
	}
	began := time.Now()
	var firmware cluster.FirmwareState
	if a.tryOrFail(ctx, r, func(ctx context.Context) (err error) { firmware, err = a.run(ctx); return err }) {
		a.log.Info("restored backup", "bytes", a.total, "took", time.Since(began))
		l.report(ctx, r, cluster.ReportBackupRestore{Attempt: a.number, Done: true, Firmware: firmware})
	}
}

// takeSlot waits for the restore's turn to write. It returns false if ctx ends first.
func (l *Loop) takeSlot(ctx context.Context) bool {
	select {
	case l.slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (l *Loop) freeSlot() { <-l.slots }

// tryOrFail repeats a step until it succeeds, and reports whether it has. A final error fails the restore.
func (a *attempt) tryOrFail(ctx context.Context, r *cluster.BackupRestore, step func(context.Context) error) bool {
	var failingSince time.Time
	for failures := 1; ; failures++ {
		err := step(store.WithRetryFor(ctx, maxOutage))
		if failures == 1 {
			failingSince = time.Now()
		}
		switch {
		case ctx.Err() != nil, errors.Is(err, errEnded):
			return false
		case err == nil:
			return true
		case a.number != 0 && isFinal(err, failures, time.Since(failingSince)):
			a.log.Warn("failed to restore backup, reporting the failure to the cluster", "err", err)
			a.report(ctx, r, a.failure(err))
			return false
		}
		a.log.Warn("failed to restore backup, will retry", "err", err)
		backoff.Sleep(ctx, retryDelay.After(failures))
	}
}

// failure returns the report of a restore that has failed.
func (a *attempt) failure(err error) cluster.ReportBackupRestore {
	return cluster.ReportBackupRestore{
		Attempt: a.number, Error: explain(err), Detail: printable.Text(err.Error(), maxErrorBytes),
		Damaged: isDamage(err),
	}
}

// isDamage reports whether an error shows that a backup is damaged or gone, so that it must be verified.
func isDamage(err error) bool {
	return errors.Is(err, repository.ErrDamaged) || errors.Is(err, repository.ErrNotFound)
}

// explain says why a restore failed, without the paths and addresses that only administrators may see.
func explain(err error) string {
	is := func(kinds ...error) bool {
		return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
	}
	switch {
	case is(repository.ErrDamaged):
		return "the backup is damaged: a part of it is missing or was altered"
	case is(repository.ErrNotFound):
		return "the backup is no longer on its target"
	case is(repository.ErrNewerFormat):
		return "the backup was written by a newer version of Kilonova"
	case is(store.ErrArchived):
		return "a part of the backup was moved to an archive storage class, from which it must be restored first"
	case is(errTarget, store.ErrUnavailable, store.ErrDenied):
		return "the backup target cannot be read"
	case is(errStalled):
		return "the copy makes no progress, because the backup target or a pool does not answer"
	case is(disk.ErrFull, syscall.ENOSPC, syscall.EDQUOT):
		return "there is not enough free space for the disks"
	}
	return notWritten + "; an administrator finds the reason in the events"
}

const notWritten = "the disks could not be written"

// isFinal reports whether a restore should fail with an error instead of trying again.
func isFinal(err error, failures int, failingFor time.Duration) bool {
	for _, final := range []error{
		repository.ErrDamaged, repository.ErrNotFound, repository.ErrWrongKey, repository.ErrNewerFormat,
		store.ErrArchived, disk.ErrFull, disk.ErrTimeLimit,
	} {
		if errors.Is(err, final) {
			return true
		}
	}
	temporary := errors.Is(err, store.ErrUnavailable) || errors.Is(err, virt.ErrUnavailable) ||
		errors.Is(err, volumes.ErrBackendUnavailable) || cluster.CodeOf(err) == cluster.Unavailable
	return failures >= maxFailures && (!temporary || failingFor >= maxOutage)
}

// attempt is one daemon's work on a restore. run may be called again after a failure.
type attempt struct {
	*Loop
	id      string
	log     *slog.Logger
	number  int             // 0 until the cluster has accepted the attempt
	written map[string]bool // the disks that are complete, by name
	cleared bool            // the server's own disks from earlier attempts are deleted

	repo     *backups.Repository
	manifest *repository.Manifest
	total    int64        // bytes of data in the backup
	done     atomic.Int64 // of them were read
}

func (a *attempt) run(ctx context.Context) (firmware cluster.FirmwareState, err error) {
	view, r, err := a.begin(ctx)
	if err != nil {
		return firmware, err
	}
	if r.Overlay != nil { // The disks have a guest's writes, and are completed by restoreInstantly alone.
		return firmware, errEnded
	}
	if err := a.clearEarlier(ctx, r); err != nil {
		return firmware, err
	}
	if r.FromSnapshot {
		return a.runFromSnapshot(ctx, view, r)
	}
	b, _ := view.Backup(r.Backup) // Apply abandons a restore whose backup, volume or server is gone.
	if a.repo, a.manifest, err = openBackup(ctx, view, r.Backup); err != nil {
		return firmware, err
	}
	defer a.repo.Close()
	a.total = 0
	for _, d := range a.manifest.Disks {
		a.total += d.DataBytes
	}
	defer a.reportProgress(ctx)()
	for _, d := range r.Volumes {
		vol, _ := view.Volume(d.Volume)
		err := a.copyDisk(ctx, d.Disk, func(ctx context.Context, from virt.ExportedDisk) error {
			return a.cfg.Volumes.Restore(ctx, vol, d.Place, disk.Source{Reader: from}, a.ownership())
		})
		if err != nil {
			return firmware, err
		}
	}
	in, ok := view.Instance(r.Server.ID)
	if !ok {
		return firmware, nil
	}
	for _, d := range r.RestoredDisks(in, b) {
		write := func(ctx context.Context, from virt.ExportedDisk) error { return a.importDisk(ctx, r, d, from) }
		if err := a.copyDisk(ctx, d.Name, write); err != nil {
			return firmware, err
		}
	}
	return a.readFirmware(ctx)
}

// openBackup opens the target of a backup, and reads its manifest. The caller closes the repository.
func openBackup(ctx context.Context, view *cluster.View, id cluster.BackupID) (*backups.Repository, *repository.Manifest, error) {
	b, ok := view.Backup(id)
	if !ok {
		return nil, nil, errEnded
	}
	target, _ := view.BackupTarget(b.Target)
	repo, err := backups.Open(ctx, view, target)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errTarget, err)
	}
	manifest, err := repo.Manifest(ctx, b.Stored.Manifest)
	if err == nil && manifest.Project != string(b.Stored.Project) {
		err = fmt.Errorf("the manifest is %w: it belongs to another project than the backup", repository.ErrDamaged)
	}
	if err != nil {
		repo.Close()
		return nil, nil, err
	}
	return repo, manifest, nil
}

// clearEarlier deletes the server's own disks that an earlier daemon wrote. The driver writes them
// again in any case, and until then they would count against the free space.
func (a *attempt) clearEarlier(ctx context.Context, r *cluster.BackupRestore) error {
	driver, ok := a.cfg.Driver.(virt.DiskDiscarder)
	if !ok || a.cleared || a.number == 1 || r.Server.ID == "" {
		return nil
	}
	err := driver.DiscardDisks(ctx, r.Server.ID, r.Server.Epoch)
	a.cleared = err == nil
	return err
}

// begin confirms the restore with the cluster, and commits the attempt if that is still to do.
func (a *attempt) begin(ctx context.Context) (*cluster.View, *cluster.BackupRestore, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	view, r, err := a.confirm(ctx)
	if err != nil || a.number != 0 {
		return view, r, err
	}
	if err := loop.Propose(ctx, a.cfg.Cluster, &cluster.ReportBackupRestore{ID: a.id, Node: a.cfg.Node, Attempt: r.Attempt + 1}); err != nil {
		return nil, nil, err
	}
	a.number = r.Attempt + 1
	return a.confirm(ctx) // A report of an earlier attempt may have come first.
}

func (a *attempt) confirm(ctx context.Context) (*cluster.View, *cluster.BackupRestore, error) {
	view, err := a.cfg.Cluster.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	r, ok := view.BackupRestore(a.id)
	if !ok || r.Abandoned {
		return nil, nil, errEnded
	}
	return view, r, nil
}

func (a *attempt) ownership() volumes.Ownership {
	return volumes.Ownership{Token: string(a.cfg.Node) + "-r" + strconv.Itoa(a.number), Check: func(ctx context.Context) error {
		_, _, err := a.confirm(ctx)
		return err
	}}
}

// reportProgress commits the percentage whenever it has changed, until stop is called.
func (a *attempt) reportProgress(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for reported := 0; ctx.Err() == nil; backoff.Sleep(ctx, progressEvery) {
			percent := int(min(99, 100*a.done.Load()/max(1, a.total)))
			o := &cluster.ReportBackupRestore{ID: a.id, Node: a.cfg.Node, Attempt: a.number, Percent: percent}
			if percent != reported && loop.Propose(ctx, a.cfg.Cluster, o) == nil {
				reported = percent
			}
		}
	})
	return func() { cancel(); wg.Wait() }
}

// copyDisk opens a disk of the backup and passes it to write, unless an earlier run has completed it.
func (a *attempt) copyDisk(ctx context.Context, name string, write func(context.Context, virt.ExportedDisk) error) error {
	if a.written[name] {
		return nil
	}
	reader, err := a.repo.OpenDisk(ctx, a.manifest, name)
	if err != nil {
		return err
	}
	defer reader.Close()
	ranges, err := reader.Ranges(ctx)
	if err != nil {
		return err
	}
	from := virt.ExportedDisk{ID: virt.DiskID(name), Format: string(disk.Raw), Bytes: reader.Size(), File: pusher{reader}}
	for _, r := range ranges {
		from.Extents = append(from.Extents, virt.Extent(r))
	}
	before, share := a.done.Load(), float64(disk.Length(from.Extents))
	ctx = disk.WithCopyOptions(ctx, disk.CopyOptions{Progress: func(done, total int64) error {
		a.done.Store(before + int64(share*float64(done)/float64(max(1, total))))
		return nil
	}})
	if err := write(ctx, from); err != nil {
		a.done.Store(before)
		return err
	}
	a.written[name] = true
	return nil
}

// importDisk creates one of a server's own disks with the size to.Bytes.
func (a *attempt) importDisk(ctx context.Context, r *cluster.BackupRestore, to cluster.BackupDisk, from virt.ExportedDisk) (err error) {
	if from.Bytes > to.Bytes {
		return fmt.Errorf("the manifest is %w: disk %s has %d bytes, and the catalog expects at most %d",
			repository.ErrDamaged, to.Name, from.Bytes, to.Bytes)
	}
	if from.ID == virt.DiskRoot {
		from.Bytes = to.Bytes
		if from, err = disk.AsQCOW2(from); err != nil {
			return err
		}
	}
	return a.cfg.Driver.Import(ctx, r.Server.ID, r.Server.Epoch, from, virt.RootDisk{}, to.Bytes)
}

// readFirmware returns the UEFI variables and TPM state in the backup, if it has any.
func (a *attempt) readFirmware(ctx context.Context) (state cluster.FirmwareState, err error) {
	if _, ok := a.manifest.Disk(cluster.BackupFirmwareDisk); !ok {
		return state, nil
	}
	reader, err := a.repo.OpenDisk(ctx, a.manifest, cluster.BackupFirmwareDisk)
	if err != nil {
		return state, err
	}
	defer reader.Close()
	data, err := io.ReadAll(io.NewSectionReader(reader, 0, min(reader.Size(), maxFirmwareBytes)))
	if err == nil && json.Unmarshal(data, &state) != nil {
		err = fmt.Errorf("the saved firmware state is %w", repository.ErrDamaged)
	}
	return state, err
}

// pusher lets a disk of a backup write its chunks as they arrive.
type pusher struct{ *repository.DiskReader }

// PushTo implements disk.Pusher.
func (p pusher) PushTo(ctx context.Context, w io.WriterAt) error { return p.CopyTo(ctx, w, nil) }
