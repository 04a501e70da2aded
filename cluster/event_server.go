package cluster

import (
	"cmp"
	"slices"
)

// This file ties events to the servers that they concern, and says what caused them. Together they are a
// server's history.

// maxEventServers limits the servers of one event.
const maxEventServers = 16

// maxCauseDistance limits how far back in the log a request is looked for.
const maxCauseDistance = 256

// actionFailed is the action of the event for an accepted request that a server's host could not carry out.
const actionFailed = "server.action_failed"

// serversOf returns the servers that a record belongs to or is attached to. Some of the IDs may be of no server.
func (t *tables) serversOf(record any) (ids []InstanceID) {
	ofVolume := func(id VolumeID) []InstanceID {
		if v, ok := t.volumes.Get(id); ok {
			return t.serversOf(v)
		}
		return nil
	}
	switch x := record.(type) {
	case *Volume:
		for _, a := range x.Attachments {
			ids = append(ids, a.Instance)
		}
	case *VolumeSnapshot:
		return ofVolume(x.Volume)
	case *Backup:
		return append(ofVolume(VolumeID(x.Source.ID)), InstanceID(x.Source.ID))
	case *BackupSchedule:
		return append(ids, x.Of.Server)
	case *ServerSnapshot:
		return append(ids, x.Server)
	case *DiskMove:
		return append(ids, x.Instance)
	case *Port:
		return append(ids, InstanceID(x.Device))
	case *FloatingIP:
		for _, id := range x.targets() {
			if p, ok := t.ports.Get(id); ok {
				ids = append(ids, InstanceID(p.Device))
			}
		}
	}
	return ids
}

// link adds servers to an event. It takes only those of the event's project, whose members may know of them.
func (s eventState) link(e *LogEvent, ids ...InstanceID) {
	for _, id := range ids {
		if id == "" || string(id) == e.Object || e.Servers.Has(string(id)) || !s.t.allKnow(commandSet19) {
			continue
		}
		in, ok := s.t.instances.Get(id)
		if !ok {
			in, ok = named(&s.t.deletedID, &s.t.deleted, id)
		}
		if linked := e.Servers.Names(); ok && in.Project == e.Project && len(linked) < maxEventServers {
			e.Servers = NewNameList(append(linked, string(id))...)
		}
	}
}

// because sets the cause of an event.
func (s eventState) because(e *LogEvent, cause string) {
	if s.t.allKnow(commandSet19) {
		e.Cause = eventText(cause, maxText)
	}
}

// requestOf returns the cause for what a user asked for, or "" if there is no such user.
func (t *tables) requestOf(id UserID) string {
	if u, ok := t.users.Get(id); ok {
		return "a request of " + u.Name
	}
	return ""
}

// scheduleCause returns the cause for what a schedule does.
func (t *tables) scheduleCause(id string) string {
	if b, ok := t.backupSchedules.Get(id); ok {
		return "the schedule " + cmp.Or(b.Name, b.ID)
	}
	return ""
}

// actionCause returns who asked for an action. The actions of root on the local socket have no user, like
// those of the cluster itself, so only the event of their request tells them apart.
func (t *tables) actionCause(a *Action) string {
	cause, left := t.requestOf(a.User), maxCauseDistance
	if cause == "" && a.Request != "" {
		t.events.Reverse(func(_ string, e *LogEvent) bool {
			if left--; e.Request == a.Request && e.UserName != "" {
				cause = "a request of " + e.UserName
			}
			return cause == "" && left > 0
		})
	}
	return cause
}

// stateCause returns why an instance is about to be stored with another state, or "" if that is not known.
func (s eventState) stateCause(in *Instance) string {
	old, had := s.t.instances.Get(in.ID)
	switch {
	case in.Project == RestoreTestProject:
		return "a restore test"
	case in.Mode.HaltedBy != "":
		return "a shutdown of its host"
	case had && old.Op != nil && old.Op.Move != nil:
		return s.moveCause(old, old.Op)
	}
	if a := s.instance().lastAction(in.ID); a != nil && (a.open() || a.Updated == s.t.meta.Time) {
		return s.t.actionCause(a)
	}
	if had && old.Status.VM == VMActive && in.Status.VM == VMStopped {
		return "the guest or its host"
	}
	return ""
}

func (s eventState) moveCause(in *Instance, op *Operation) string {
	switch m := op.Move; {
	case m.StorageLost:
		return "the loss of its storage"
	case m.SourceRuns:
		return "a fault of its disks"
	case m.Auto:
		return "the failure of its host"
	case in.Mode.Rebalanced == op.Began:
		return "rebalancing"
	case m.Drain:
		return "the drain of its host"
	}
	if a := s.instance().lastAction(in.ID); a != nil {
		return s.t.actionCause(a)
	}
	return ""
}

// announceFailedAction notes an event for an action that ends in an error. Members may read its message,
// as they may read the action's.
func (s eventState) announceFailedAction(a *Action, why string) {
	in, ok := s.t.instances.Get(a.Instance)
	if !ok || !s.t.allKnow(commandSet19) {
		return
	}
	e := s.announceInstance(in, actionFailed, true, why)
	e.Private, e.Request = false, a.Request
	s.because(e, s.t.actionCause(a))
}

// mergeFailures drops the event of a failed action if another event of the command says the same.
func (s eventState) mergeFailures() {
	for i := len(s.announced) - 1; i >= 0; i-- {
		e := s.announced[i]
		if e.Action != actionFailed {
			continue
		}
		same := slices.IndexFunc(s.announced, func(o *LogEvent) bool {
			return o.Failed && o.Action != actionFailed && o.Object == e.Object && o.Message == e.Message
		})
		if same >= 0 {
			o := s.announced[same]
			o.Private, o.Request, o.Cause = false, e.Request, cmp.Or(o.Cause, e.Cause)
			s.announced = slices.Delete(s.announced, i, i+1)
		}
	}
}
