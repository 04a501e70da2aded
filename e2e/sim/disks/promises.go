package disks

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// This file says how a step changes what users may expect of their disks.

// savedState is what the disks in a snapshot, a backup, a template or the source of a move must hold at least.
type savedState struct {
	kind    string // the placeholder that stands for it
	server  string
	flushed map[*disk]*record
	devices map[*disk]string // of the server's volumes
	next    uint64           // the serial number of the first record that it cannot have; 0: unknown
}

// source returns the name of the saved state that the step reads.
func (s *step) source() string {
	if strings.HasPrefix(s.line, "kilonova server revert") {
		return s.moveName()
	}
	return s.args["snapshot"] + s.args["volume_snapshot"] + s.args["backup"] + s.args["volume_backup"] + s.args["template"]
}

func (s *step) moveName() string { return "before the move of " + s.args["server"] }

// remember stores what the step has saved. If it has failed, that is unknown.
func (s *step) remember(promised map[*disk]promise, ok bool) {
	state := savedState{kind: savedKind(s.line), server: s.args["server"], flushed: map[*disk]*record{}, devices: s.devices(s.view)}
	devices := s.devices(s.w.view())
	for d, p := range promised {
		stayed := s.server() == nil || d == s.w.model.root(s.server()) || devices[d] != "" && state.devices[d] != ""
		if state.flushed[d] = nil; ok && stayed && s.w.model.holds(d, p) {
			state.flushed[d] = p.flushed
		}
	}
	if ok {
		state.next = s.w.model.nextSerial()
	}
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	s.w.saved[cmp.Or(s.args["new"], s.moveName())] = state
}

// devices returns where the guest of the step's server has its data volumes.
func (s *step) devices(view *cluster.View) map[*disk]string {
	all := map[*disk]string{}
	if in := s.server(); in != nil {
		for v, a := range view.VolumesOf(in.ID) {
			if a.State == cluster.Attached && !a.Boot {
				all[s.w.model.volume(view, v)] = a.Device
			}
		}
	}
	return all
}

func (w *world) savedAs(name string) savedState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.saved[name]
}

// promiseCopy says what a new volume, or each disk of a new server, must have of its source.
func (s *step) promiseCopy() {
	saved := s.w.savedAs(s.source())
	for _, d := range s.disks(s.copies) {
		least, isSaved := saved.flushed[d]
		name, device := s.args["new"], saved.devices[d]
		if !isSaved {
			least, device = s.w.model.promised(d).flushed, s.devices(s.view)[d]
		}
		switch {
		case strings.Contains(s.line, " volume create "):
		case device != "":
			name += device
		case strings.HasSuffix(d.name, "/root"):
			name += "/root"
		default:
			continue
		}
		s.w.model.update(func() { s.w.model.origins[name] = origin{least, time.Now()} })
	}
}

// diskSet is a set from which several goroutines take disks, each only once.
type diskSet struct {
	mu    sync.Mutex
	disks []*disk
}

func (s *diskSet) all() []*disk {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.disks)
}

// take removes disks, and returns those that were in the set.
func (s *diskSet) take(disks []*disk) (taken []*disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var left []*disk
	for _, d := range s.disks {
		if slices.Contains(disks, d) {
			taken = append(taken, d)
		} else {
			left = append(left, d)
		}
	}
	s.disks = left
	return taken
}

// followOverlays renews the promises for a server's disks as soon as it runs from the step's backup. Its guest's
// writes count from then on, however the restore ends.
func (s *step) followOverlays() {
	for ; len(s.replacing.all()) > 0; s.w.sleep(250 * time.Millisecond) {
		view := s.w.view()
		for _, in := range servers(view) {
			if _, earlier := s.view.BackupRestore(in.Mode.Overlay); in.RunsFromBackup() && !earlier && !s.w.hasOlderGuest(in) {
				s.w.model.replace(s.replacing.take(s.w.model.disksOf(view, in)), s.expected)
			}
		}
	}
}

// finishReplacing renews the promises for disks once no work on them is left. A command can return before
// that, and one that has failed may still take effect.
func (s *step) finishReplacing(ok bool) {
	expected := s.expected
	if !ok {
		expected = eitherOutcome(expected)
		time.Sleep(foregroundWait)
	}
	for len(s.replacing.all()) > 0 && s.w.isWorkingOn(s.replacing.all()) {
		s.w.sleep(250 * time.Millisecond)
	}
	s.w.model.replace(s.replacing.take(s.replacing.all()), expected)
}

// isWorkingOn reports whether a server or a volume with one of the disks has a task, or a guest from before its last one.
func (w *world) isWorkingOn(disks []*disk) (busy bool) {
	view, isOne := w.view(), func(d *disk) bool { return slices.Contains(disks, d) }
	busy = isReplacing(view)
	for v := range view.Volumes() {
		if !isOne(w.model.volume(view, v)) {
			continue
		}
		busy = busy || v.Restore != "" || !slices.Contains([]cluster.VolumeStatus{cluster.VolumeAvailable, cluster.VolumeInUse}, v.Status)
		for c := range view.SetAsideOf(string(v.ID)) {
			busy = busy || c.Recovery.Place != 0
		}
	}
	for _, in := range servers(view) {
		if !slices.ContainsFunc(w.model.disksOf(view, in), isOne) {
			continue
		}
		busy = busy || in.Status.Task != "" || in.Op != nil || in.Mode.Restore != "" || in.RunsFromBackup() || in.RecoversFrom() != 0 || in.Status.VM == cluster.VMError
		busy = busy || w.hasOlderGuest(in)
	}
	return busy
}

