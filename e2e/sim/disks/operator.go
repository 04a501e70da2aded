package disks

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	// patience is how long the operator waits for the cluster before it runs a command that a status names.
	patience = 90 * time.Second

	// maxAdvice is how many such commands the operator runs for one server or volume.
	maxAdvice = 4
)

// advicePattern finds the commands that a text names.
var advicePattern = regexp.MustCompile("[`\"']((?:kilonova|openstack) [a-z][^`\"']*)[`\"']")

// nextCommand is what the owner of a server in some state runs to have it running.
var nextCommand = map[cluster.VMState]string{
	cluster.VMStopped: "server start", cluster.VMPaused: "server unpause", cluster.VMSuspended: "server resume",
	cluster.VMRescued: "server unrescue", cluster.VMResized: "server confirm", cluster.VMShelved: "server unshelve",
	cluster.VMOffloaded: "server unshelve", cluster.VMSoftDeleted: "recycle-bin restore",
}

// settle ends the faults, and plays an operator who knows only what the product says. A dead device is
// replaced last, because servers must run without it unless a host is lost too.
func (w *world) settle() {
	w.trace("the faults end")
	w.net.heal()
	w.plugIn()
	w.replaceLostHost()
	w.repair(false)
	w.undoAdministration()
	if w.hostWhere(func(h *host) bool { return h.pool.dead }) != nil && w.hostWhere(func(h *host) bool { return h.gone }) == nil {
		w.attendServers(false)
	}
	w.repair(true)
	w.attendServers(true)
	w.readVolumes()
	w.checkClaims()
	w.auditStatus()
	w.checkDevices()
	w.checkBackups(true)
	w.checkStandby()
}

func (w *world) repair(deadPools bool) {
	for _, h := range w.hosts {
		for h.confirming.Load() > 0 {
			time.Sleep(time.Second)
		}
		if h.gone {
			h.cutPower()
		}
		if !h.gone && (deadPools || !h.pool.dead) {
			if h.pool.repair() {
				w.lastFault = time.Now()
			}
		}
		h.slowDown(0)
		if h.start() {
			w.lastFault = time.Now()
		}
	}
}

// undoAdministration removes the destroyed host, and ends the drains, pauses and shutdowns that the script has begun.
func (w *world) undoAdministration() {
	for deadline := time.Now().Add(3 * patience); ; time.Sleep(3 * time.Second) {
		w.afterStep()
		var todo []string
		view := w.view()
		for _, h := range w.hosts {
			switch {
			case view.WasRemoved(h.id):
			case h.gone:
				todo = append(todo, "node confirm-dead "+h.name+" --yes", "node remove "+h.name+" --force")
			case drained(view, h):
				todo = append(todo, "node undrain "+h.name)
			}
		}
		for drain := range view.PoolDrains() {
			if h := w.hostOf(drain.Node); h != nil {
				todo = append(todo, "pool drain fast --node "+h.name+" --cancel")
			}
		}
		if shutDown(view) {
			todo = append(todo, "cluster start")
		}
		if view.FailoverPaused() {
			todo = append(todo, "cluster failover resume")
		}
		said, err := w.client.run("node list")
		if len(todo) == 0 && err == nil {
			return
		}
		for _, line := range todo {
			said += w.operate("kilonova " + line)
		}
		if time.Now().After(deadline) {
			w.report(&violation{checkDeadEnd, fmt.Sprintf("the cluster does not accept %q:\n%s", todo, said)})
		}
	}
}

// operate runs a command, as a step if an action matches it, and returns its output.
func (w *world) operate(line string) string {
	output, _ := w.operateOK(line)
	return output
}

func (w *world) operateOK(line string) (output string, ok bool) {
	s, err := parseStep(line)
	if err != nil {
		s = &step{action: &action{}, text: line}
	}
	s.w, s.view, s.unrecorded = w, w.view(), true
	ok = s.run()
	return s.output, ok
}

// A patient is a server or a volume that the operator attends to.
type patient struct {
	since  time.Time // of the last advice
	advice int
	said   string // by the last command

	restored, evacuated bool // the operator has tried that after a disk was destroyed
}

