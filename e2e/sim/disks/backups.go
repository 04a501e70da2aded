package disks

import (
	"context"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
)

// This file checks that an available backup has every write that was flushed before it was requested. It
// reads the target without the cluster, when it first sees a backup and again at the end of the run.

// A seenBackup is a backup that has been available.
type seenBackup struct {
	taken time.Time
	must  map[string]owedDisk // by the disk's name in the manifest
	has   map[*disk]*record   // the newest record that was read of each disk
}

// owedDisk is what one disk of a backup must have.
type owedDisk struct {
	disk *disk
	promise
}

func isRestorable(b *cluster.Backup) bool {
	return b.Kind != cluster.BackupOfCluster && (b.Status == cluster.BackupAvailable || b.Status == cluster.BackupRestoring)
}

// checkBackups reads the backups that are new, or all.
func (w *world) checkBackups(all bool) {
	view := w.view()
	for b := range view.Backups(cluster.BackupQuery{}) {
		w.mu.Lock()
		seen, known := w.backups[b.ID]
		w.mu.Unlock()
		if !isRestorable(b) || known && !all {
			continue
		}
		if !known {
			seen.taken, seen.must = b.Times.Created.Std(), w.owedBy(b)
		}
		seen.has = w.checkBackup(b, seen.must)
		w.mu.Lock()
		w.backups[b.ID] = seen
		w.mu.Unlock()
	}
}

func (w *world) owedBy(b *cluster.Backup) map[string]owedDisk {
	all := map[string]owedDisk{}
	for _, saved := range b.Stored.Disks {
		id := saved.Name
		if id == cluster.RootDiskID {
			id = b.Source.ID
		}
		if d := w.model.known(id); d != nil && b.Source.Snapshot == "" {
			all[saved.Name] = owedDisk{d, w.model.promisedDuring(d, b.Times.Created.Std(), b.Times.Finished.Std().Add(time.Second))}
		}
	}
	return all
}

// checkBackup returns the newest record of each disk.
func (w *world) checkBackup(b *cluster.Backup, must map[string]owedDisk) map[*disk]*record {
	has := map[*disk]*record{}
	for name, owed := range must {
		read, err := w.readBackup(b, name)
		problem := ""
		switch has[owed.disk] = read.newest(); {
		case err != nil:
			problem = fmt.Sprint("cannot be read: ", err)
		case !read.whole():
			problem = fmt.Sprintf("holds the records %v, which the disk never held together", serials(read))
		case !read.newest().follows(owed.flushed):
			problem = fmt.Sprintf("ends with record %d, and lacks the flushed record %d", read.newest().number(), owed.flushed.serial)
		}
		if now, ok := w.view().Backup(b.ID); problem != "" && ok && isRestorable(now) {
			w.report(&violation{checkBackup, fmt.Sprintf("%s in backup %s %s", owed.disk.name, b.Name, problem)})
		}
	}
	return has
}

func (w *world) readBackup(b *cluster.Backup, name string) (read content, err error) {
	saved, err := w.openBackup(b, name)
	if err != nil {
		return read, err
	}
	defer saved.Close()
	sector := make([]byte, recordBytes)
	for slot := range read {
		if _, err := saved.ReadAt(sector, slotOffset(slot)); err != nil {
			return read, err
		}
		serial, intact := decodeRecord(sector)
		if read[slot] = w.model.find(serial); read[slot] != nil && !intact && !read[slot].flipped {
			return read, fmt.Errorf("record %d is damaged", serial)
		}
	}
	return read, nil
}

// openBackup opens one disk of a backup with nothing but the target's files and its recovery key.
func (w *world) openBackup(b *cluster.Backup, name string) (*repository.DiskReader, error) {
	ctx, repo := context.Background(), w.vault.Load()
	if repo == nil {
		target, _ := w.view().BackupTarget("")
		key, keyErr := repository.ParseKey(target.RecoveryKey)
		st, err := store.Open(store.Config{Dir: backupDir})
		w.must(keyErr, err)
		repo, err = repository.Open(ctx, st, key, repository.Owner{})
		w.must(err)
		w.vault.Store(repo)
	}
	manifest, err := repo.Manifest(ctx, b.Stored.Manifest)
	if err != nil {
		return nil, err
	}
	return repo.OpenDisk(ctx, manifest, name)
}
