package diskcopies

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// marksDir has one file for each replicated instance whose guest is off, with a mark for each disk.
const marksDir = "disk-marks"

// replicaCheckTimeout limits the check of a replica, for which the start of its guest waits.
const replicaCheckTimeout = 2 * time.Second

// mark is the state of a disk's file after its guest stopped. Whatever Kilonova does to the file
// changes Disk, or drops the mark first.
type mark struct {
	File string `json:"file"` // see fingerprint
	Disk string `json:"disk"`
}

func markOf(in *cluster.Instance, f file) mark {
	m := mark{File: fingerprint(f.path), Disk: fmt.Sprint(in.Epoch, in.Spec.Flavor.DiskGiB)}
	if v := f.volume; v != nil {
		a, _ := v.AttachmentTo(in.ID)
		if m.Disk = fmt.Sprintln(v.File.Place, v.File.SizeGiB, a.ID); a.Boot { // A rebuild reimages it.
			m.Disk += fmt.Sprint(in.Epoch)
		}
		if v.Takeovers > 0 { // A failback writes it in place.
			m.Disk += fmt.Sprint(" takeover ", v.Takeovers)
		}
	}
	return m
}

// fingerprint returns a file's size and modification time, or "" if it cannot be found. Its device and
// inode are left out, because a reboot or a move of the data directory changes them.
func fingerprint(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
}

func (g *Guard) marksFile(id cluster.InstanceID) string {
	return filepath.Join(g.Dir, marksDir, filepath.Base(string(id)))
}

// readMarks returns errBadMarks for a file that does not parse.
func (g *Guard) readMarks(id cluster.InstanceID) (marks map[virt.DiskID]mark, err error) {
	switch text, err := os.ReadFile(g.marksFile(id)); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("read the record of the stopped guest's disks: %w", err)
	case json.Unmarshal(text, &marks) != nil:
		return nil, errBadMarks
	}
	return marks, nil
}

var errBadMarks = errors.New("the record of the stopped guest's disks is damaged")

// findChange describes a file that has changed since its guest stopped, or returns "".
func (g *Guard) findChange(in *cluster.Instance, files []file) (string, error) {
	g.marks.Lock()
	defer g.marks.Unlock()
	marks, err := g.readMarks(in.ID)
	if errors.Is(err, errBadMarks) { // No retry would help, and the operator can accept a change.
		return "its disks may have been changed while the server was off, because their record is damaged", nil
	}
	for _, f := range files {
		if was, now := marks[f.id], markOf(in, f); was.Disk == now.Disk && was.File != now.File {
			return f.name() + " was changed while the server was off", nil
		}
	}
	return "", err
}

// MarkStopped implements reconcile.Disks.
func (g *Guard) MarkStopped(in *cluster.Instance) {
	g.marks.Lock()
	defer g.marks.Unlock()
	view, _ := g.Cluster.Latest()
	now, ok := view.Instance(in.ID)
	if !ok || now.Epoch != in.Epoch || !now.HasOtherCopy() || now.Copies.Damage != nil || now.ChangesOwnDisks() ||
		now.RunsFromBackup() {
		return
	}
	if err := g.writeMarks(view, now); err != nil {
		g.Log.Warn("failed to record the disks of a stopped guest, a change to them will not be noticed", "instance", in.ID, "err", err)
	}
}

// writeMarks marks the files that have no mark that still applies.
func (g *Guard) writeMarks(view *cluster.View, in *cluster.Instance) error {
	files, err := g.primaryFiles(view, in)
	if err != nil {
		return err
	}
	before, err := g.readMarks(in.ID)
	if err != nil {
		return err
	}
	marks := map[virt.DiskID]mark{}
	maps.Copy(marks, before) // A volume that is busy keeps its mark.
	for _, f := range files {
		m := markOf(in, f)
		if was := before[f.id]; was.Disk == m.Disk {
			m.File = was.File
		}
		if m.File != "" {
			marks[f.id] = m
		}
	}
	if maps.Equal(before, marks) {
		return nil
	}
	for _, f := range files { // A power loss must not take back a modification time.
		if open, err := os.Open(f.path); err == nil {
			if err := errors.Join(open.Sync(), open.Close()); err != nil {
				return err
			}
		}
	}
	return g.storeMarks(in.ID, marks)
}

