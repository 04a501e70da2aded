package disks

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node"
)

// This file holds the status to its word. It reads what the loss of a host or of the cluster would cost, causes
// that loss, and runs the commands that the product offers. The promised records must then come back.

// statusSteps are not among the random actions. Each loss ends its run.
func statusSteps() []*action {
	return []*action{
		{line: "status audit", do: func(s *step) bool { return s.w.auditStatus() }},
		{line: "status and lose host {host}", when: func(c *choice) bool { return !c.host.gone && mayLoseHost(c) }, do: loseHost},
		{line: drainAtEnd, do: func(*step) bool { return true }},
		{line: "status and lose the cluster", when: hasBackups, do: loseCluster},
	}
}

// loseHost leaves the rest to the operator, who begins with replaceLostHost and ends with checkClaims.
func loseHost(s *step) bool {
	w, h := s.w, s.host()
	time.Sleep(noticeWithin - time.Since(w.lastFault))
	w.afterStep()
	f, ok := w.readStatus()
	if !ok || w.hostWhere(func(h *host) bool { return h.gone }) != nil {
		return false
	}
	h.destroy()
	claims := slices.DeleteFunc(w.claims(f, ofHost), func(c *claim) bool { return c.host != h && (c.host != nil || !c.hasAllData()) })
	w.model.update(func() {
		for _, c := range claims {
			c.disk.claim, c.disk.claimedAt = c, time.Now()
			c.disk.destroyed = c.disk.destroyed && !c.hasAllData()
		}
	})
	w.checkDevices()
	w.lostHost = h
	return true
}

// replaceLostHost repairs all else, waits for the failovers that were forecast, and runs "node replace".
func (w *world) replaceLostHost() {
	h := w.lostHost
	if h == nil {
		return
	}
	w.repair(true)
	for _, c := range w.openClaims() {
		w.awaitFailover(c, h)
	}
	kinds := []string{"BeginReplacement"}
	before := w.client.countUnrefused(kinds)
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(5 * time.Second) {
		if _, w.allAreBack = w.operateOK("kilonova node replace " + h.name + " --yes"); w.client.countUnrefused(kinds) > before || w.view().WasRemoved(h.id) {
			return
		}
	}
}

// awaitFailover waits until a server that would restart by itself has left its host.
func (w *world) awaitFailover(c *claim, lost *host) {
	for deadline := time.Now().Add(patience); c.restart; time.Sleep(time.Second) {
		if in := serverNamed(w.view(), string(c.server)); in == nil || in.Node != lost.id {
			w.count(countFailovers, 1)
			return
		}
		if time.Now().After(deadline) {
			w.report(&violation{checkStatus, fmt.Sprintf("%v, but its server does not fail over", c)})
		}
	}
}

// noteReturn settles the claims that a guest's read fulfils, on the disk itself or on one that was restored
// since the loss. The lock is held.
func (m *model) noteReturn(d *disk, began time.Time, newest *record) {
	for _, claimed := range m.all() {
		c := claimed.claim
		if c != nil && began.After(claimed.claimedAt) && (d == claimed || d.history[0].at.After(claimed.claimedAt)) && newest.follows(c.least) {
			claimed.claim = nil
			m.counts[countKept+c.said.Outcome]++
		}
	}
}

func (w *world) openClaims() (all []*claim) {
	w.model.update(func() {
		for _, d := range w.model.all() {
			if d.claim != nil {
				all = append(all, d.claim)
			}
		}
	})
	return all
}

// checkClaims fails for each claim that no guest has seen fulfilled. Before that, it restores the backup that the
// status has meant if "node replace" does not: that of a volume, or of a server that it has reported as not back.
func (w *world) checkClaims() {
	for _, c := range w.openClaims() {
		for b := range w.view().Backups(cluster.BackupQuery{Status: cluster.BackupAvailable}) {
			isMeant := c.said.Since != nil && !b.Times.Data.Std().Before(*c.said.Since) && w.seenBackups()[b.ID].has[c.disk] != nil
			if isMeant && (b.Kind == cluster.BackupOfVolume || !w.allAreBack) && slices.Contains(w.openClaims(), c) {
				name := "restored-" + string(b.ID)
				w.model.update(func() { w.model.origins[name] = origin{least: c.least} })
				w.operate("kilonova backup restore " + string(b.ID) + " --name " + name + " --wait")
				w.attendServers(false)
				w.readVolumes()
				break
			}
		}
	}
	for _, c := range w.openClaims() {
		if w.isOfUnbuiltServer(c.disk) && w.missingWithout(&claim{disk: c.disk, least: c.least}) == nil {
			w.excuse(c.disk, excuseNeverBuilt) // Its file has the records, but no guest will read them.
			continue
		}
		w.report(&violation{checkStatus, fmt.Sprintf("%v, but that has not come back", c)})
	}
}

