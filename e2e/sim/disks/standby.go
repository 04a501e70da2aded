package disks

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// This file has a second cluster of one host, which keeps a standby of the first cluster's project. Its
// guests write nothing. At the end of a run it loses the target and is activated, and each server that starts
// must have exactly the disks of one backup.

const (
	siteTarget = scratchDir + "/vault" // a link to backupDir, which the second site can lose alone

	// catchUp is how long the second site gets for its copies once the faults have ended.
	catchUp = 3 * time.Minute
)

// secondSite is created by the first step that needs it.
type secondSite struct {
	*host
	cloudsFile string
	project    string
	reports    chan *cluster.ReportStandbyUpdate // those that a fault is waiting for
}

func (s *secondSite) view() *cluster.View { return (*s.state.Load())() }

func (s *secondSite) local(line string) string { return line + " --data-dir " + s.config().DataDir }

// proposed holds up the node's updates for a moment after a report that a fault waits for.
func (s *secondSite) proposed(op cluster.Op, err error) {
	if report, ok := op.(*cluster.ReportStandbyUpdate); ok && err == nil && report.Staged {
		select {
		case s.reports <- report:
			time.Sleep(time.Second)
		default:
		}
	}
}

func (w *world) createSecondSite(project cluster.ProjectID) *secondSite {
	site := w.createOtherCluster("s1", hostCount+1)
	site.copyVolumeTypes()
	site.project, site.reports = string(project), make(chan *cluster.ReportStandbyUpdate)
	vault, _ := w.view().BackupTarget("")
	key := filepath.Join(scratchDir, "key")
	w.must(os.Symlink(backupDir, siteTarget), os.WriteFile(key, []byte(vault.RecoveryKey), 0o600))
	w.client.insist(site.local("backup target add vault --read-only --dir " + siteTarget + " --recovery-key-file " + key))
	return site
}

// createStandby saves the step's server, and makes the second site follow its project.
func createStandby(s *step) bool {
	in := s.server()
	if in == nil || s.w.second.Load() != nil || s.w.hasDamagedBackup() || s.w.targetUnplugged.Load() || !s.backUp() || s.w.secondBegun.Swap(true) {
		return false
	}
	site := s.w.createSecondSite(in.Project)
	create := site.local("standby create " + string(in.Project) + " --target vault --as shop")
	s.w.client.insist(create + " --no-wait")
	_, _ = s.w.client.run(create) // A later step's fault may hit the first copy, which must then catch up.
	s.w.second.Store(site)
	return true
}

func (s *step) backUp() bool {
	out, err := s.w.client.run("backup create --server " + s.args["server"] + " --name " + s.args["new"])
	s.w.trace("%s: %s", s.text, out)
	return err == nil
}

// interruptUpdate saves a server, and hits the second site between the commit of the update and its writes.
// With forget, its staging files are gone afterwards.
func interruptUpdate(fault func(*host) bool, forget bool) func(*step) bool {
	return func(s *step) bool {
		site := s.w.second.Load()
		if site == nil || site.stopDaemon == nil {
			return false
		}
		go s.backUp()
		select {
		case <-site.reports:
		case <-time.After(time.Minute):
			return false
		}
		fault(site.host)
		if forget {
			staged, _ := filepath.Glob(site.config().DataDir + "/*/*.staged")
			for _, path := range staged {
				s.w.must(os.Remove(path))
			}
		}
		return site.start()
	}
}

func unplugTarget(*step) bool { return os.Remove(siteTarget) == nil }
func plugTarget(s *step) bool {
	return s.w.second.Load() != nil && os.Symlink(backupDir, siteTarget) == nil
}

func hasStandby(c *choice) bool   { return c.w.second.Load() != nil }
func lacksStandby(c *choice) bool { return !hasStandby(c) }

// handOverAndReclaim begins a switch to another cluster, and calls it off.
func handOverAndReclaim(s *step) bool {
	in := s.server()
	if in == nil {
		return false
	}
	path, body := "/cluster/v1/projects/"+string(in.Project), `{"hand_over":{"force":true,"servers":["`+string(in.ID)+`"]}}`
	err := s.w.client.request("POST", path+"/hand-over", body, nil)
	time.Sleep(5 * time.Second)
	go func() { // The cluster may have no quorum for a long time.
		for in := s.server(); in != nil; in = serverNamed(s.w.view(), string(in.ID)) {
			if err := s.w.client.request("POST", path+"/reclaim", body, nil); err == nil {
				return
			}
			s.w.sleep(2 * time.Second)
		}
	}()
	return err == nil
}

// checkStandby lets the second site catch up, takes its target away, and activates it.
func (w *world) checkStandby() {
	site := w.second.Load()
	if site == nil {
		return
	}
	_ = os.Symlink(backupDir, siteTarget) // It exists unless a fault has removed it.
	site.copyVolumeTypes()
	w.backUpReturned(site)
	for deadline := time.Now().Add(catchUp); w.standbyLag(site) != ""; time.Sleep(2 * time.Second) {
		if time.Now().After(deadline) {
			w.report(&violation{checkStandbyLags, w.standbyLag(site)})
		}
	}
	w.auditStandby()
	w.must(os.Remove(siteTarget))
	copies := site.servers()
	out, err := w.client.run(site.local("standby activate shop --yes --now"))
	w.trace("the activation: %s %v", out, err)
	for _, m := range copies {
		if m.Saved.Server.Power == cluster.WantOff {
			out, _ := w.client.run("server start " + m.ID + " --os-cloud " + site.name)
			w.trace("the start of %s at the second site: %s", m.Name, out)
		}
		w.report(site.compare(m))
	}
}