// attendServers returns when every server whose data exists runs, has read its disks, and is protected if that is wanted.
func (w *world) attendServers(protected bool) {
	patients, reads := map[cluster.InstanceID]*patient{}, map[*disk]int{}
	w.model.update(func() {
		for _, d := range w.model.all() {
			reads[d] = d.reads
		}
	})
	for well := false; !well; {
		well = true
		w.undoAdministration()
		for _, in := range servers(w.view()) {
			problem := w.problemOf(in, protected, reads)
			if problem == "" {
				continue
			}
			if well = false; patients[in.ID] == nil {
				patients[in.ID] = &patient{since: time.Now()}
			}
			p := patients[in.ID]
			if w.giveUpDestroyed(in, p) {
				continue
			}
			if next, ok := nextCommand[in.Status.VM]; ok && in.Status.Task == "" {
				p.said = w.operate("kilonova " + next + " " + string(in.ID))
			}
			w.advise(p, "server", in.Spec.Name, problem, in.Status.VM == cluster.VMError && in.Status.Task == "")
		}
		if !well {
			time.Sleep(4 * time.Second)
		}
	}
}

// problemOf says what a server lacks, or returns "".
func (w *world) problemOf(in *cluster.Instance, protected bool, reads map[*disk]int) string {
	var unread string
	var destroyed *disk
	disks := w.model.disksOf(w.view(), in)
	w.model.update(func() {
		for _, d := range disks {
			if d.reads == reads[d] {
				unread = d.name
			}
			if d.destroyed {
				destroyed = d
			}
		}
	})
	var got clusterapi.Protection
	switch {
	case destroyed != nil && !protected: // The operator attends to it once the pools are replaced.
		return ""
	case in.Times.Launched == 0 && in.Status.VM == cluster.VMError:
		w.excuse(disks[0], excuseNeverBuilt)
		return ""
	case w.awaitsPool(in):
		w.excuse(disks[0], excuseAwaitsPool)
		return ""
	case in.Status.VM != cluster.VMActive || in.Status.Task != "":
		return fmt.Sprintf("is %s %s", in.Status.VM, in.Status.Task)
	case unread != "":
		return "is active, but no guest reads " + unread
	case !protected:
		return ""
	case w.hasLocalMultiattach(in):
		w.excuse(disks[0], excuseNoReplica)
		return ""
	case w.client.get("/instances/"+string(in.ID)+"/protection", &got) != nil:
		return "has no protection status"
	case got.Replica != "off" && got.Replica != "current", got.Third != "" && got.Third != "current":
		return fmt.Sprintf("has the replica %s and the third copy %q", got.Replica, got.Third)
	case got.HA == "unprotected" && !got.NeedsReplica:
		return "is unprotected: " + got.Reason
	case got.DiskDamaged || got.CopiesDiffer:
		return "has a damaged or disputed disk"
	}
	return ""
}

// giveUpDestroyed deals with the disks of a server of which faults have left no whole copy, once the server has had
// time to return with them. Its other disks must then be usable. It is restored if its host is lost and it has a
// backup. Otherwise such a root disk is deleted with its server, and such a volume is left behind. It reports
// whether the server needs no other attention for now.
func (w *world) giveUpDestroyed(in *cluster.Instance, p *patient) bool {
	view := w.view()
	isDestroyed := w.model.isDestroyed
	if time.Since(p.since) < patience/6 || !slices.ContainsFunc(w.model.disksOf(view, in), isDestroyed) {
		return false
	}
	if !p.restored && view.HostIsLost(in) && len((&step{w: w, view: view}).backupsOf(in)) > 0 {
		p.said, p.restored = w.operate("kilonova backup restore --server "+string(in.ID)+" --replace --yes"), true
		p.since = time.Now()
		return true
	}
	if root := w.model.root(in); isDestroyed(root) {
		w.excuse(root, excuseDestroyed)
		line := "kilonova server delete " + string(in.ID) + " --yes"
		switch {
		case in.InRecycleBin():
			line = "kilonova recycle-bin erase " + string(in.ID) + " --yes"
		case in.Status.VM == cluster.VMOffloaded: // The recycle bin refuses it, and names this cure.
			line = "kilonova server delete " + string(in.ID) + " --force --yes"
		}
		var deleted bool
		p.said, deleted = w.operateOK(line)
		survives := slices.ContainsFunc((&step{w: w, view: view}).localDisksOf(in), func(d *disk) bool { return !isDestroyed(d) })
		// An outdated copy keeps the server until it is discarded. So does one that cannot be recovered because
		// its root disk is gone, which is a known limit in docs/operations/host-failure.md.
		if !deleted && (!survives || p.advice >= maxAdvice-1 && w.lostPoolOfKeptCopy(in)) {
			for _, c := range in.Copies.Kept {
				w.operate(fmt.Sprintf("kilonova server recover %s --discard %d --yes", in.ID, c.Number))
			}
		}
		return time.Since(p.since) < patience
	}
	if !p.evacuated && view.HostIsLost(in) {
		p.said, p.evacuated = w.operate("kilonova server evacuate "+string(in.ID)+" --erase-disks --wait"), true
		return true
	}
	for v, a := range view.VolumesOf(in.ID) {
		if d := w.model.volume(view, v); isDestroyed(d) && a.State != cluster.Detaching {
			w.excuse(d, excuseDestroyed)
			if in.Status.VM == cluster.VMError && in.Status.Task == "" && w.saysToStop(in) {
				w.operate("kilonova server stop " + string(in.ID) + " --wait")
			}
			w.operate("kilonova volume detach " + string(v.ID) + " " + string(in.ID) + " --wait")
		}
	}
	return false
}