func (w *world) isOfUnbuiltServer(d *disk) bool {
	view := w.view()
	return slices.ContainsFunc(servers(view), func(in *cluster.Instance) bool {
		return in.Times.Launched == 0 && in.Status.VM == cluster.VMError && slices.Contains(w.model.disksOf(view, in), d)
	})
}

// namedBackup finds the backups that "restore-project" leaves to its user: those with a volume that the newest backup
// of its server lacks, or has older data of.
var namedBackup = regexp.MustCompile(`(?:Note: The|restore) volume .*?[Bb]ackup (?:of a server: )?([0-9a-f-]{36})`)

// replacedServer finds the servers that "restore-project" leaves out because another had taken their place.
var replacedServer = regexp.MustCompile(`Note: The server (\S+) is not restored, because another .* ([0-9a-f-]{36})`)

// backupsLeftOut returns the backups that the output of "restore-project" names. That of a replaced
// server counts only if the status has a forecast for it, because it was started again.
func backupsLeftOut(said string, view *cluster.View, claims []*claim) (ids []string) {
	for _, named := range namedBackup.FindAllStringSubmatch(said, -1) {
		ids = append(ids, named[1])
	}
	for _, named := range replacedServer.FindAllStringSubmatch(said, -1) {
		in := serverNamed(view, named[1])
		if in != nil && slices.ContainsFunc(claims, func(c *claim) bool { return c.server == in.ID }) {
			ids = append(ids, named[2])
		}
	}
	return ids
}

// loseCluster destroys all hosts and the shared pool, and restores the project on a new cluster as
// docs/operations/disaster-recovery.md says. If there are off-site copies, the first target is lost too. That ends the run.
func loseCluster(s *step) bool {
	w := s.w
	w.plugIn()
	w.checkBackups(true)
	f, ok := w.readStatus()
	target := backupDir
	if w.hasOffSiteCopy() {
		f, target = f.offSite(), offSiteDir
	}
	claims := w.claims(f, ofCluster)
	if !ok || len(claims) == 0 {
		return false
	}
	vault, _ := f.view.BackupTarget("")
	for _, h := range w.hosts {
		w.net.update(func() { w.net.silent[h] = true })
	}
	if site := w.second.Load(); site != nil {
		site.cutPower()
	}
	for _, h := range w.hosts {
		h.cutPower()
		h.gone = true
	}
	site := w.createNewCluster(target, vault.RecoveryKey)
	var said string
	for range 3 { // The adopted backups appear within moments, and the command creates only what is missing.
		time.Sleep(5 * time.Second)
		var err error
		if said, err = w.client.run("backup restore-project admin --target vault --as shop --yes --os-cloud " + site.name); err == nil {
			break
		}
	}
	for i, id := range backupsLeftOut(said, f.view, claims) {
		out, _ := w.client.run(fmt.Sprintf("backup restore %s --name named-%d --project shop --os-cloud %s", id, i, site.name))
		said += out
	}
	w.trace("the restore: %s", said)
	files := w.model.scan([]string{site.dir})
	for _, c := range claims {
		if !slices.ContainsFunc(files, func(f file) bool { return f.has.whole() && w.model.meets(c, f.has.newest()) }) {
			w.report(&violation{checkStatus, fmt.Sprintf("%v, but the restore of the project has not brought that back:\n%s", c, said)})
		}
		w.count(countRestored, 1)
	}
	w.mu.Lock()
	w.history.add(s.action, true, nil)
	w.mu.Unlock()
	w.finish(nil)
	return true
}

// createNewCluster installs a cluster of one host with the pools of the lost one, and adopts the target.
func (w *world) createNewCluster(target, recoveryKey string) *secondSite {
	site, key := w.createOtherCluster("r1", hostCount+2), filepath.Join(scratchDir, "key")
	shared := filepath.Join(site.dir, "nas")
	w.must(mountDevice(shared), os.WriteFile(key, []byte(recoveryKey), 0o600))
	w.client.insist(site.local("pool add nas --shared-dir " + shared))
	site.copyVolumeTypes()
	w.client.insist(site.local("backup target add vault --adopt --dir " + target + " --recovery-key-file " + key))
	return site
}

// createOtherCluster starts a cluster of one host, which has the pool "fast".
func (w *world) createOtherCluster(name string, number int) *secondSite {
	h := &host{w: w, number: number, name: name, address: fmt.Sprintf("127.0.0.%d", number), dir: filepath.Join(rootDir, name)}
	site := &secondSite{host: h}
	w.must(mountDevice(h.dir))
	var err error
	h.pool, err = newPool(h)
	w.must(err)
	site.cloudsFile, err = node.Init(h.config())
	w.must(err)
	w.client.addCloud(h, site.cloudsFile)
	h.start()
	w.client.insist(site.local("pool add fast --node " + name + " --dir " + h.pool.dir))
	return site
}
