package restores

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/delta"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

// The failpoints of a standby's update. Their scopes are the member's ID and name.
const (
	pointFetching  = "standbys/update/fetching"  // the chunks that differ are known
	pointStaged    = "standbys/update/staged"    // the staging file is durable, and not reported
	pointCommitted = "standbys/update/committed" // no disk is written yet
	pointDisk      = "standbys/update/disk"      // one disk is written
	pointApplied   = "standbys/update/applied"   // all are, which is not reported
)

// updateOutage is how long an update waits for its target. The leader begins another one later.
const updateOutage = 30 * time.Second

// update is one daemon's work on the update of a standby's member.
type update struct {
	*updater
	log    *slog.Logger
	id     string
	number uint64

	// These are as the cluster has last confirmed them.
	view   *cluster.View
	member *cluster.StandbyMember
	dir    delta.Dir
	disks  []standbyDisk
}

// standbyDisk is a disk that an update writes.
type standbyDisk struct {
	delta.Disk
	part   *cluster.StandbyMember
	volume *cluster.Volume // nil for a server's own disk
	bytes  int64           // of an own disk, afterwards
}

// update stages an update unless it is committed, and then writes it.
func (u *updater) update(ctx context.Context, m *cluster.StandbyMember) {
	ctx = failpoint.Within(ctx, m.ID, m.Name)
	w := &update{updater: u, id: m.ID, number: m.Update.Number, log: u.cfg.Log.With("member", m.ID, "name", m.Name, "backup", m.Update.Backup)}
	for failures, reported := 0, ""; ctx.Err() == nil; {
		err := w.confirm(ctx)
		if err == nil {
			err = w.step(ctx)
		}
		switch {
		case ctx.Err() != nil, errors.Is(err, errEnded):
			return
		case err == nil:
			continue
		}
		failures++
		w.log.Warn("failed to update a standby, will retry", "err", err)
		if text := printable.Text(err.Error(), maxErrorBytes); w.member != nil && text != reported && cluster.CodeOf(err) != cluster.Unavailable {
			failed := cluster.ReportStandbyUpdate{Error: text, Lost: errors.Is(err, delta.ErrLost), Damaged: errors.Is(err, repository.ErrDamaged)}
			if w.report(ctx, failed) == nil {
				reported = text
			}
		}
		backoff.Sleep(ctx, retryDelay.After(failures))
	}
}

func (w *update) step(ctx context.Context) error {
	if w.member.Update.Committed {
		return w.apply(ctx)
	}
	select {
	case w.staging <- struct{}{}:
		defer func() { <-w.staging }()
		return w.stage(store.WithRetryFor(ctx, updateOutage))
	case <-ctx.Done():
		return ctx.Err()
	}
}

// report commits a report, whose outcome is then known.
func (w *update) report(ctx context.Context, o cluster.ReportStandbyUpdate) error {
	o.ID, o.Number, o.Node = w.id, w.number, w.cfg.Node
	if err := loop.Commit(ctx, w.cfg.Cluster, &o); cluster.CodeOf(err) != cluster.Stale {
		return err
	}
	return errEnded
}

// read returns the member through the leader, or errEnded.
func (w *update) read(ctx context.Context) (view *cluster.View, m *cluster.StandbyMember, err error) {
	if err := loop.Retry(ctx, func() (err error) { view, err = w.cfg.Cluster.Read(ctx); return err }); err != nil {
		return nil, nil, err
	}
	m, ok := view.StandbyMember(w.id)
	if !ok || m.Update == nil || m.Update.Number != w.number || m.Node != w.cfg.Node {
		return nil, nil, errEnded
	}
	return view, m, nil
}

