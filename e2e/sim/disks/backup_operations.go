package disks

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// backupOperations delete, collect and verify backups.
func backupOperations() []*action {
	twoBackups := after("backup create --server", "backup create --server")
	deleted := append(slices.Clip(twoBackups), "backup delete")
	return []*action{
		{line: "kilonova backup delete {any_backup} --wait", causes: "DeleteBackup", do: deleteBackup, after: twoBackups},
		{line: "kilonova backup target collect vault --now", causes: "MaintainBackupTarget", when: hasBackups, do: collect, after: deleted},
		{line: "kilonova backup target collect vault", causes: "MaintainBackupTarget", when: hasBackups, do: collect, after: deleted},
		{line: "kilonova backup target verify vault", causes: "MaintainBackupTarget", when: hasBackups},
		{line: "kilonova backup verify {any_backup}", causes: "VerifyBackup", after: after("backup create --server")},
		{line: "kilonova backup schedule create {new} --server {server} --keep-last 1", states: atRest, do: runSchedule,
			causes: "PutBackupSchedule BeginScheduledRun PruneScheduledBackups"},
		{line: "run the backup schedules", causes: "BeginScheduledRun PruneScheduledBackups", when: hasBackups, do: rerunSchedules,
			after: after("backup schedule create", "volume detach")},
		{line: "off-site copy", causes: "BeginScheduledRun", when: hasBackups, do: copyOffSite, after: after("backup create --server")},
	}
}

func hasBackups(c *choice) bool { return len(c.w.seenBackups()) > 0 }

// rerunSchedules runs each schedule of a server's backups once more.
func rerunSchedules(s *step) (ran bool) {
	for schedule := range s.w.view().BackupSchedules() {
		if schedule.Of.Server != "" && !schedule.Snapshots {
			out, _ := s.w.client.run("backup schedule run " + schedule.ID)
			s.w.trace("%s: %s", s.text, out)
			s.w.checkBackups(false)
			ran = true
		}
	}
	return ran
}

// copyOffSite runs a schedule that copies backups to a second target. It first creates both, unless they exist.
func copyOffSite(s *step) bool {
	for _, line := range []string{
		"backup target add far --dir " + offSiteDir + " --for-copies-of vault",
		"backup schedule create far --copy-from vault --target far --keep-last 2",
		"backup schedule run far",
	} {
		out, _ := s.w.client.run(line + " --data-dir " + s.w.client.entry().config().DataDir)
		s.w.trace("%s: %s", line, out)
	}
	s.w.checkBackups(false)
	return s.w.hasOffSiteCopy()
}

func (w *world) hasOffSiteCopy() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(w.seenBackups())), func(b seenBackup) bool { return b.offSite })
}

func deleteBackup(s *step) bool {
	s.w.checkBackups(false)
	var named []cluster.BackupID
	for id, seen := range s.w.seenBackups() {
		if seen.name == s.args["any_backup"] && !seen.deleted && !seen.offSite {
			named = append(named, id)
		}
	}
	mark := func(deleted bool) {
		for _, id := range named {
			s.w.updateBackup(id, func(b *seenBackup) { b.deleted = deleted })
		}
	}
	mark(true)
	before := s.w.client.countUnrefused([]string{s.causes})
	ok := len(named) > 0 && s.command()
	mark(ok || s.w.client.countUnrefused([]string{s.causes}) > before)
	return ok
}

// wasDeleted reports whether a user has deleted a backup. The lock is held.
func (w *world) wasDeleted(name string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(w.backups)), func(b seenBackup) bool { return b.name == name && b.deleted })
}

// collect reads all backups afterwards.
func collect(s *step) bool {
	ok := s.command()
	s.w.checkBackups(true)
	return ok
}

// chunkFiles returns the chunks in the target, with their times.
func chunkFiles() map[string]time.Time {
	all := map[string]time.Time{}
	_ = filepath.Walk(backupFiles+"/chunks", func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() && info.Name()[0] != '.' {
			all[path] = info.ModTime()
		}
		return nil
	})
	return all
}

