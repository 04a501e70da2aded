package cluster

import "slices"

func (s instanceState) reportInstances(o *ReportInstances) ([]string, *Error) {
	if _, ok := s.t.nodes.Get(o.Node); !ok {
		return nil, missing("Node", string(o.Node))
	}
	if err := checkAmount("The number of reports", int64(len(o.Reports)), 0, maxReports); err != nil {
		return nil, err
	}
	s.heardOf(o.Node)
	var changed []string
	for i := range o.Reports {
		if s.report(o.Node, &o.Reports[i]) {
			changed = append(changed, string(o.Reports[i].ID))
		}
	}
	return changed, nil
}

// report takes one report and tells whether it changed anything.
func (s instanceState) report(node NodeID, r *InstanceReport) bool {
	if r.Gone {
		return s.removed(node, r)
	}
	in, ok := s.t.instances.Get(r.ID)
	if !ok || in.Node != node {
		return false
	}
	if r.Claim {
		return s.claim(in, r.Epoch)
	}
	if r.Power == PowerCrashed && r.settled() && r.Epoch == in.Epoch && r.Generation == in.Generation && s.t.handlesCrash(in) {
		s.crashed(in.Clone())
		return true
	}
	v := judge(in, r, s.t.meta.Time)
	if !v.changed {
		return false
	}
	if v.result == resultError && s.triesElsewhere(in) {
		s.refused(in, r)
		return true
	}
	c := in.Clone()
	c.Status, c.Wanted = v.status, v.wanted
	if v.wanted != in.Wanted {
		c.Generation++
	}
	if v.status.VM == VMActive && c.Times.Launched == 0 {
		c.Times.Launched = s.t.meta.Time
	}
	if v.status.VM == VMActive && v.result == resultSuccess && c.Mode.away() {
		s.unshelved(c)
	}
	s.missed(in, r, &v)
	if c.Mode.GrowsFrom != nil && r.settled() && c.Wanted != WantDeleted {
		s.finishLiveResize(c, &v, clip(r.Warning, maxText))
	}
	switch {
	case v.advance:
		s.advance(c)
	case in.Op != nil && v.result != "":
		s.failStep(c, v.why)
	case v.result != "":
		s.endActions(c, v.result, v.why)
	}
	if v.advance && c.Status.VM == VMActive { // its first node was lost before it had started there
		if c.Times.Launched == 0 {
			c.Times.Launched = s.t.meta.Time
		}
		if c.Mode.away() {
			s.unshelved(c)
		}
	}
	if c.Mode.Cards && r.settled() {
		s.nicActionsDone(c, resultSuccess, "")
	}
	builtStopped := s.finishStoppedBuild(c)
	s.saveInstance(c)
	if in.Status.VM == VMBuilding && (c.Status.VM == VMActive || builtStopped) {
		s.volume().builtWith(c)
	}
	return true
}

// memoryLost is the failure reason of a pause or suspend that did not preserve the guest's memory.
func (s instanceState) memoryLost() string {
	return "The guest's memory was lost because the guest or its host powered off."
}

// missed has the record of actions tell when an instance is not what its user asked for, although there is nothing left to be done: its memory is gone. Earlier builds
// called that a success.
func (s instanceState) missed(in *Instance, r *InstanceReport, v *verdict) {
	switch {
	case in.Op != nil || v.result != resultSuccess:
	case v.wanted != in.Wanted && in.Wanted != WantOn:
		v.result, v.why = resultError, s.memoryLost()
		if in.Wanted != WantSaved {
			return
		}
		for _, a := range slices.Backward(s.actionsOf(in.ID)) { // what a suspend promised holds for longer than that took
			if a.Kind == actionSuspend {
				s.recant(in.ID, a.Number, s.memoryLost())
				return
			}
		}
	case r.Detail != "":
		v.result, v.why = resultError, clip(r.Detail, maxText)
	}
}

// removed settles the tombstone of what a node says it has removed.
func (s instanceState) removed(node NodeID, r *InstanceReport) bool {
	t, ok := s.t.tombstones.Get(nodeKey(node, r.ID))
	if !ok || t.Epoch != r.Epoch {
		return false
	}
	s.dropTombstone(t)
	in, ok := s.t.instances.Get(r.ID)
	if ok && in.Wanted == WantDeleted && in.Node == node {
		s.bury(in)
	}
	return true
}

// verdict is what a report means for an instance.
type verdict struct {
	changed     bool
	status      Status
	wanted      Power
	result, why string // how what was under way ended; "": it did not
	advance     bool   // the step of the operation is done
}