func (g *Guard) forgetMark(id cluster.InstanceID, disk virt.DiskID) error {
	g.marks.Lock()
	defer g.marks.Unlock()
	marks, err := g.readMarks(id)
	if _, ok := marks[disk]; !ok {
		return err
	}
	delete(marks, disk)
	return g.storeMarks(id, marks)
}

func (g *Guard) storeMarks(id cluster.InstanceID, marks map[virt.DiskID]mark) error {
	text, err := json.Marshal(marks)
	if err = errors.Join(err, makeDir(filepath.Join(g.Dir, marksDir))); err != nil {
		return err
	}
	return durable.Replace(g.marksFile(id), text)
}

func (g *Guard) forgetMarks(id cluster.InstanceID) error {
	g.marks.Lock()
	defer g.marks.Unlock()
	if missing(g.marksFile(id)) {
		return nil
	}
	return errors.Join(os.RemoveAll(g.marksFile(id)), durable.SyncDir(filepath.Join(g.Dir, marksDir)))
}

// markReplicas remembers the fingerprints of the current replicas on this node whose guests are off.
// It knows the replicas that checkReplica has seen.
func (g *Guard) markReplicas(view *cluster.View) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, marks := range g.replicas {
		in, ok := view.Instance(id)
		switch {
		case !ok || in.Replica == nil || in.Replica.Node != g.Node:
			delete(g.replicas, id)
		case in.CurrentReplica() == nil || in.Status.Power == cluster.PowerRunning:
			g.replicas[id] = nil
		case !marksReplica(marks, in.Replica) && in.Wanted == cluster.WantOff && in.Status.Task == cluster.TaskNone:
			files, _ := g.filesAt(view, in, in.Replica.Epoch, in.Replica.Volumes)
			g.replicas[id] = []string{fmt.Sprint(in.Replica.Epoch)}
			for _, f := range files {
				g.replicas[id] = append(g.replicas[id], f.path+fingerprint(f.path))
			}
		}
	}
}

// marksReplica reports whether fingerprints, which follow an epoch, are those of this replica. A
// rollback replaces one current replica by another.
func marksReplica(marks []string, r *cluster.Replica) bool {
	return len(marks) > 1 && marks[0] == fmt.Sprint(r.Epoch)
}

// checkReplica refuses a disk of a current replica that was damaged or changed while its guest was off.
// The guest then starts without the replica, and a new one is built.
func (g *Guard) checkReplica(ctx context.Context, view *cluster.View, in *cluster.Instance, id virt.DiskID) error {
	g.mu.Lock()
	marks := g.replicas[in.ID]
	g.replicas[in.ID] = marks
	g.mu.Unlock()
	if in.CurrentReplica() == nil || in.Wanted != cluster.WantOn || in.Status.Power == cluster.PowerRunning {
		return nil
	}
	files, err := g.filesAt(view, in, in.Replica.Epoch, in.Replica.Volumes)
	if files = slices.DeleteFunc(files, func(f file) bool { return f.id != id }); len(files) == 0 {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, replicaCheckTimeout)
	defer cancel()
	found, err := findDamage(bounded, files)
	// The check of a large disk always runs out of time, and a refusal would cost it its replica at each
	// start. A failover checks it again, without a time limit.
	if err != nil && bounded.Err() == nil {
		return err
	}
	why := found.note
	if f := files[0]; why == "" && marksReplica(marks, in.Replica) && !slices.Contains(marks, f.path+fingerprint(f.path)) {
		why = f.name() + " was changed while the server was off"
	}
	if why == "" {
		return nil
	}
	_ = g.report(ctx, in, &cluster.ReportDiskDamage{Replica: in.Replica.Epoch, Note: why}) // The refusal makes it stale, too.
	return cluster.Errorf(cluster.NotFound, "In the replica, %s.", why)
}