// saysToStop reports whether a server's status says to stop it before a volume is detached.
func (w *world) saysToStop(in *cluster.Instance) bool {
	status, _ := w.client.run("server show " + string(in.ID))
	return strings.Contains(status, "stop the server and use `kilonova volume detach")
}

// lostPoolOfKeptCopy reports whether each host that keeps a copy of a server has had its pool replaced.
func (w *world) lostPoolOfKeptCopy(in *cluster.Instance) bool {
	return !slices.ContainsFunc(in.Copies.Kept, func(c cluster.KeptCopy) bool {
		h := w.hostOf(c.Node)
		return h != nil && h.pool.replaced.IsZero()
	})
}

func (w *world) hasLocalMultiattach(in *cluster.Instance) bool {
	for v := range w.view().VolumesOf(in.ID) {
		if v.Traits.Multiattach && !v.Backend().ClusterWide() {
			return true
		}
	}
	return false
}

// awaitsPool reports whether a server may wait until its host's dead pool is replaced (docs/operations/pools.md).
func (w *world) awaitsPool(in *cluster.Instance) bool {
	attaching := false
	for _, a := range w.view().VolumesOf(in.ID) {
		attaching = attaching || a.State == cluster.Attaching
	}
	h := w.hostOf(in.Node)
	return h != nil && h.pool.dead && attaching
}

// advise runs the commands that the status of a server or a volume names, once the cluster has had its time.
func (w *world) advise(p *patient, kind, name, problem string, urgent bool) {
	if waited := time.Since(p.since); waited < patience && !(urgent && waited > patience/6 && p.advice == 0) {
		return
	}
	status, err := w.client.run(kind + " show " + name)
	if in := serverNamed(w.view(), name); err != nil && in != nil { // One in the recycle bin is found only by its ID.
		status, _ = w.client.run(kind + " show " + string(in.ID))
	}
	named := slices.DeleteFunc(advicePattern.FindAllStringSubmatch(status+p.said, -1), func(m []string) bool {
		return kind == "server" && m[1] == "kilonova volume recover" || // Another sentence has the same with its volume.
			strings.HasPrefix(m[1], "kilonova server rebuild") && w.isOwed(w.model.root(serverNamed(w.view(), name))) ||
			strings.HasSuffix(m[1], " --ha") || // It cures nothing that the operator attends to.
			strings.HasPrefix(m[1], "kilonova volume detach ") ||
			strings.HasPrefix(m[1], "kilonova backup ") // These give up data that the operator must find in a copy.
	})
	if len(named) == 0 && time.Since(p.since) < 2*patience { // A replica that cannot begin gets two minutes on its node.
		return
	}
	if p.advice++; len(named) == 0 || p.advice > maxAdvice {
		w.report(&violation{checkDeadEnd, fmt.Sprintf("the %s %s %s\n%s\n%s", kind, name, problem, status, p.said)})
	}
	line := named[0][1] // The status names the cause first.
	if p.advice > maxAdvice/2 {
		line = named[(p.advice-maxAdvice/2)%len(named)][1]
	}
	switch words := append(strings.Fields(line), name); words[2] {
	case "recover":
		line = w.recovery(words[1], words[3], p.advice)
	case "revert":
		line = "kilonova server revert " + name + " --wait"
	case "rebuild":
		line = "kilonova server rebuild " + name + " --image os --reimage-boot-volume --yes --wait"
	}
	p.said, p.since = w.operate(line), time.Now().Add(-patience/2)
}