// ReportChanges reports whether a report from the instance's node would change the instance. Nodes
// call it to keep redundant reports out of the log. It does not cover reports of removal, which are
// due as long as the tombstone exists.
func ReportChanges(in *Instance, r InstanceReport) bool { return judge(in, &r, 0).changed }

// judge decides what a report means. It is pure. A report of another epoch is about another life of the
// instance, and one of another generation about what was wanted before: both mean nothing.
func judge(in *Instance, r *InstanceReport, now Time) verdict {
	v := verdict{status: in.Status, wanted: in.Wanted}
	if r.Epoch != in.Epoch || r.Generation != in.Generation || in.Refused() {
		return v
	}
	v.status.Power = r.Power.known()
	v.status.Note = clip(r.Step, maxText)
	switch {
	case in.Wanted == WantDeleted:
		if r.Error != "" {
			v.status.Note = clip(r.Error, maxText)
		}
	case in.Op != nil:
		if r.Step == "" {
			v.status.Note = in.Status.Note // it is of whoever carries the step out
		}
		v.during(in, r)
	case in.Mode.Restore != "":
		// Only the end of the restore changes its state.
	case in.Mode.Error:
		// An administrator's word stands until something is asked of the instance.
	case r.Error != "":
		v.fail(r, now)
	case in.as(r):
		if in.Wanted == WantOn {
			v.status.Boot = r.Boot
		}
		v.reach(in.resting())
	case in.Wanted != WantOff && off(r.Power) && (in.Status.Task == TaskNone || in.Wanted != WantOn):
		// The guest powered itself off, or lost its memory with its host. It stays off, as Nova's periodic power
		// sync would have it.
		if in.Status.VM != VMBuilding && in.Status.VM != VMError {
			v.wanted = WantOff
			v.reach(in.without())
		}
	}
	v.changed = v.status != in.Status || v.wanted != in.Wanted || v.advance || in.Mode.Cards && r.settled() ||
		in.Mode.GrowsFrom != nil && r.settled() && in.Wanted != WantDeleted
	return v
}

// settled tells whether a node has nothing to do about an instance: its domain has the devices that its generation wants.
func (r *InstanceReport) settled() bool { return r.Step == "" && r.Error == "" }

// off tells whether a domain in that state has neither a running guest nor its memory.
func off(p PowerState) bool { return p == PowerShutdown || p == PowerCrashed }

// without is the state of an instance whose guest went off by itself.
func (i *Instance) without() VMState {
	if i.Mode.Rescue != nil {
		return VMRescued // it is no stopped one: its own disk is not what it boots from
	}
	return VMStopped
}

// as tells whether a report says that the domain is as the instance is wanted.
func (i *Instance) as(r *InstanceReport) bool {
	switch i.Wanted {
	case WantOn:
		return r.Power == PowerRunning && r.Boot >= i.Boot
	case WantOff:
		return off(r.Power)
	case WantPaused:
		return r.Power == PowerPaused
	case WantSaved:
		return r.Power == PowerSuspended
	}
	return false
}

// during judges a report of an instance with an operation under way: some steps end with a power state, and to the others
// power means nothing.
func (v *verdict) during(in *Instance, r *InstanceReport) {
	switch in.Op.Step {
	case StepStopping:
		v.advance = off(r.Power)
	case StepFinishing, StepReverting:
		v.advance = in.as(r)
		if v.advance && in.Wanted == WantOn {
			v.status.Boot = r.Boot
		}
	default:
		return
	}
	if r.Error != "" && !v.advance {
		v.result, v.why = resultError, clip(r.Error, maxText)
	}
}

// reach ends what was under way with success. An instance in error that its node brought to what is wanted
// after all is well again.
func (v *verdict) reach(vm VMState) {
	v.status.VM, v.status.Task = vm, TaskNone
	v.status.Fault, v.status.Progress = nil, 0
	v.result = resultSuccess
}

// fail puts the instance in error. Its node goes on trying.
func (v *verdict) fail(r *InstanceReport, now Time) {
	message, details := clip(r.Error, maxText), clip(r.Detail, maxPropertyLen)
	v.status.VM, v.status.Task, v.status.Note = VMError, TaskNone, ""
	v.result, v.why = resultError, message
	if f := v.status.Fault; f == nil || f.Message != message || f.Details != details {
		v.status.Fault = &Fault{Code: faultCode, Message: message, Details: details, Created: now}
	}
}

// known takes a number that is none of Nova's power states for PowerNoState.
func (p PowerState) known() PowerState {
	switch p {
	case PowerRunning, PowerPaused, PowerShutdown, PowerCrashed, PowerSuspended:
		return p
	}
	return PowerNoState
}
