package backups

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
)

const (
	// maxRepeatedDescription is the size up to which each manifest has its own description of the project.
	maxRepeatedDescription = 32 << 10

	// reuseDescriptionFor limits the time between a backup's moment and that of its shared description.
	reuseDescriptionFor = 2 * time.Second
)

// projectDescriptions saves the description of its project with each backup. A large one would make
// a run of many backups quadratic, so these share it as a disk, whose chunks are stored once. Only
// the last of a run, by its start and by its request, has it in the manifest, where a second site on 0.6.0 looks for it.
type projectDescriptions struct {
	recent sync.Map // by project: a *sharedDescription
}

type sharedDescription struct {
	view   *cluster.View
	moment cluster.Time // of the backup that it was made for
	data   []byte
}

// write stores a shared description and returns nil, or returns the one for the manifest.
func (d *projectDescriptions) write(ctx context.Context, w *repository.Writer, view *cluster.View, b *cluster.Backup) (*cluster.SavedProject, error) {
	data, ok := d.find(b)
	if !ok || !isFollowed(view, b) {
		p := view.DescribeProject(b.Project)
		if p == nil {
			return nil, nil
		}
		var err error
		if data, err = cluster.EncodeSavedProject(p); err != nil || len(data) <= maxRepeatedDescription || !isFollowed(view, b) {
			return p, err
		}
		shared := &sharedDescription{view, b.Times.Data, data}
		d.recent.Store(b.Project, shared)
		time.AfterFunc(reuseDescriptionFor, func() { d.recent.CompareAndDelete(p.ID, shared) })
	}
	_, err := w.WriteDisk(ctx, repository.Source{Name: cluster.BackupProjectDisk, Reader: bytes.NewReader(data), Size: int64(len(data))})
	return nil, err
}

// find returns a description of nearly the backup's moment, from after the backup was requested.
func (d *projectDescriptions) find(b *cluster.Backup) ([]byte, bool) {
	found, ok := d.recent.Load(b.Project)
	if !ok {
		return nil, false
	}
	shared := found.(*sharedDescription)
	_, ok = shared.view.Backup(b.ID)
	return shared.data, ok && b.Times.Data.Sub(shared.moment).Abs() <= reuseDescriptionFor
}

// isFollowed reports whether another backup of the project is about to be taken to the same target.
func isFollowed(view *cluster.View, b *cluster.Backup) bool {
	for newest := range view.Backups(cluster.BackupQuery{Project: b.Project, Target: b.Target}) {
		if newest.ID == b.ID {
			return false
		}
		break
	}
	for next := range view.Backups(cluster.BackupQuery{Project: b.Project, Target: b.Target, Status: cluster.BackupCreating}) {
		if next.Run.Node != "" && next.Run.Attempts == 0 && !next.IsCopy() && next.Source.Snapshot == "" && next.Kind != cluster.BackupOfCluster {
			return true
		}
	}
	return false
}
