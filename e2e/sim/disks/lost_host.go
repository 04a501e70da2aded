package disks

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// lostHostOperations bring back the servers of a host that is off. Their users give up only the disks
// that were on that host, so a volume that has survived must keep every write.
func lostHostOperations() []*action {
	lose := after("server set {server} --property kilonova:replicas", "backup create --server", "fault power-cut", "node confirm-dead")
	return []*action{
		{line: "kilonova backup restore --server {server} --replace --yes", causes: "ReplaceServer", when: hostIsDown, weight: 4,
			replaces: disksLostWithHost, do: restoreAfterLoss, after: lose},
		{line: "kilonova node replace {host} --keep-node --yes", causes: "BeginReplacement", when: isOff, weight: 2,
			replaces: disksLostWithHost, do: confirmDead, after: lose},
		{line: "kilonova node replace {host} --yes", causes: "BeginReplacement", when: mayReplace, weight: 2,
			replaces: disksLostWithHost, do: confirmDead, after: lose},
		{line: "kilonova node replace {host} --cancel", causes: "EndReplacement", when: hasReplacement,
			after: append(slices.Clip(lose), "node replace {host} --keep-node")},
	}
}

func mayReplace(c *choice) bool { return isOff(c) && (c.host.gone || mayLoseHost(c)) }

func hasReplacement(c *choice) bool { _, ok := c.view.Replacement(c.host.id); return ok }

// restoreAfterLoss does nothing on a host that is up, where the same command rolls back all volumes.
func restoreAfterLoss(s *step) bool {
	in := s.server()
	return in != nil && s.view.HostIsLost(in) && (in.Node == "" || s.w.hostOf(in.Node).off) && s.command()
}

// lostServers returns the servers that the step may bring back from older data.
func (s *step) lostServers() (all []*cluster.Instance) {
	if in := s.server(); in != nil && s.causes == "ReplaceServer" {
		return []*cluster.Instance{in}
	}
	if s.causes != "BeginReplacement" {
		return nil
	}
	onHost := func(c cluster.KeptCopy) bool { return c.Node == s.host().id }
	for _, in := range servers(s.view) {
		isLost := in.Node == s.host().id || in.Node == "" && slices.ContainsFunc(in.Copies.Kept, onHost)
		if isLost && !in.InRecycleBin() && (in.Node == "" || !s.w.isMirrored(in)) {
			all = append(all, in)
		}
	}
	return all
}

// backupsOf returns the backups that were taken of a server, and that no user or schedule has deleted.
func (s *step) backupsOf(in *cluster.Instance) (all []seenBackup) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	for id, seen := range s.w.backups {
		if _, ok := s.view.Backup(id); seen.source == string(in.ID) && !seen.deleted && (ok || seen.schedule == "") {
			all = append(all, seen)
		}
	}
	return all
}

// localDisksOf leaves out a server's volumes on shared storage.
func (s *step) localDisksOf(in *cluster.Instance) []*disk {
	all := s.w.model.disksOf(s.view, in)
	for v := range s.view.VolumesOf(in.ID) {
		if shared := s.w.model.volume(s.view, v); v.Backend().ClusterWide() {
			all = slices.DeleteFunc(all, func(d *disk) bool { return d == shared })
		}
	}
	return all
}

// disksLostWithHost also leaves out the disks that no backup or older copy has, which stay on the host. The
// writes to a shared volume are on the host too while its server runs from a backup.
func disksLostWithHost(s *step) (all []*disk) {
	for _, in := range s.lostServers() {
		backups, local := s.backupsOf(in), s.localDisksOf(in)
		for _, d := range s.w.model.disksOf(s.view, in) {
			if !slices.Contains(local, d) && !in.RunsFromBackup() && !s.w.model.isDestroyed(d) {
				continue
			}
			saved := slices.ContainsFunc(backups, func(b seenBackup) bool { _, has := b.has[d]; return has })
			if saved || len(in.Copies.Kept) > 0 || in.RestoredFrom != "" {
				all = append(all, d)
			}
		}
	}
	return all
}

// expectAfterLoss says what the disks of a lost host must return with, by the model's own record of their
// descent: at least the newest backup since they were last replaced, and nothing that they have gone back on.
func (s *step) expectAfterLoss() map[*disk]expectation {
	all := map[*disk]expectation{}
	for _, in := range s.lostServers() {
		disks := s.w.model.disksOf(s.view, in)
		var newest seenBackup
		for _, b := range s.backupsOf(in) {
			if b.taken.After(newest.taken) && !b.damaged && s.w.continuesFrom(b, disks) {
				newest = b
			}
		}
		for _, d := range disks {
			all[d] = s.w.model.expectAncestor(d, newest.has[d])
		}
	}
	return all
}

// continuesFrom reports whether no user has replaced one of some disks since a backup was requested.
func (w *world) continuesFrom(b seenBackup, disks []*disk) bool {
	for _, owed := range b.must {
		if slices.Contains(disks, owed.disk) && (owed.flushed == nil || !w.model.holds(owed.disk, owed.promise)) {
			return false
		}
	}
	return true
}

// isReplacing reports whether the servers of some host are still being brought back.
func isReplacing(view *cluster.View) bool {
	return slices.ContainsFunc(slices.Collect(view.Replacements()), func(r *cluster.NodeReplacement) bool { return r.Ended == 0 })
}
