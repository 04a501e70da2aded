package cluster

import (
	"cmp"
	"strconv"
	"time"
)

// The flavor extra specs and server metadata keys that say how a server starts and stops. The
// server's metadata overrides the flavor, and an empty value counts as none.
const (
	KeyStartOrder        = "kilonova:start_order"         // lower ones start first and shut down last
	KeyStartDelay        = "kilonova:start_delay"         // seconds from its start until that of higher orders
	KeyShutdownTimeout   = "kilonova:shutdown_timeout"    // seconds that the guest may take to shut down
	KeyOnShutdownTimeout = "kilonova:on_shutdown_timeout" // power-off or fail
)

const (
	// Unordered is the StartOrder of an instance that has none. It is above all others.
	Unordered = 1000

	maxPowerSeconds = 3600
)

// CheckPowerSetting returns Invalid if key is one of the four keys above and cannot have the value.
func CheckPowerSetting(key, value string) error {
	want := ""
	switch n, ok := ParseNumber(value); {
	case value == "":
	case key == KeyStartOrder && (!ok || n < 0 || n >= Unordered):
		want = "a number from 0 to " + strconv.Itoa(Unordered-1)
	case (key == KeyStartDelay || key == KeyShutdownTimeout) && (!ok || n < 0 || n > maxPowerSeconds):
		want = "a number of seconds from 0 to " + strconv.Itoa(maxPowerSeconds)
	case key == KeyOnShutdownTimeout && value != "power-off" && value != "fail":
		want = "power-off or fail"
	}
	if want == "" {
		return nil
	}
	return Errorf(Invalid, "Invalid metadata: %s must be %s.", key, want)
}

func (i *Instance) powerSetting(key string) string {
	return cmp.Or(i.Spec.Metadata[key], i.Spec.Flavor.ExtraSpecs[key])
}

// StartOrder returns the instance's place when hosts or the cluster start, from 0 to Unordered.
func (i *Instance) StartOrder() int {
	if n, ok := ParseNumber(i.powerSetting(KeyStartOrder)); ok && n >= 0 {
		return int(min(n, Unordered))
	}
	return Unordered
}

// StartDelay returns how long instances with a higher StartOrder wait after this one has started.
func (i *Instance) StartDelay() time.Duration { return powerSeconds(i.powerSetting(KeyStartDelay), 0) }

// ShutdownTimeout returns how long the guest may take to shut down: what the server says, or its
// flavor, or its image, or else fallback.
func (i *Instance) ShutdownTimeout(fallback time.Duration) time.Duration {
	if i.cutsPower() {
		return 0
	}
	return powerSeconds(i.powerSetting(KeyShutdownTimeout), powerSeconds(i.Spec.Boot.Properties["os_shutdown_timeout"], fallback))
}

func powerSeconds(text string, fallback time.Duration) time.Duration {
	if n, ok := ParseNumber(text); ok && n >= 0 {
		return time.Duration(min(n, maxPowerSeconds)) * time.Second
	}
	return fallback
}

// KeepsPower reports whether the guest should stay on if it does not shut down in time.
func (i *Instance) KeepsPower() bool {
	return i.powerSetting(KeyOnShutdownTimeout) == "fail" && !i.cutsPower()
}

func (i *Instance) cutsPower() bool { return i.Mode.CutPower != 0 && i.Mode.CutPower == i.Generation }

// MayDeclineStop reports whether DeclineStop can end what is being done to the instance: a stop, a
// soft reboot, or the shutdown that begins a resize, a cold migration or shelving.
func (i *Instance) MayDeclineStop() bool {
	if i.Op != nil {
		return i.Op.Step == StepStopping && i.Wanted == WantOn
	}
	return i.Status.Task == TaskPoweringOff || i.Status.Task == TaskRebooting
}

// DeclineStop fails the action for which a guest did not shut down in time, and leaves the guest
// running. It is ignored unless that generation of the instance is on the node and MayDeclineStop.
type DeclineStop struct {
	Node       NodeID     `json:"node"`
	ID         InstanceID `json:"id"`
	Generation uint64     `json:"generation"`
}

// Kind implements Op.
func (*DeclineStop) Kind() Kind { return 623 }