// recovery stops the guest, and returns the command that recovers from the first usable copy in the
// list, or on a later try from the next. Damaged copies come last, and the last try accepts a damaged one in use.
func (w *world) recovery(kind, name string, try int) string {
	view, path := w.view(), ""
	in := serverNamed(view, name)
	if v := volumeNamed(view, name); kind == "volume" && v != nil {
		if path, in = "/volumes/"+string(v.ID), nil; len(v.Attachments) > 0 {
			in = serverNamed(view, string(v.Attachments[0].Instance))
		}
	} else if in != nil {
		path = "/instances/" + string(in.ID)
	}
	var usable, damaged []string
	for _, c := range w.listCopies(path) {
		switch {
		case !c.NodeUp || c.State == "incomplete" || c.State == "unavailable":
		case c.State == "damaged": // One that had an I/O error is whole if its pool has returned.
			damaged = append(damaged, c.ID)
		default:
			usable = append(usable, c.ID)
		}
	}
	from := "primary"
	if copies := append(usable, damaged...); len(copies) > 0 && (try < maxAdvice || !slices.Contains(damaged, from)) {
		from = copies[(try-1)%len(copies)]
	}
	if in != nil && in.Status.VM != cluster.VMStopped && from != "primary" {
		w.operate("kilonova server stop " + string(in.ID) + " --wait")
	}
	return fmt.Sprintf("kilonova %s recover %s --from %s --yes --wait", kind, name, from)
}

func (w *world) listCopies(path string) []clusterapi.DiskCopy {
	var got clusterapi.DiskCopies
	if w.client.get(path+"/copies", &got) != nil {
		return nil
	}
	return slices.Concat(got.Copies, got.SetAside)
}

// isOwed reports whether a disk has data that its owner may still expect.
func (w *world) isOwed(d *disk) (owed bool) {
	w.model.update(func() { owed = (d.flushed != nil || d.least != nil) && d.givenUp == 0 && !d.destroyed })
	return owed
}

const probeName = "probe"

// readVolumes has a guest read each detached volume that must have data.
func (w *world) readVolumes() {
	view := w.view()
	for v := range view.Volumes() {
		d, reads := w.model.volume(view, v), 0
		if w.model.update(func() { reads = d.reads }); !w.isOwed(d) || len(v.Attachments) > 0 && serverNamed(view, string(v.Attachments[0].Instance)) != nil {
			continue
		}
		if serverNamed(w.view(), probeName) == nil {
			w.operate("kilonova server create " + probeName + " --image os --flavor small --network none --wait")
		}
		for p, read := (&patient{since: time.Now()}), false; !read; {
			if now, ok := w.view().Volume(v.ID); ok && now.Status == cluster.VolumeError && reads == 0 {
				break // Its creation has failed.
			} else if ok && len(now.Attachments) == 0 {
				p.said = w.operate("kilonova volume attach " + string(v.ID) + " " + probeName + " --wait")
			} else if in := serverNamed(w.view(), probeName); in != nil && in.Status.VM == cluster.VMStopped {
				w.operate("kilonova server start " + probeName + " --wait") // A recovery has stopped it.
			}
			time.Sleep(2 * writeEvery)
			if w.model.update(func() { read = d.reads > reads }); !read {
				w.advise(p, "volume", string(v.ID), "cannot be read", false) // A restored volume has the name of its original.
			}
		}
	}
}

func drained(view *cluster.View, h *host) bool {
	n, ok := view.Node(h.id)
	return ok && (n.Service.Draining || n.Service.Disabled)
}

func shutDown(view *cluster.View) bool { return view.Shutdown() != nil }