// confirm reads the update again. A daemon that has just started may know of one whose disks are in use by now.
func (w *update) confirm(ctx context.Context) error {
	view, m, err := w.read(ctx)
	if err != nil {
		return err
	}
	sb, _ := view.Standby(m.Standby)
	target, _ := view.BackupTarget(sb.Target)
	w.view, w.member, w.dir, w.disks = view, m, delta.Dir{Path: w.cfg.StandbyDir, Secret: target.RecoveryKey}, nil
	for _, d := range m.Update.Disks {
		w.disks = append(w.disks, standbyDisk{Disk: delta.Disk{Key: indexPrefix(m) + d.Name, Name: d.Name}, part: m, bytes: d.Bytes})
	}
	for _, id := range m.Update.Volumes {
		part, _ := view.StandbyMember(string(id))
		v, ok := view.Volume(id)
		if !ok {
			return fmt.Errorf("volume %s is gone: %w", id, delta.ErrLost)
		}
		w.disks = append(w.disks, standbyDisk{Disk: delta.Disk{Key: indexPrefix(part) + "volume", Name: string(id)}, part: part, volume: v})
	}
	return nil
}

func (w *update) stage(ctx context.Context) (err error) {
	a := &attempt{Loop: w.Loop, written: map[string]bool{}}
	if a.repo, a.manifest, err = openBackup(ctx, w.view, w.member.Update.Backup); errors.Is(err, errEnded) {
		return fmt.Errorf("the backup was %w on its target", repository.ErrNotFound)
	} else if err != nil {
		return err
	}
	defer a.repo.Close()
	request := delta.Request{Repo: a.repo.Repository, Manifest: a.manifest, Reserve: func(bytes int64) error {
		return errors.Join(failpoint.Hit(ctx, pointFetching), disk.CheckFreeSpace(filepath.Dir(w.dir.Path), bytes))
	}}
	request.Open = func(ctx context.Context, d delta.Disk) (delta.Reader, error) { return w.open(ctx, d, false) }
	for _, d := range w.disks {
		if err := w.addDisk(ctx, a, d); err != nil {
			return err
		}
		w.keepIndex(ctx, a, d)
		request.Disks = append(request.Disks, d.Disk)
	}
	stats, err := w.dir.Stage(ctx, stagingName(w.member), request)
	if err != nil {
		return err
	}
	staged := cluster.ReportStandbyUpdate{Staged: true, FetchedBytes: stats.FetchedBytes}
	if staged.Firmware, err = a.readFirmware(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit(ctx, pointStaged); err != nil {
		return err
	}
	w.log.Info("staged an update of a standby", "changed", stats.ChangedBytes, "fetched", stats.FetchedBytes, "hashed", stats.HashedBytes)
	return w.report(ctx, staged)
}

// addDisk restores an own disk that the server gets only with this update. Nothing uses it before the commit.
func (w *update) addDisk(ctx context.Context, a *attempt, d standbyDisk) error {
	if d.volume != nil {
		return nil
	}
	at, err := w.locate(w.view, w.member, d)
	if _, missing := os.Stat(at.Path); err != nil || !errors.Is(missing, fs.ErrNotExist) {
		return err
	}
	in, _ := w.view.Instance(cluster.InstanceID(w.id))
	had := d.Name == cluster.RootDiskID && !in.Spec.Boot.Volume
	for i := range in.Spec.LocalDisks(&in.Spec.Flavor).EphemeralGiB {
		had = had || d.Name == cluster.EphemeralDiskID(i) && !in.Spec.Boot.IsMoved(d.Name)
	}
	if had && d.part.Backup != "" { // A scrub has it fetched again.
		return fmt.Errorf("the file of disk %s is missing", d.Name)
	} else if had {
		return fmt.Errorf("the file of disk %s is missing; delete the standby and create it again", d.Name)
	}
	if err := w.dir.Forget(d.Key); err != nil {
		return err
	}
	r := &cluster.BackupRestore{Server: cluster.RestoredServer{ID: in.ID, Epoch: in.DiskEpoch()}}
	return a.copyDisk(ctx, d.Name, func(ctx context.Context, from virt.ExportedDisk) error {
		return a.importDisk(ctx, r, cluster.BackupDisk{Name: d.Name, Bytes: d.bytes}, from)
	})
}

// keepIndex takes the index of a disk that a restore has written from its backup. A disk without one is hashed,
// which only takes longer. A restore may have left swap space out.
func (w *update) keepIndex(ctx context.Context, a *attempt, d standbyDisk) {
	b, ok := w.view.Backup(d.part.Backup)
	if !ok || !d.part.Filled || d.Name == cluster.SwapDiskID || w.dir.Applied(d.Key) != "" {
		return
	}
	m, err := a.repo.Manifest(ctx, b.Stored.Manifest)
	if err == nil {
		err = w.dir.Record(ctx, a.repo.Repository, m, d.Disk)
	}
	if err != nil {
		w.log.Info("the index of a standby's disk is not available, so the disk is hashed", "disk", d.Name, "err", err)
	}
}

func (w *update) apply(ctx context.Context) error {
	if err := failpoint.Hit(ctx, pointCommitted); err != nil {
		return err
	}
	var keys []string
	for _, d := range w.disks {
		if err := w.grow(ctx, d); err != nil {
			return err
		}
		keys = append(keys, d.Key)
	}
	open := func(ctx context.Context, d delta.Disk, _ int64) (delta.Writer, error) {
		opened, err := w.open(ctx, d, true)
		return writtenDisk{opened, func() error { return failpoint.Hit(ctx, pointDisk) }}, err
	}
	if err := w.dir.Apply(ctx, stagingName(w.member), w.member.Update.Stored.Manifest, keys, open); err != nil {
		return err
	}
	if err := failpoint.Hit(ctx, pointApplied); err != nil {
		return err
	}
	if err := w.report(ctx, cluster.ReportStandbyUpdate{Written: true}); err != nil {
		return err
	}
	return errEnded
}

// writtenDisk passes a failpoint when it is closed.
type writtenDisk struct {
	localDisk
	closed func() error
}

func (d writtenDisk) Close() error { return errors.Join(d.localDisk.Close(), d.closed()) }

// locate returns where a disk is.
func (w *updater) locate(view *cluster.View, m *cluster.StandbyMember, d standbyDisk) (at nbd.Source, err error) {
	if d.volume != nil {
		return w.cfg.Volumes.InPlace(d.volume)
	}
	in, exists := view.Instance(cluster.InstanceID(m.ID))
	if driver, ok := w.cfg.Driver.(ownDiskFiles); ok && exists {
		at.Path, at.Format, err = driver.OwnDiskFile(in.ID, in.DiskEpoch(), virt.DiskID(d.Name))
	}
	if err == nil && at.Path == "" {
		err = fmt.Errorf("the hypervisor has no file of disk %s", d.Name)
	}
	return at, err
}

// ownDiskFiles is the part of virt.DiskKeeper that an update needs.
type ownDiskFiles interface {
	OwnDiskFile(id cluster.InstanceID, epoch uint64, disk virt.DiskID) (path, format string, err error)
}

func (w *update) open(ctx context.Context, which delta.Disk, writable bool) (localDisk, error) {
	for _, d := range w.disks {
		if d.Disk == which {
			at, err := w.locate(w.view, w.member, d)
			if err != nil {
				return nil, err
			}
			return openLocal(ctx, at, writable)
		}
	}
	return nil, fmt.Errorf("%w: it has the unknown disk %s", delta.ErrLost, which.Key)
}

// grow gives a disk the size that the commit has recorded.
func (w *update) grow(ctx context.Context, d standbyDisk) error {
	if d.volume != nil {
		return w.cfg.Volumes.GrowInPlace(ctx, d.volume, volumes.Ownership{
			Token: string(w.cfg.Node) + "-u" + strconv.FormatUint(w.number, 10),
			Check: func(ctx context.Context) error { _, _, err := w.read(ctx); return err },
		})
	}
	at, err := w.locate(w.view, w.member, d)
	if err != nil {
		return err
	}
	return growLocal(ctx, at, d.bytes)
}
