package cluster

import (
	"math"
	"slices"
)

// Nova's names of what is done to an instance, and of the steps that its clients look for.
const (
	actionCreate = "create"
	actionDelete = "delete"
	actionStart  = "start"
	actionStop   = "stop"
	actionReboot = "reboot"
	actionLock   = "lock"
	actionUnlock = "unlock"

	actionSuspend = "suspend"

	actionResetState = "resetState"
	actionAbortLive  = "live_migration_cancel"
	actionForceLive  = "live_migration_force_complete"

	eventSchedule  = "conductor_schedule_and_build_instances"
	eventBuild     = "compute__do_build_and_run_instance"
	eventTerminate = "compute_terminate_instance"
	eventStart     = "compute_start_instance"
	eventStop      = "compute_stop_instance"
	eventReboot    = "compute_reboot_instance"

	resultSuccess = "Success"
	resultError   = "Error"

	// resultSuperseded ends an action that a later one replaces. It is stored as resultError, and makes no event.
	resultSuperseded = "Superseded"
)

// signalActions are what signals to a live migration are called.
var signalActions = map[MoveSignal]string{SignalAbort: actionAbortLive, SignalForce: actionForceLive}

// asked says who asked for an action.
type asked struct {
	request string
	project ProjectID
	user    UserID
}

// begin records that an action on an instance begins. What was still under way is over: nobody waits for it.
// With an event, its first step begins too.
func (s instanceState) begin(in *Instance, kind string, by asked, event string) {
	s.endActions(in, resultSuperseded, "superseded by "+kind)
	a := s.newAction(in, kind, by)
	if event != "" {
		a.Events = []Event{{Name: event, Node: in.Node, Started: s.t.meta.Time, Number: 1}}
	}
	s.keepAction(in, a)
}

// mention records an action that is over at once and has no steps. What is under way goes on.
func (s instanceState) mention(in *Instance, kind string, by asked) {
	s.keepAction(in, s.newAction(in, kind, by))
}

// note is mention for the author of a command.
func (s instanceState) note(in *Instance, kind string, by By) {
	s.mention(in, kind, asked{request: by.Request, project: by.Project, user: by.User})
}

// aside tells whether an action stands beside all others, which neither end it nor are ended by it: one that mention records, or a volume's or card's.
func (a *Action) aside() bool {
	switch a.Kind {
	case actionLock, actionUnlock, actionResetState, actionAbortLive, actionForceLive:
		return true
	case actionExtendVolume:
		return a.Volume != "" || len(a.Events) == 0
	}
	return a.Volume != "" || a.Card != ""
}

// open tells whether a step of an action is under way.
func (a *Action) open() bool { return len(a.Events) > 0 && a.Events[len(a.Events)-1].Finished == 0 }

// beginVolume records that an instance begins to get or to lose a volume.
func (s instanceState) beginVolume(in *Instance, v VolumeID, kind string, by asked, event string) {
	for _, earlier := range s.actionsOf(in.ID) { // it is to go again before it has come
		if earlier.Volume == v && earlier.open() {
			s.finish(earlier, resultSuperseded, "superseded by "+kind)
		}
	}
	a := s.newAction(in, kind, by)
	a.Volume = v
	a.Events = []Event{{Name: event, Node: in.Node, Started: s.t.meta.Time, Number: 1}}
	s.keepAction(in, a)
}

// endVolumeAction finishes what beginVolume began.
func (s instanceState) endVolumeAction(in *Instance, v VolumeID, result, details string) {
	for _, a := range s.actionsOf(in.ID) {
		if a.Volume == v && a.open() {
			s.finish(a, result, details)
			return
		}
	}
	if a := s.lastAction(in.ID); a != nil && (a.Kind == actionAttachVolume || a.Kind == actionDetachVolume) {
		s.endActions(in, result, details) // it began when a former build took part
	}
}

func (s instanceState) newAction(in *Instance, kind string, by asked) *Action {
	s.t.meta.ActionCount++
	return &Action{
		Instance: in.ID, Request: by.request, Kind: kind, Project: by.project, User: by.user,
		Started: s.t.meta.Time, Updated: s.t.meta.Time, Number: s.t.meta.ActionCount,
	}
}

// keepAction stores a new action, and forgets the oldest beyond those that are kept.
func (s instanceState) keepAction(in *Instance, a *Action) {
	s.putAction(a)
	if all := s.actionsOf(in.ID); len(all) > maxActions {
		for _, old := range all[:len(all)-maxActions] {
			s.t.actions.Delete(old)
		}
	}
}

// beginEvent records the next step of the action that is under way. The one before it is done.
func (s instanceState) beginEvent(in *Instance, name string) {
	a := s.lastAction(in.ID)
	if a == nil || len(a.Events) >= maxEvents {
		return
	}
	c := *a
	c.Events = slices.Clone(a.Events)
	if n := len(c.Events); n > 0 && c.Events[n-1].Finished == 0 {
		c.Events[n-1].Finished, c.Events[n-1].Result = s.t.meta.Time, resultSuccess
	}
	c.Events = append(c.Events, Event{
		Name: name, Node: in.Node, Started: s.t.meta.Time, Number: int64(len(a.Events)) + 1,
	})
	c.Updated = s.t.meta.Time
	s.putAction(&c)
}

// endActions finishes what is under way on an instance. Only the newest action with steps can be: begin ends those before.
func (s instanceState) endActions(in *Instance, result, details string) {
	if a := s.lastAction(in.ID); a != nil && a.open() {
		s.finish(a, result, details)
	}
}

// finish ends the step that an action is at, and with it the action.
func (s instanceState) finish(a *Action, result, details string) {
	switch result {
	case resultError:
		s.event().announceFailedAction(a, details)
	case resultSuperseded:
		result = resultError
	}
	c := *a
	c.Events = slices.Clone(a.Events)
	e := &c.Events[len(c.Events)-1]
	e.Finished, e.Result = s.t.meta.Time, result
	c.Updated = s.t.meta.Time
	if result == resultError || a.Kind == liveResizeTransition.action { // A live resize can succeed with a warning.
		e.Details = details
	}
	if result == resultError {
		c.Message = resultError // as Nova says it; the details are in the event
	}
	s.putAction(&c)
}

// recant has an action have failed that was over already, as far as its instance was concerned.
func (s instanceState) recant(id InstanceID, number int64, why string) {
	a, ok := s.t.actions.Get(&Action{Instance: id, Number: number})
	if !ok || len(a.Events) == 0 {
		return
	}
	c := *a
	c.Events = slices.Clone(a.Events)
	e := &c.Events[len(c.Events)-1]
	e.Result, e.Details, e.Finished = resultError, why, s.t.meta.Time
	c.Message, c.Updated = resultError, s.t.meta.Time
	s.putAction(&c)
	s.event().announceFailedAction(a, why)
}

// lastAction gives the newest action of an instance that stands not aside, or nil.
func (s instanceState) lastAction(id InstanceID) *Action {
	for a := range s.t.actions.downFrom(&Action{Instance: id, Number: math.MaxInt64}) {
		if a.Instance != id {
			break
		}
		if !a.aside() {
			return a
		}
	}
	return nil
}
