package clusterapi

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// addServer adds the actions on a server that have steps, and the copying of its replica.
func (l *taskList) addServer(id cluster.InstanceID) {
	in, ok := l.view.Instance(id)
	if !ok {
		in, ok = l.view.DeletedInstance(id)
	}
	if !ok || !l.first(string(id), in.Project) {
		return
	}
	server := l.object("server", string(id), in.Spec.Name, in.Project)
	for a := range l.view.Actions(id) {
		if len(a.Events) == 0 {
			continue
		}
		step := &a.Events[len(a.Events)-1]
		t := Task{ID: fmt.Sprint(id, "/", a.Number), Action: a.Kind, Object: server, Message: step.Details, Started: a.Started.Std()}
		finished := step.Finished
		if in.Deleted {
			finished = cmp.Or(finished, in.Times.Terminated)
		}
		if finished == 0 && a.Volume == "" && a.Card == "" {
			t.Progress = in.Status.Progress
			if l.admin { // A note can name hosts.
				t.Message = in.Status.Note
			}
		}
		l.add(t, a.User, finished, a.Message != "")
	}
	if c := in.Replica; c != nil && c.Of == in.Epoch && c.State == cluster.ReplicaBuilding {
		t := Task{ID: string(id) + "/replica", Action: "replicate", Object: server, Started: c.Since.Std()}
		if b := replicaBuildOf(&l.builds, l.view, in); b != nil {
			t.Progress, t.Message = b.Percent, b.Remaining()
		}
		l.add(t, "", 0, false)
	}
}

// addServerSnapshot adds the taking of a snapshot, as a task of its server.
func (l *taskList) addServerSnapshot(n *cluster.ServerSnapshot, finished cluster.Time, failed bool) {
	if in, ok := l.view.Instance(n.Server); ok && l.first(n.ID, n.Project) {
		server := l.object("server", string(in.ID), in.Spec.Name, n.Project)
		l.add(Task{ID: n.ID, Action: "snapshot", Object: server, Message: n.Fault, Started: n.Created.Std()}, "", finished, failed)
	}
}

// addBackup adds the creation of a backup, as a task of what it saves.
func (l *taskList) addBackup(b *cluster.Backup) {
	finished := b.Times.Finished
	if b.Status == cluster.BackupCreating {
		finished = 0
	} else if finished == 0 {
		return
	}
	if l.first(string(b.ID), b.Project) {
		l.add(Task{
			ID: string(b.ID), Action: "backup", Object: l.object(string(b.Kind), b.Source.ID, b.Source.Name, b.Project),
			Progress: b.Run.Progress.Percent, Message: cmp.Or(b.Run.Waiting, b.Fault), Started: b.Times.Created.Std(),
		}, b.User, finished, b.Status == cluster.BackupError)
	}
}

// volumeVerbs are the requests whose outcome a volume's status shows. A failed upload, revert or
// retype leaves the volume as it was, so those are listed only while they run.
var volumeVerbs = []string{"create", "extend"}

// volumeStatusVerbs say what is being done to a volume that has a status.
var volumeStatusVerbs = map[cluster.VolumeStatus]string{
	cluster.VolumeCreating: "create", cluster.VolumeExtending: "extend", cluster.VolumeUploading: "upload",
	cluster.VolumeDeleting: "delete", cluster.VolumeRestoring: "restoreBackup", cluster.VolumeReverting: "revert",
}

// volumeWork returns what is being done to a volume, or "".
func volumeWork(v *cluster.Volume) string {
	if v.Retype != nil {
		return "retype"
	}
	return volumeStatusVerbs[v.Status]
}

// addVolume adds the last task of a volume. The state does not record when that ended, so it counts as
// having ended when it began.
func (l *taskList) addVolume(v *cluster.Volume, verb string, user cluster.UserID, started cluster.Time) {
	work, finished := volumeWork(v), started
	if work != "" && work != verb || !l.first(string(v.ID), v.Project) {
		return
	}
	t := Task{ID: string(v.ID), Action: verb, Object: l.object("volume", string(v.ID), v.Name, v.Project), Started: started.Std()}
	if work != "" {
		t.Progress, finished = v.File.Progress, 0
	} else {
		t.Message = v.Fault
	}
	l.add(t, user, finished, strings.HasPrefix(string(v.Status), "error"))
}

func (l *taskList) addImports() {
	for image := range l.view.Images() {
		for _, t := range image.Tasks {
			project := cmp.Or(image.Owner, t.Project) // The image of a failed task can be without an owner.
			if !l.sees(project) {
				continue
			}
			finished := t.Updated
			if t.Status == cluster.ImageTaskProcessing {
				finished = 0
			}
			l.add(Task{
				ID: t.ID, Action: "import", Object: l.object("image", string(image.ID), image.Name, project),
				Message: t.Message, Started: t.Created.Std(),
			}, t.User, finished, t.Status == cluster.ImageTaskFailure)
		}
	}
}

// addDrains adds the drains that have something left to move.
func (l *taskList) addDrains() {
	for n := range l.view.Nodes() {
		if !n.Service.Draining {
			continue
		}
		if d := l.drainOf(l.view, n); !d.Done() {
			l.add(Task{
				ID: string(n.ID), Action: "drain", Object: l.object("node", string(n.ID), n.Name, ""), Started: n.Updated.Std(),
				Message: fmt.Sprintf("Left to move: servers %d, replicas %d, volumes %d.", d.Left, d.Replicas, d.Volumes),
			}, "", 0, false)
		}
	}
}
