package disks

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// This file reads "kilonova status" as a user does, and turns what it says into records that must come back.
// It also compares those with the files, without causing a loss. losses.go causes one.

// A claim is what the status has said of one disk.
type claim struct {
	disk    *disk
	said    clusterapi.DataLoss
	server  cluster.InstanceID // "" for a detached volume
	host    *host              // that has the disk in use; nil: none has
	least   *record            // what must come back
	restart bool               // its server must leave the host by itself
}

func (c *claim) hasAllData() bool { return c.said.Outcome == "failover" || c.said.Outcome == "intact" }

func (c *claim) String() string {
	text := fmt.Sprintf("status said %q of %s", c.said.Outcome, c.disk.name)
	if c.said.Since != nil {
		text += " since " + c.said.Since.Format(time.RFC3339Nano)
	}
	return fmt.Sprintf("%s, which means record %d", text, c.least.number())
}

// A forecast is the status at one moment.
type forecast struct {
	clusterapi.Status
	view *cluster.View
}

// readStatus returns false if the cluster has no quorum, or its state does not hold still for one command.
func (w *world) readStatus() (f forecast, ok bool) {
	for range 20 {
		if w.client.get("/status?limit=0", nil) != nil { // The command would fall back on a stale answer.
			return f, false
		}
		f = forecast{view: w.view()}
		out, err := w.client.run("status -o json")
		if json.NewDecoder(strings.NewReader(out)).Decode(&f.Status) == nil && w.view().Index() == f.view.Index() {
			w.trace("status: %s", strings.Join(strings.Fields(out), " "))
			w.report(checkExit(f.Status, err))
			w.report(f.checkSentence(f.HostLoss, ofHost))
			w.report(f.checkSentence(f.ClusterLoss, ofCluster))
			return f, true
		}
		time.Sleep(100 * time.Millisecond)
	}
	return f, false
}

// offSite returns the forecast with the off-site copies in place of the backups.
func (f forecast) offSite() forecast {
	loss := func(copied *time.Time) clusterapi.DataLoss {
		if copied == nil {
			return clusterapi.DataLoss{Outcome: "lost"}
		}
		return clusterapi.DataLoss{Outcome: "restore", Since: copied}
	}
	f.Servers, f.Volumes = slices.Clone(f.Servers), slices.Clone(f.Volumes)
	for i := range f.Servers {
		s := &f.Servers[i]
		s.ClusterLoss, s.Disks = loss(s.OffSiteCopy), slices.Clone(s.Disks)
		for j, d := range s.Disks {
			s.Disks[j].ClusterLoss = loss(d.OffSiteCopy)
		}
	}
	for i, v := range f.Volumes {
		f.Volumes[i].ClusterLoss = loss(v.OffSiteCopy)
	}
	return f
}

// A failure selects one of the two forecasts of a row.
type failure func(host, cluster clusterapi.DataLoss) clusterapi.DataLoss

func ofHost(host, _ clusterapi.DataLoss) clusterapi.DataLoss       { return host }
func ofCluster(_, cluster clusterapi.DataLoss) clusterapi.DataLoss { return cluster }

var (
	limitPattern   = regexp.MustCompile(`lose up to (\d+) (minute|hour|day)`)
	allDataPattern = regexp.MustCompile(`(\d+) [a-z ]+ would [^.]*all data`)
	units          = map[string]time.Duration{"minute": time.Minute, "hour": time.Hour, "day": 24 * time.Hour}
)

// checkSentence checks that the summary, which is all that many users read, promises no more than the rows.
func (f *forecast) checkSentence(sentence string, of failure) *violation {
	var limit time.Duration
	for _, m := range limitPattern.FindAllStringSubmatch(sentence, -1) {
		n, _ := strconv.Atoi(m[1])
		limit = max(limit, time.Duration(n)*units[m[2]])
	}
	withAllData := 0
	for _, m := range allDataPattern.FindAllStringSubmatch(sentence, -1) {
		n, _ := strconv.Atoi(m[1])
		withAllData += n
	}
	var rows []clusterapi.DataLoss
	for _, s := range f.Servers {
		rows = append(rows, of(s.HostLoss, s.ClusterLoss))
	}
	for _, v := range f.Volumes {
		rows = append(rows, of(v.HostLoss, v.ClusterLoss))
	}
	for _, row := range rows {
		if (&claim{said: row}).hasAllData() {
			withAllData--
		} else if row.Outcome == "restore" && (row.Since == nil || time.Since(*row.Since) > limit+time.Second) {
			return &violation{checkStatus, fmt.Sprintf("it says %q, but a row has data from %v", sentence, row.Since)}
		}
	}
	if withAllData > 0 {
		return &violation{checkStatus, fmt.Sprintf("it says %q, but the rows have %v", sentence, rows)}
	}
	return nil
}