func (w *world) hasOlderGuest(in *cluster.Instance) (found bool) {
	w.eachGuest(func(_ *host, driver *sim.Driver, id cluster.InstanceID) {
		g, _ := driver.Look(id)
		found = found || id == in.ID && g.Domain.Stamp.Epoch < in.Epoch
	})
	return found
}

func (s *step) disks(selected func(*step) []*disk) []*disk {
	if selected == nil {
		return nil
	}
	return selected(s)
}

// These select the disks that a step gives up or saves.

func rootDisk(s *step) []*disk {
	if in := s.server(); in != nil {
		return []*disk{s.w.model.root(in)}
	}
	return nil
}

func serverDisks(s *step) []*disk {
	if in := s.server(); in != nil {
		return s.w.model.disksOf(s.view, in)
	}
	return nil
}

// disksDeletedWithServer leaves out the volumes that outlive the server.
func disksDeletedWithServer(s *step) []*disk {
	all := rootDisk(s)
	if all != nil {
		for v, a := range s.view.VolumesOf(s.server().ID) {
			if a.DeleteOnTermination && !a.Boot {
				all = append(all, s.w.model.volume(s.view, v))
			}
		}
	}
	return all
}

func volumeDisk(s *step) []*disk {
	if v := s.volume(); v != nil {
		return []*disk{s.w.model.volume(s.view, v)}
	}
	return nil
}

func savedDisks(s *step) []*disk { return slices.Collect(maps.Keys(s.w.savedAs(s.source()).flushed)) }

// savedDisksOfServer leaves out the volumes that have been detached since, for which the server gets new ones.
func savedDisksOfServer(s *step) []*disk {
	in := serverNamed(s.view, s.w.savedAs(s.source()).server)
	return slices.DeleteFunc(savedDisks(s), func(d *disk) bool { return in == nil || !slices.Contains(s.w.model.disksOf(s.view, in), d) })
}

func bootVolume(s *step) *cluster.Volume {
	if in := s.server(); in != nil {
		for v, a := range s.view.VolumesOf(in.ID) {
			if a.Boot {
				return v
			}
		}
	}
	return nil
}

// revertedDisks returns a server's own root disk, and the volumes that a fault has taken from the destination
// of its move. Every other volume keeps its writes, and so do all disks of a server with a replica.
func revertedDisks(s *step) (all []*disk) {
	in := s.server()
	if in == nil || in.Spec.AsksReplica() || in.Arrived() {
		return nil
	}
	if bootVolume(s) == nil {
		all = rootDisk(s)
	}
	for v := range s.view.VolumesOf(in.ID) {
		d, h := s.w.model.volume(s.view, v), s.w.hostOf(in.Node)
		inPool := v.Backend().Name() == "fast" && h != nil && (!h.pool.healthy() || h.pool.replaced.After(moveBegan(in)))
		if inPool || !v.Backend().ClusterWide() && h != nil && (h.off || h.gone) {
			all = append(all, d)
		}
	}
	return all
}

func moveBegan(in *cluster.Instance) time.Time {
	if in.Op == nil {
		return time.Now()
	}
	return in.Op.Began.Std()
}

// rootOnOneHost leaves out a root disk that is a volume or has a mirror, which an evacuation keeps.
func rootOnOneHost(s *step) []*disk {
	if bootVolume(s) != nil || s.server() != nil && s.w.isMirrored(s.server()) {
		return nil
	}
	return rootDisk(s)
}

// disksOfOlderCopy is empty for a recovery from the replica, which must lose nothing or be refused. It leaves out the
// volumes on shared storage, which have no other copy.
func disksOfOlderCopy(s *step) []*disk {
	switch in := s.server(); {
	case in == nil, s.args["copy"] == "replica":
		return nil
	default:
		return s.localDisksOf(in)
	}
}

// disksMovingToHost returns the disks of the servers whose move to the step's host is not confirmed. If
// that host is removed, they continue from the source, as they were before the move.
func disksMovingToHost(s *step) (all []*disk) {
	for _, in := range servers(s.view) {
		if in.Node == s.host().id && in.Op != nil && in.Op.Move != nil && in.Op.Kind != cluster.OpEvacuate && in.Op.Move.From != in.Node {
			all = append(all, s.w.model.disksOf(s.view, in)...)
		}
	}
	return all
}

// disksInRecycleBin returns the disks that go when their servers' time in the recycle bin ends.
func disksInRecycleBin(s *step) (all []*disk) {
	for _, in := range servers(s.view) {
		if in.InRecycleBin() {
			all = append(all, disksDeletedWithServer(&step{w: s.w, view: s.view, args: map[string]string{"server": string(in.ID)}})...)
		}
	}
	return all
}