// backUpReturned saves the servers that may have been replaced or in the recycle bin, and run again. A standby
// follows no backup of such a server until a later one lists it in its project.
func (w *world) backUpReturned(site *secondSite) {
	for _, in := range servers(w.view()) {
		w.mu.Lock()
		returned := w.history.effects[actionNamed("backup restore {backup} --take-place").name()] ||
			w.history.of(in.Spec.Name)[actionNamed("server delete").name()]
		w.mu.Unlock()
		if returned && w.lackedBackup(site, in) != nil {
			w.operate(fmt.Sprintf("kilonova backup create --server %s --name returned-%d", in.ID, in.Number))
		}
	}
}

// servers returns the servers of the standby that have a copy.
func (s *secondSite) servers() []*cluster.StandbyMember {
	view := s.view()
	sb, _ := view.Standby(s.project)
	return slices.DeleteFunc(view.StandbyMembers(sb.ID), func(m *cluster.StandbyMember) bool {
		return m.Kind != cluster.BackupOfServer || m.Backup == "" || m.Missing != 0
	})
}

// standbyLag names a server whose copy is not that of its newest backup, or returns "".
func (w *world) standbyLag(site *secondSite) string {
	for _, in := range servers(w.view()) {
		if b := w.lackedBackup(site, in); b != nil {
			sb, _ := site.view().Standby(site.project)
			return fmt.Sprintf("%s lacks backup %s: %s", in.Spec.Name, b.Name, site.view().StandbyHealth(sb, cluster.At(time.Now())).Fault)
		}
	}
	return ""
}

// lackedBackup returns a server's newest backup, unless the second site has a copy of it.
func (w *world) lackedBackup(site *secondSite, in *cluster.Instance) *cluster.Backup {
	for b := range w.view().Backups(cluster.BackupQuery{Source: string(in.ID), Status: cluster.BackupAvailable}) {
		if b.IsCopy() {
			continue
		}
		if m, ok := site.view().StandbyMember(string(in.ID)); !ok || m.Data < b.Times.Data || site.view().StandbyBusy(m) {
			return b
		}
		break
	}
	return nil
}

// compare waits until an activated server runs, and compares what its guest reads with its backup.
func (s *secondSite) compare(m *cluster.StandbyMember) *violation {
	id, driver := cluster.InstanceID(m.ID), s.driver.Load()
	for deadline := time.Now().Add(patience); !slices.ContainsFunc(driver.LookAll(), func(g sim.Held) bool { return g.Domain.ID == id && runs(g) }); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			sb, _ := s.view().Standby(s.project)
			return &violation{checkStandbyCopy, fmt.Sprintf("%s does not start: %v", m.Name, sb.Problems)}
		}
	}
	b, ok := s.w.view().Backup(m.Backup)
	if !ok || !isRestorable(b) {
		return s.compareWithDeleted(m)
	}
	var compared []string
	for _, one := range driver.GuestDisks(id) {
		saved, err := s.w.openBackup(b, string(one))
		if err != nil {
			return &violation{checkStandbyCopy, fmt.Sprintf("%s: %v", m.Name, err)}
		}
		defer saved.Close()
		compared = append(compared, string(one))
		g, err := guestDisk{driver, id, one, 0}.unlocked()
		s.w.must(err)
		got, want := make([]byte, recordBytes), make([]byte, recordBytes)
		for slot := range slots {
			_, err := saved.ReadAt(want, slotOffset(slot))
			s.w.must(err, driver.GuestReadAt(id, one, got, g.start+slotOffset(slot)))
			if !bytes.Equal(got, want) {
				has, _ := decodeRecord(got)
				wanted, _ := decodeRecord(want)
				return &violation{checkStandbyCopy, fmt.Sprintf("disk %s of %s has record %d, and backup %s has %d", one, m.Name, has, b.Name, wanted)}
			}
		}
	}
	s.w.trace("%s at the second site equals backup %s in %s", m.Name, b.Name, strings.Join(compared, ", "))
	return nil
}

// compareWithDeleted compares an activated server with the records that its backup had before it was deleted.
func (s *secondSite) compareWithDeleted(m *cluster.StandbyMember) *violation {
	id, driver, seen := cluster.InstanceID(m.ID), s.driver.Load(), s.w.seenBackups()[m.Backup]
	for _, one := range driver.GuestDisks(id) {
		g, openErr := guestDisk{driver, id, one, 0}.unlocked()
		got, err := s.w.model.readRecords(g)
		s.w.must(openErr, err)
		if want, ok := seen.disks[string(one)]; ok && got != want {
			return &violation{checkStandbyCopy, fmt.Sprintf("disk %s of %s has the records %v, and backup %s had %v",
				one, m.Name, serials(got), seen.name, serials(want))}
		}
	}
	return nil
}