// claims returns what the status promises for each disk that has flushed writes. What it says of a server
// holds for all disks that the model knows it to have, whether or not the status lists them.
func (w *world) claims(f forecast, of failure) (all []*claim) {
	add := func(c claim) {
		if c.least = w.model.owedFor(c.disk, c.said); c.least != nil {
			all = append(all, &c)
		}
	}
	for _, row := range f.Servers {
		in, ok := f.view.Instance(cluster.InstanceID(row.ID))
		if !ok {
			continue
		}
		said := of(row.HostLoss, row.ClusterLoss)
		for _, d := range w.model.disksOf(f.view, in) {
			c := claim{disk: d, said: said, server: in.ID, host: w.hostOf(in.Node), restart: said.Outcome == "failover"}
			for _, one := range row.Disks {
				isOwn := one.ID == "" && !in.Spec.Boot.Volume && d == w.model.root(in)
				if !c.hasAllData() && (isOwn || slices.Contains(d.ids, one.ID)) {
					c.said = better(said, of(one.HostLoss, one.ClusterLoss))
				}
			}
			add(c)
		}
	}
	for _, row := range f.Volumes {
		if v, ok := f.view.Volume(cluster.VolumeID(row.ID)); ok {
			add(claim{disk: w.model.volume(f.view, v), said: of(row.HostLoss, row.ClusterLoss), host: w.hostOf(v.File.Node)})
		}
	}
	return all
}

// better returns the greater promise, of that for a server which loses data and that for one of its disks.
func better(server, disk clusterapi.DataLoss) clusterapi.DataLoss {
	if server.Outcome == "restore" && disk.Outcome != "intact" && (disk.Since == nil || disk.Since.Before(*server.Since)) {
		return server
	}
	return disk
}

// owedFor returns the record that a disk must come back with if a forecast is true, or nil.
func (m *model) owedFor(d *disk, said clusterapi.DataLoss) *record {
	m.mu.Lock()
	defer m.mu.Unlock()
	has := cmp.Or(d.flushed, d.least)
	switch {
	case d.givenUp > 0:
		m.excuse(d, excuseChanging)
	case (&claim{said: said}).hasAllData():
		return has
	case said.Outcome == "restore" && said.Since != nil:
		return has.flushedBefore(*said.Since)
	}
	return nil
}

// isQuiet reports whether the cluster has had the time to notice the last fault or repair.
func (w *world) isQuiet() bool { return time.Since(w.lastFault) >= noticeWithin }

// auditStatus compares the status with the files. Some backup must have what the status promises after the loss of
// the cluster, and a disk that would keep all data must have it outside its host.
func (w *world) auditStatus() bool {
	w.checkBackups(false)
	f, ok := w.readStatus()
	if !ok {
		return false
	}
	w.checkBackups(false)
	for _, c := range w.claims(f, ofCluster) {
		if w.count(countAudited, 1); !w.someBackupHas(c, f.view, false) {
			w.report(&violation{checkStatus, fmt.Sprintf("%v, but no backup has that", c)})
		}
	}
	for _, c := range w.claims(f.offSite(), ofCluster) {
		if w.count(countOffSite, 1); !w.someBackupHas(c, f.view, true) {
			w.report(&violation{checkStatus, fmt.Sprintf("%v, but no off-site copy has that", c)})
		}
	}
	if w.isQuiet() {
		w.report(w.hiddenProblem(f))
		w.auditStandby()
	}
	for _, c := range w.claims(f, ofHost) {
		if !c.hasAllData() || !w.isQuiet() {
			continue
		}
		w.count(countAudited, 1)
		if missing := w.missingWithout(c); missing != nil && w.missingWithout(c) != nil && w.view().Index() == f.view.Index() {
			w.report(&violation{checkStatus, fmt.Sprintf("%v, but no other host has record %d", c, missing.serial)})
		}
	}
	return true
}

// someBackupHas reports whether a backup that was read, and is in the catalog, has what a claim promises.
func (w *world) someBackupHas(c *claim, view *cluster.View, offSite bool) bool {
	for id, seen := range w.seenBackups() {
		b, ok := view.Backup(id)
		if !ok || offSite && !seen.offSite || seen.damaged && !isRestorable(b) {
			continue
		}
		if seen.has == nil || slices.ContainsFunc(slices.Collect(maps.Values(seen.has)), func(r *record) bool { return w.model.meets(c, r) }) {
			return true // One without records was deleted before it was read.
		}
	}
	return false
}

// meets reports whether a disk that ends with some record has what a claim promises, and is no copy that has
// gone its own way.
func (m *model) meets(c *claim, newest *record) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return newest.follows(c.least) && (newest.disk == c.disk || newest.disk == c.least.disk || cmp.Or(c.disk.flushed, c.disk.least).follows(newest))
}

// missingWithout returns a promised record that would be on no device without the claim's host.
func (w *world) missingWithout(c *claim) *record {
	files := w.model.scan(slices.DeleteFunc(w.devices(), func(dir string) bool { return c.host != nil && dir == c.host.dir }))
	for _, r := range c.least.after {
		if r != nil && !slices.ContainsFunc(files, func(f file) bool { return (f.belongsTo(c.disk) || f.isImage()) && f.keeps(c.disk, r, false) }) {
			return r
		}
	}
	return nil
}
