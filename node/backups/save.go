package backups

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
)

// content is what an attempt stores: the disks of a source, or a backup from another target.
type content interface {
	// write writes the disks, and sets stored.Disks and stored.Quiesced. It returns the project for the
	// manifest, which may be nil.
	write(ctx context.Context, w *repository.Writer, stored *cluster.StoredBackup) (*cluster.SavedProject, error)
}

// save writes the backup, and returns the report that makes it available.
func (a *attempt) save(ctx context.Context, view *cluster.View, b cluster.Backup, c content) (*cluster.ReportBackup, error) {
	if err := hit(ctx, pointStarted); err != nil {
		return nil, err
	}
	target, _ := view.BackupTarget(b.Target)
	b.Stored = cluster.StoredBackup{Manifest: a.manifest, Project: manifestProject(view, &b)}
	ctx = store.WithRetryFor(ctx, a.timing.retryFor)
	r, err := openWithin(ctx, view, target, a.timing.open)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	begin := r.BeginFirst
	if mayRepeatLostAttempt(view, &b) {
		begin = r.Begin
	}
	w, err := begin(ctx, repository.Info{
		ID: a.manifest, Project: string(b.Stored.Project), Kind: string(b.Kind), Name: cmp.Or(b.Name, b.Source.Name), Time: b.Times.Data.Std(),
	})
	if errors.Is(err, repository.ErrExists) { // The entries about that attempt were lost with a quorum.
		return nil, retryable{err}
	} else if err != nil {
		return nil, err
	}
	defer w.Close()
	project, err := c.write(ctx, w, &b.Stored)
	if err != nil {
		return nil, err
	}
	b.Times.Finished = cluster.At(time.Now())
	description, err := cluster.EncodeProjectBackup(&b, project)
	if err != nil {
		return nil, err
	}
	w.SetDescription(description)
	if err := a.confirm(ctx); err != nil {
		return nil, err
	}
	manifest, err := w.Commit(ctx)
	if err != nil {
		return nil, err
	}
	a.lastManifests.put(seriesOf(&b), manifest.Object())
	report := &cluster.ReportBackup{ID: b.ID, Manifest: a.manifest, Done: true, Disks: b.Stored.Disks, Quiesced: b.Stored.Quiesced}
	alive := func() { a.advance(func(*cluster.BackupProgress) {}) }
	if b.Protection.For != 0 && target.Policy.ObjectLock {
		if report.LockedUntil, err = lock(ctx, view, r, &b, repository.LockOptions{For: b.Protection.For, Progress: alive}); err != nil {
			return nil, err
		}
	}
	report.Progress = a.advance(func(*cluster.BackupProgress) {})
	return report, hit(ctx, pointStored)
}

// mayRepeatLostAttempt reports whether the backup was queued before the state went back in time. Otherwise
// no two attempts have one manifest ID: a backup's ID is random, and StartBackup admits each attempt once.
func mayRepeatLostAttempt(view *cluster.View, b *cluster.Backup) bool {
	before := func(t cluster.Time) bool { return b.Times.Created.Std().Before(t.Std().Add(cluster.Day)) } // Clocks differ.
	recovered, restored := view.Recovered(), view.Restored()
	return recovered != nil && before(recovered.At) || restored != nil && before(restored.At)
}

// maxLastManifests limits lastManifests, which does not learn of deleted sources.
const maxLastManifests = 20_000

// lastManifests remembers, for each series, the name in the store of the last manifest that this
// process wrote. The next backup finds its parent by it.
type lastManifests struct {
	mu    sync.Mutex
	names map[string]string
}

func (l *lastManifests) put(series, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.names == nil || len(l.names) >= maxLastManifests {
		l.names = map[string]string{}
	}
	l.names[series] = name
}

func (l *lastManifests) get(series string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.names[series]
}

// manifestProject returns the project whose keys a backup's chunks get. A copy keeps those of its
// original, which an import may have given to another project.
func manifestProject(view *cluster.View, b *cluster.Backup) cluster.ProjectID {
	if original, ok := view.Backup(b.Source.Original); ok {
		return original.Stored.Project
	}
	return b.Project
}

// sourceContent is the content of a backup that reads its source.
type sourceContent struct {
	attempt *attempt
	*capture
}

func (c *sourceContent) write(ctx context.Context, w *repository.Writer, stored *cluster.StoredBackup) (*cluster.SavedProject, error) {
	if err := c.attempt.writeDisks(ctx, w, c.capture); err != nil {
		return nil, err
	}
	stored.Quiesced = c.quiesced
	for _, d := range c.disks {
		if d.Name != cluster.BackupFirmwareDisk {
			stored.Disks = append(stored.Disks, cluster.BackupDisk{Name: d.Name, Bytes: d.Size})
		}
	}
	return c.attempt.descriptions.write(ctx, w, c.view, c.backup)
}

// writeDisks opens the disks at one moment, uploads them and closes them.
func (a *attempt) writeDisks(ctx context.Context, w *repository.Writer, c *capture) error {
	defer c.close()
	if err := c.open(ctx); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, c.close)() // This ends the reads that are under way.
	if err := hit(ctx, pointOpened); err != nil {
		return err
	}
	var total, done int64
	for _, d := range c.disks {
		total += dataBytes(d)
	}
	for _, d := range c.disks {
		d.ParentObject = a.lastManifests.get(c.series)
		before, weight := a.advance(func(*cluster.BackupProgress) {}), dataBytes(d)
		d.Progress = func(p repository.Progress) {
			share := float64(done) + float64(weight)*float64(p.Done)/float64(max(p.Total, 1))
			a.advance(func(sum *cluster.BackupProgress) {
				sum.Percent = int(100 * share / float64(max(total, 1)))
				sum.ReadBytes, sum.UploadedBytes = before.ReadBytes+p.Read, before.UploadedBytes+p.Uploaded
			})
		}
		if _, err := w.WriteDisk(ctx, d); err != nil {
			return err
		}
		if err := hit(ctx, pointDisk); err != nil {
			return err
		}
		done += weight
	}
	return nil
}

func dataBytes(d repository.Source) (sum int64) {
	for _, r := range d.Data {
		sum += r.Length
	}
	return sum
}