func (s instanceState) declineStop(o *DeclineStop) ([]string, *Error) {
	const why = "The guest did not shut down in time, and was left running because " + KeyOnShutdownTimeout + " is fail."
	old, ok := s.t.instances.Get(o.ID)
	if !ok || old.Node != o.Node || old.Generation != o.Generation || !old.MayDeclineStop() {
		return nil, nil
	}
	in := old.Clone()
	if in.Op != nil {
		s.failOperation(in, why)
	} else {
		if in.Status.Task == TaskRebooting {
			in.Boot-- // The guest of the former boot stays.
		}
		in.Wanted, in.Status.Task = WantOn, TaskNone
		in.Generation++
		s.endActions(in, resultError, why)
	}
	s.event().announceInstance(in, "server.shutdown_failed", true, why)
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// Haltable reports whether a Shutdown records the instance as stopped once its guest is off. Others,
// such as a rescued one, keep their state, and their node remembers to start them.
func (i *Instance) Haltable() bool {
	return i.Wanted == WantOn && i.Op == nil && i.Status.VM == VMActive && i.Status.Task == TaskNone && i.Mode.Restore == ""
}

// markHalted records that a Shutdown has stopped these instances of a node.
func (s instanceState) markHalted(node NodeID, ids []InstanceID, d *Shutdown) {
	for _, id := range ids {
		old, ok := s.t.instances.Get(id)
		if !ok || old.Node != node || !old.Haltable() {
			continue
		}
		in := old.Clone()
		in.Wanted, in.Mode.HaltedBy = WantOff, d.ID
		in.Generation++
		in.Status.VM, in.Status.Power, in.Status.Note = VMStopped, PowerShutdown, ""
		s.began(in, &stopTransition, d.By)
		s.endActions(in, resultSuccess, "")
		s.saveInstance(in)
	}
}

// dueStarts are the instances that a Shutdown has stopped, and that have been busy since its end.
type dueStarts struct {
	IDs []InstanceID `json:"ids"`
	By  By           `json:"by"`
}

// startHalted starts the instances that a Shutdown has stopped, each as soon as it has no task.
func (s instanceState) startHalted(d *Shutdown, by By) {
	due := dueStarts{By: by}
	if earlier := s.t.meta.DueStarts; earlier != nil {
		due.IDs = append(due.IDs, earlier.IDs...)
	}
	for _, old := range collect(values(&s.t.instances)) {
		if old.Mode.HaltedBy == d.ID {
			in := old.Clone()
			in.Mode.HaltedBy = ""
			s.saveInstance(in)
			due.IDs = append(due.IDs, in.ID)
		}
	}
	s.t.meta.DueStarts = &due
	s.startDue()
}

func (s instanceState) startDue() {
	due := s.t.meta.DueStarts
	if due == nil || s.t.meta.Shutdown != nil {
		return
	}
	left := dueStarts{By: due.By}
	for _, id := range due.IDs {
		switch in, ok := s.t.instances.Get(id); {
		case !ok || in.Wanted != WantOff || in.Mode.Reclaim != 0:
		case in.Op != nil || in.Status.Task != TaskNone:
			left.IDs = append(left.IDs, id)
		default:
			if _, err := s.setPower(&SetPower{ID: id, Request: due.By.Request, User: due.By.User, Project: due.By.Project, Wanted: WantOn}); err != nil {
				s.event().announceInstance(in, "server.start_failed", true, err.Message)
			}
		}
	}
	if s.t.meta.DueStarts = &left; len(left.IDs) == 0 {
		s.t.meta.DueStarts = nil
	}
}

// checkHostStays refuses the live migration of a guest whose power button may have been pressed. It
// would go off at its destination, and stay off.
func (s instanceState) checkHostStays(o *BeginMove, in *Instance) *Error {
	if n, ok := s.t.nodes.Get(in.Node); ok && o.What == OpLive && n.Host.Trouble == TroubleGoingDown && s.t.allKnow(commandSet16) {
		return Errorf(Conflict, "Instance %s cannot migrate live, because it is shutting down with its host.", in.ID)
	}
	return nil
}

func (s instanceState) announceForcedOff(ids []InstanceID) {
	for _, id := range ids {
		if in, ok := s.t.instances.Get(id); ok {
			s.event().announceInstance(in, "server.forced_off", true, "The guest did not shut down in time, so its power was cut.")
		}
	}
}