// countCollected counts the chunks that have left the target since its last call.
func (w *world) countCollected() {
	now := chunkFiles()
	for path := range w.chunks {
		if _, left := now[path]; !left {
			w.count(countCollected, 1)
		}
	}
	w.chunks = now
}

// damageChunk flips a byte in the chunk that was stored last, and has the target verified. Until then nobody can know
// of the damage, so the fault waits for a moment when nothing uses the target, and is undone if no verification ends.
func damageChunk(s *step) bool {
	w, newest, chunks := s.w, "", chunkFiles()
	for path, written := range chunks {
		if written.After(chunks[newest]) {
			newest = path
		}
	}
	if w.checkBackups(false); newest == "" || newest == w.damagedChunk || w.targetIsBusy() {
		return false
	}
	flip := func() {
		info, statErr := os.Stat(newest)
		data, err := os.ReadFile(newest)
		w.must(err, statErr)
		data[len(data)/2] ^= 1
		f, err := os.OpenFile(newest, os.O_WRONLY, 0)
		w.must(err)
		_, err = f.Write(data)
		w.must(err, f.Sync(), f.Close(), os.Chtimes(newest, time.Time{}, info.ModTime()))
		w.repositories.Clear()
	}
	flip()
	hit := w.markDamaged()
	before := w.client.countUnrefused([]string{"ReportBackupVerified"})
	out, _ := w.client.run("backup target verify vault")
	w.trace("%s has hit %d backups: %s", s.text, hit, out)
	if _, exists := chunkFiles()[newest]; exists && (hit == 0 || w.client.countUnrefused([]string{"ReportBackupVerified"}) == before) {
		flip()
		return false
	}
	w.damagedChunk = newest
	w.count(countDamaged, hit)
	w.checkBackups(true)
	return true
}

// rewindTarget removes what was written to the target after its last backup but one. The cluster must notice by
// itself within two of its checks, and nothing uses the target until then.
func rewindTarget(s *step) bool {
	w, written := s.w, chunkFiles()
	w.checkBackups(false)
	manifests, _ := filepath.Glob(backupFiles + "/backups/*")
	if len(manifests) < 2 || w.targetIsBusy() || w.hasOffSiteCopy() {
		return false
	}
	for _, path := range manifests {
		info, err := os.Stat(path)
		w.must(err)
		written[path] = info.ModTime()
	}
	slices.SortFunc(manifests, func(a, b string) int { return written[b].Compare(written[a]) })
	for path, at := range written {
		if path == manifests[0] || at.After(written[manifests[1]]) {
			w.must(os.Remove(path))
		}
	}
	w.repositories.Clear()
	w.count(countDamaged, w.markDamaged())
	time.Sleep(130 * time.Second)
	w.checkBackups(true)
	return true
}

// targetIsBusy reports whether anything may use the target before a verification ends.
func (w *world) targetIsBusy() bool {
	view := w.view()
	for b := range view.Backups(cluster.BackupQuery{}) {
		if b.Status != cluster.BackupAvailable && b.Status != cluster.BackupError {
			return true
		}
	}
	return w.secondBegun.Load() || w.storageServerFails() || w.net.hasFaults() || w.hostWhere(isSilent) != nil ||
		slices.ContainsFunc(slices.Collect(view.Instances()), func(in *cluster.Instance) bool { return in.RunsFromBackup() || in.Mode.Restore != "" })
}

// markDamaged finds the backups that cannot be read.
func (w *world) markDamaged() (n int) {
	for id, seen := range w.seenBackups() {
		b, ok := w.view().Backup(id)
		if !ok || !isRestorable(b) {
			continue
		}
		for name := range seen.must {
			if _, err := w.readBackup(b, name); err != nil {
				w.updateBackup(id, func(s *seenBackup) { s.damaged = true })
				n++
				break
			}
		}
	}
	return n
}

func (w *world) hasDamagedBackup() bool {
	for _, seen := range w.seenBackups() {
		if seen.damaged {
			return true
		}
	}
	return false
}
