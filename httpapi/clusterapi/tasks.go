package clusterapi

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	// taskMemory is how long a task that has ended is listed.
	taskMemory = 24 * time.Hour

	defaultTasks = 50
	maxTasks     = 200
)

// The states of a task.
const (
	taskRunning   = "running"
	taskSucceeded = "succeeded"
	taskFailed    = "failed"
)

// Task is work that the cluster is doing or has done in the background.
type Task struct {
	ID       string     `json:"id"`
	Action   string     `json:"action"` // for a server, the name in Nova's os-instance-actions
	Object   Found      `json:"object"`
	User     Ref        `json:"user,omitzero"`
	State    string     `json:"state"`
	Progress int        `json:"progress,omitempty"` // per cent of a running task, if that is known
	Message  string     `json:"message,omitempty"`  // why it waits or failed
	Started  time.Time  `json:"started"`
	Finished *time.Time `json:"finished,omitempty"`
}

// Tasks are the running tasks and then those that have ended, each newest first.
type Tasks struct {
	Tasks   []Task `json:"tasks"`
	Running int    `json:"running"` // also those beyond the limit
}

// taskList collects the tasks for one request. The state has no table of tasks. Its indexes name the
// objects that are busy, and the event log those that were.
type taskList struct {
	*call
	since cluster.Time
	tasks []Task
	seen  map[string]bool // the IDs of the objects whose tasks were added
}

var ListTasks = route("GET /tasks?limit", forGrantees, classRead, (*call).listTasks,
	spec{summary: "List running and recent tasks", doc: "tasks.md#tasks"})

func (c *call) listTasks() (Tasks, error) {
	limit, err := c.number("limit", defaultTasks, maxTasks)
	if err != nil {
		return Tasks{}, err
	}
	l := &taskList{call: c, since: cluster.At(time.Now().Add(-taskMemory)), seen: map[string]bool{}}
	l.addRecent(limit)
	l.addBusy()
	l.addImports()
	l.addDiskMoves()
	if c.admin {
		l.addDrains()
		l.addPoolDrains()
		l.addImportJobs()
	}
	var running, ended []Task
	for _, t := range l.tasks {
		if t.State == taskRunning {
			running = append(running, t)
		} else {
			ended = append(ended, t)
		}
	}
	slices.SortStableFunc(running, func(a, b Task) int { return b.Started.Compare(a.Started) })
	slices.SortStableFunc(ended, func(a, b Task) int { return b.Finished.Compare(*a.Finished) })
	all := append(append([]Task{}, running[:min(len(running), limit)]...), ended[:min(len(ended), limit)]...)
	return Tasks{Tasks: all, Running: len(running)}, nil
}

// first reports whether the caller sees an object whose tasks have not been added yet.
func (l *taskList) first(id string, project cluster.ProjectID) bool {
	if l.seen[id] || !l.sees(project) && !l.only[cluster.InstanceID(id)] {
		return false
	}
	l.seen[id] = true
	return true
}

// add adds a task that is running if finished is 0, and has otherwise ended.
func (l *taskList) add(t Task, user cluster.UserID, finished cluster.Time, failed bool) {
	if u, ok := l.view.User(user); ok {
		t.User = Ref{ID: string(u.ID), Name: u.Name}
	}
	switch {
	case finished == 0:
		t.State = taskRunning
	case finished < l.since:
		return
	case failed:
		t.State, t.Progress, t.Finished = taskFailed, 0, optionalTime(finished)
	default:
		t.State, t.Progress, t.Finished, t.Message = taskSucceeded, 0, optionalTime(finished), ""
	}
	t.Message = rest.MessageFor(l.view, l.admin, t.Message)
	l.tasks = append(l.tasks, t)
}

func (l *taskList) object(objectType, id, name string, project cluster.ProjectID) Found {
	return Found{Type: objectType, ID: id, Name: name, Project: l.projectRef(project)}
}

// addRecent adds the tasks of the last objects that had an event.
func (l *taskList) addRecent(objects int) {
	for e := range l.view.EventsBefore(l.visibleProject(), math.MaxUint64) {
		if e.Time < l.since || len(l.seen) >= objects {
			return
		}
		switch _, verb, _ := strings.Cut(e.Action, "."); e.ObjectType {
		case "server":
			l.addServer(cluster.InstanceID(e.Object))
		case "server_snapshot":
			if n, ok := l.view.ServerSnapshot(e.Object); ok {
				l.addServer(n.Server)
				if verb == "completed" || verb == "failed" {
					l.addServerSnapshot(n, e.Time, e.Failed)
				}
			}
		case "backup":
			if b, ok := l.view.Backup(cluster.BackupID(e.Object)); ok {
				l.addBackup(b)
			}
		case "volume":
			if v, ok := l.view.Volume(cluster.VolumeID(e.Object)); ok && !e.Failed && slices.Contains(volumeVerbs, verb) {
				l.addVolume(v, verb, e.User, e.Time)
			}
		}
	}
}

// addBusy adds the running tasks that have had no event for a while.
func (l *taskList) addBusy() {
	for id := range l.view.InstancesInTransition() {
		l.addServer(id)
	}
	for in := range l.view.UnderWay() {
		l.addServer(in.ID)
	}
	for in := range l.view.InstancesLackingReplica() {
		l.addServer(in.ID)
	}
	for node := range l.view.Nodes() {
		l.addRestores(node.ID)
		for n := range l.view.ServerSnapshotWork(node.ID) {
			if n.Status == cluster.ServerSnapshotCreating {
				l.addServerSnapshot(n, 0, false)
			}
		}
	}
	for b := range l.view.BackupsCreating() {
		l.addBackup(b)
	}
	for v := range l.view.VolumesIn(l.visibleProject()) {
		if _, standby := l.view.StandbyMember(string(v.ID)); standby {
			continue
		}
		if verb := volumeWork(v); verb != "" {
			l.addVolume(v, verb, "", cmp.Or(v.Times.Updated, v.Times.Created))
		}
	}
}
