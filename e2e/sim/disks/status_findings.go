package disks

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// This file checks what "kilonova status" says beside its forecasts: its problems, its exit status, and the age of a standby.

const levelProblem = "problem"

// checkExit checks that the command has failed exactly if it lists a problem, in its findings or its rows.
func checkExit(s clusterapi.Status, exit error) *violation {
	listed := slices.ContainsFunc(s.Checks, func(c clusterapi.StatusCheck) bool { return c.Level == levelProblem })
	inRows := slices.ContainsFunc(s.Servers, func(r clusterapi.ServerStatus) bool { return r.Level == levelProblem }) ||
		slices.ContainsFunc(s.Volumes, func(r clusterapi.VolumeStatus) bool { return r.Level == levelProblem })
	if listed != (exit != nil) || listed == s.OK || inRows && !listed {
		return &violation{checkHidden, fmt.Sprintf("it ends with %v and has ok=%t, with the findings %v", exit, s.OK, s.Checks)}
	}
	return nil
}

// hiddenProblem finds a host that is silent, or a disk whose flushed data is on no device, of which the status lists
// no problem. The cluster must have had the time to notice.
func (w *world) hiddenProblem(f forecast) *violation {
	isOfHosts := func(c clusterapi.StatusCheck) bool { return c.Name == "hosts" && c.Level == levelProblem }
	h := w.hostWhere(func(h *host) bool { return isSilent(h) && !f.view.WasRemoved(h.id) && !drained(f.view, h) })
	if h != nil && !shutDown(f.view) && !slices.ContainsFunc(f.Checks, isOfHosts) {
		return &violation{checkHidden, h.name + " is silent"}
	}
	levels := map[*disk][]string{}
	for _, row := range f.Servers {
		if in, ok := f.view.Instance(cluster.InstanceID(row.ID)); ok {
			for _, d := range w.model.disksOf(f.view, in) {
				levels[d] = append(levels[d], row.Level)
			}
		}
	}
	for _, row := range f.Volumes {
		if v, ok := f.view.Volume(cluster.VolumeID(row.ID)); ok {
			levels[w.model.volume(f.view, v)] = []string{row.Level}
		}
	}
	for d, said := range levels {
		c := &claim{disk: d, least: w.model.promised(d).flushed}
		if c.least == nil || !w.model.isDestroyed(d) || w.missingWithout(c) == nil || w.view().Index() != f.view.Index() {
			continue
		}
		if w.count(countLostShown, 1); !slices.Contains(said, levelProblem) {
			return &violation{checkHidden, fmt.Sprintf("%s has lost record %d, and has the level %v", d.name, c.least.serial, said)}
		}
	}
	return nil
}

// standbyMaxAge is the default age at which a standby becomes a problem.
const standbyMaxAge = 15 * time.Minute

var standbyAgePattern = regexp.MustCompile(`is (\d+) (minute|hour|day)s? old`)

// standbyPromise returns the moment before which the second site says that it has every write, if it calls its standby ok.
func (w *world) standbyPromise(site *secondSite) (since time.Time, ok bool) {
	var status clusterapi.Status
	var shown clusterapi.Standby
	out, exit := w.client.run(site.local("status -o json"))
	details, _ := w.client.run(site.local("standby show shop -o json"))
	if json.NewDecoder(strings.NewReader(out)).Decode(&status) != nil || json.Unmarshal([]byte(details), &shown) != nil {
		return since, false
	}
	w.report(checkExit(status, exit))
	for _, c := range status.Checks {
		m := standbyAgePattern.FindStringSubmatch(c.Text)
		if c.Name != "standby" || c.Level != "ok" || m == nil {
			continue
		}
		n, _ := strconv.Atoi(m[1])
		age := time.Duration(n) * units[m[2]] // It is rounded down.
		if shown.DataAt == nil || age > standbyMaxAge || time.Since(*shown.DataAt) > age+units[m[2]]+time.Second {
			w.report(&violation{checkStatus, fmt.Sprintf("%q is ok, with data from %v", c.Text, shown.DataAt)})
		}
		return *shown.DataAt, true
	}
	return since, false
}

// auditStandby compares the age of a standby with the files at its site, unless an update is being written to them.
func (w *world) auditStandby() {
	site := w.second.Load()
	if site == nil || site.stopDaemon == nil {
		return
	}
	since, ok := w.standbyPromise(site)
	if staged, _ := filepath.Glob(site.config().DataDir + "/*/*.staged"); !ok || len(staged) > 0 {
		return
	}
	view, files := w.view(), w.model.scan([]string{site.dir})
	for _, in := range servers(view) {
		for _, d := range w.alwaysSaved(view, in, since) {
			c := &claim{disk: d, said: clusterapi.DataLoss{Outcome: "restore", Since: &since}}
			if c.least = w.model.owedFor(d, c.said); c.least == nil {
				continue
			}
			w.count(countStandby, 1)
			if !slices.ContainsFunc(files, func(f file) bool { return f.has.whole() && w.model.meets(c, f.has.newest()) }) {
				w.report(&violation{checkStatus, fmt.Sprintf("%v, but the standby lacks that", c)})
			}
		}
	}
}

// alwaysSaved returns the disks that a standby with some age must have of a server. It needs a backup from before then.
// They are those that are in all its backups, and that no user has replaced. A server that was deleted does not
// count, even if it has left the recycle bin since.
func (w *world) alwaysSaved(view *cluster.View, in *cluster.Instance, since time.Time) (all []*disk) {
	backups := (&step{w: w, view: view}).backupsOf(in)
	w.mu.Lock()
	wasDeleted := in.InRecycleBin() || w.history.met[in.Spec.Name]["server delete {server}"]
	w.mu.Unlock()
	if wasDeleted || !slices.ContainsFunc(backups, func(b seenBackup) bool { return !b.offSite && !b.taken.After(since) }) {
		return nil
	}
	return slices.DeleteFunc(w.model.disksOf(view, in), func(d *disk) bool {
		return w.model.promised(d).replaced > 0 || slices.ContainsFunc(backups, func(b seenBackup) bool { return b.has[d] == nil })
	})
}
