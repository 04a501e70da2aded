package disks

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
)

// This file checks that an available backup has every write that was flushed before it was requested, and that
// it stays until somebody deletes it. It reads the target without the cluster, when it first sees a backup,
// after each collection, and at the end of the run.

// A seenBackup is a backup that has been available.
type seenBackup struct {
	name, source, schedule string

	taken time.Time
	must  map[string]owedDisk // by the disk's name in the manifest
	disks map[string]content  // as they were read, by the same names
	has   map[*disk]*record   // the newest record that was read of each disk

	offSite bool // it is on the second target
	deleted bool // a user may have deleted it
	damaged bool // a fault has made it unreadable
}

// owedDisk is what one disk of a backup must have.
type owedDisk struct {
	disk *disk
	promise
}

func isRestorable(b *cluster.Backup) bool {
	return b.Kind != cluster.BackupOfCluster && (b.Status == cluster.BackupAvailable || b.Status == cluster.BackupRestoring)
}

func (w *world) seenBackups() map[cluster.BackupID]seenBackup {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.backups)
}

func (w *world) updateBackup(id cluster.BackupID, change func(*seenBackup)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := w.backups[id]
	change(&seen)
	w.backups[id] = seen
}

// checkBackups reads the backups that are new, or all.
func (w *world) checkBackups(all bool) {
	view, known := w.view(), w.seenBackups()
	for v := range view.Volumes() {
		w.model.volume(view, v) // A backup names a root disk by the volume that it has moved into.
	}
	for b := range view.Backups(cluster.BackupQuery{}) {
		seen, isKnown := known[b.ID]
		if !isRestorable(b) || isKnown && !all {
			continue
		}
		if !isKnown {
			seen.must = w.owedBy(b)
		}
		disks, has := w.checkBackup(b, seen.must)
		w.updateBackup(b.ID, func(s *seenBackup) {
			s.name, s.source, s.schedule, s.taken = b.Name, b.Source.ID, b.Schedule, b.Times.Created.Std()
			s.offSite = b.IsCopy()
			if s.must = seen.must; disks != nil {
				s.disks, s.has = disks, has
			}
		})
	}
	for id, seen := range w.seenBackups() {
		w.report(w.checkCatalog(id, seen))
	}
}

// checkCatalog checks that a backup has each disk that its user has asked for, and that it can still be
// restored. A schedule may delete one if it keeps another of the same source.
func (w *world) checkCatalog(id cluster.BackupID, seen seenBackup) *violation {
	for d, r := range w.savedAs(seen.name).flushed {
		if seen.has != nil && !seen.has[d].follows(r) {
			return &violation{checkBackup, fmt.Sprintf("backup %s lacks record %d of %s", seen.name, r.serial, d.name)}
		}
	}
	view := w.view()
	b, exists := view.Backup(id)
	if exists && isRestorable(b) || seen.deleted || seen.damaged {
		return nil
	}
	for other := range view.Backups(cluster.BackupQuery{Source: seen.source}) {
		if seen.schedule != "" && other.Schedule == seen.schedule && other.Stored.Manifest != "" && other.Times.Created.Std().After(seen.taken) {
			w.updateBackup(id, func(s *seenBackup) { s.deleted = true })
			w.count(countPruned, 1)
			return w.checkLatestStays(view, seen)
		}
	}
	if !exists {
		return &violation{checkBackupGone, seen.name + " is gone"}
	}
	return &violation{checkBackupGone, fmt.Sprintf("%s is %s: %s", seen.name, b.Status, b.Fault)}
}

// checkLatestStays checks that a schedule has left another backup of each volume that still exists, unless a
// user has deleted that.
func (w *world) checkLatestStays(view *cluster.View, pruned seenBackup) *violation {
	for name := range pruned.must {
		v, exists := view.Volume(cluster.VolumeID(name))
		if !exists || v.File.Remove || w.model.promised(pruned.must[name].disk).replaced > 0 {
			continue
		}
		stays := slices.ContainsFunc(slices.Collect(view.Backups(cluster.BackupQuery{})), func(b *cluster.Backup) bool {
			_, has := b.Disk(name)
			return has && b.Times.Finished.Std().After(pruned.taken)
		})
		if !stays && !slices.ContainsFunc(slices.Collect(maps.Values(w.seenBackups())), func(b seenBackup) bool {
			return b.must[name].disk != nil && b.taken.After(pruned.taken)
		}) {
			return &violation{checkBackupGone, fmt.Sprintf("a schedule has deleted %s, the latest backup of volume %s", pruned.name, v.Name)}
		}
	}
	return nil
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

// checkBackup returns the content and the newest record of each disk, or nil if the backup has just been deleted.
func (w *world) checkBackup(b *cluster.Backup, must map[string]owedDisk) (map[string]content, map[*disk]*record) {
	disks, has := map[string]content{}, map[*disk]*record{}
	for name, owed := range must {
		read, err := w.readBackup(b, name)
		problem := ""
		disks[name] = read
		switch has[owed.disk] = read.newest(); {
		case err != nil:
			problem = fmt.Sprint("cannot be read: ", err)
		case !read.whole():
			problem = fmt.Sprintf("holds the records %v, which the disk never held together", serials(read))
		case w.savesFlip(b, name, owed.disk):
			problem = "has a flipped byte, although a scrub had found that the copies differ"
		case !read.newest().follows(owed.flushed):
			problem = fmt.Sprintf("ends with record %d, and lacks the flushed record %d", read.newest().number(), owed.flushed.serial)
		}
		if now, ok := w.view().Backup(b.ID); problem != "" && ok && isRestorable(now) {
			w.report(&violation{checkBackup, fmt.Sprintf("%s in backup %s %s", owed.disk.name, b.Name, problem)})
		} else if problem != "" {
			return nil, nil
		}
	}
	return disks, has
}

func (w *world) readBackup(b *cluster.Backup, name string) (read content, err error) {
	saved, err := w.openBackup(b, name)
	if err != nil {
		return read, err
	}
	defer saved.Close()
	return w.model.readRecords(saved)
}

// readRecords reads all slots of a disk.
func (m *model) readRecords(from io.ReaderAt) (read content, err error) {
	sector := make([]byte, recordBytes)
	for slot := range read {
		if _, err := from.ReadAt(sector, slotOffset(slot)); err != nil {
			return read, err
		}
		serial, intact := decodeRecord(sector)
		if read[slot] = m.find(serial); read[slot] != nil && !intact && !read[slot].flipped {
			return read, fmt.Errorf("record %d is damaged", serial)
		}
	}
	return read, nil
}

// openBackup opens one disk of a backup with nothing but the target's files and its recovery key.
func (w *world) openBackup(b *cluster.Backup, name string) (*repository.DiskReader, error) {
	ctx, dir := context.Background(), backupFiles
	if b.IsCopy() {
		dir = offSiteDir
	}
	opened, _ := w.repositories.Load(dir)
	repo, ok := opened.(*repository.Repository)
	if !ok {
		target, _ := w.view().BackupTarget("")
		key, keyErr := repository.ParseKey(target.RecoveryKey)
		st, err := store.Open(store.Config{Dir: dir})
		w.must(keyErr, err)
		repo, err = repository.Open(ctx, st, key, repository.Owner{})
		w.must(err)
		w.repositories.Store(dir, repo)
	}
	manifest, err := repo.Manifest(ctx, b.Stored.Manifest)
	if err != nil {
		return nil, err
	}
	return repo.OpenDisk(ctx, manifest, name)
}
