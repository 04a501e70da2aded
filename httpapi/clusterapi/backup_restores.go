package clusterapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// RunningRestore is the restore of a server that has not ended.
type RunningRestore struct {
	ServerID string `json:"server_id"`
	BackupID string `json:"backup_id"`

	// State is "restoring" while the server waits for its disks, "copying" while it runs from the backup and
	// its disks are written, and "trial" if it stays on the backup, as in a restore test or a drill.
	State    string `json:"state"`
	Progress int    `json:"progress"` // percent
	Waiting  string `json:"waiting"`  // why the guest is paused, or the copy does not advance
	InFull   string `json:"in_full"`  // why the server cannot start from the backup
}

// ServerRestore says whether a server is being restored from a backup.
type ServerRestore struct {
	Restore *RunningRestore `json:"restore"`
	Trial   string          `json:"trial,omitempty"` // "drill" or "test" if the server belongs to one
}

// The states of a RunningRestore.
const (
	RestoreWriting = "restoring"
	RestoreCopying = "copying"
	RestoreTrial   = "trial"
)

// describeRestore returns the restore of a server, or nil.
func describeRestore(view *cluster.View, in *cluster.Instance) *RunningRestore {
	r, ok := view.BackupRestore(in.Mode.Restore + in.Mode.Overlay) // At most one is set.
	if !ok || r.FromSnapshot {
		return nil
	}
	out := &RunningRestore{ServerID: string(in.ID), BackupID: string(r.Backup), State: RestoreWriting, Progress: in.Status.Progress, InFull: r.InFull}
	if r.Overlay != nil {
		out.State, out.Progress, out.Waiting = RestoreCopying, r.Overlay.Percent, r.Overlay.Fault
		if view.CopiesNothing(r) {
			out.State = RestoreTrial
		}
	}
	return out
}

// describeRestores returns the restores of a backup to the servers that the caller sees.
func (c *call) describeRestores(b *cluster.Backup) (all []RunningRestore) {
	if b.Status != cluster.BackupRestoring && b.Status != cluster.BackupError {
		return nil
	}
	for _, r := range c.view.BackupRestores(b.ID) {
		if all == nil {
			all = []RunningRestore{}
		}
		if in, ok := c.view.Instance(r.Server.ID); ok && c.sees(in.Project) {
			if one := describeRestore(c.view, in); one != nil {
				all = append(all, *one)
			}
		}
	}
	return all
}

// addRestores adds the copies behind the servers that run from their backups.
func (l *taskList) addRestores(node cluster.NodeID) {
	for r := range l.view.BackupRestoresOn(node) {
		in, ok := l.view.Instance(r.Server.ID)
		if !ok || r.Overlay == nil || r.Abandoned || l.view.CopiesNothing(r) || !l.first(r.ID, in.Project) {
			continue
		}
		l.add(Task{
			ID: r.ID, Action: "restoreBackup", Object: l.object("server", string(in.ID), in.Spec.Name, in.Project),
			Progress: r.Overlay.Percent, Message: r.Overlay.Fault, Started: in.Times.Updated.Std(),
		}, "", 0, false)
	}
}

var ShowRestore = route("GET /instances/{instance}/restore", forReaders, classRead, (*call).showRestore,
	spec{summary: "Show the restore of a server", doc: "#restores"})

func (c *call) showRestore() (ServerRestore, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return ServerRestore{}, err
	}
	return ServerRestore{describeRestore(c.view, in), trialOf(c.view, in.Project)}, nil
}

var CancelRestore = action("POST /instances/{instance}/cancel-restore?discard_writes", forMembers, classWrite, (*call).cancelRestore,
	spec{summary: "Cancel the restore of a server. One that has started from its backup needs `?discard_writes=true`.",
		doc: "#restores"})

func (c *call) cancelRestore() error {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return err
	}
	discard, _ := usertext.Bool(c.r.URL.Query().Get("discard_writes")) // Anything else means no.
	if err := cluster.CheckCancelKeepsWrites(in); err != nil && !discard {
		return err
	}
	// The server may start before the command is applied.
	_, err = c.change(&cluster.CancelRestore{Server: in.ID, KeepWrites: !discard})
	return err
}
