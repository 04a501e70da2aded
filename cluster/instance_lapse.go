package cluster

import (
	"fmt"
	"time"
)

// This file keeps track of the periods in which an HA server could not fail over, and of failed builds of replicas.

// recordedLapse is the length above which a period without protection becomes an event.
const recordedLapse = 10 * time.Second

// Lapse is the present period in which an HA instance could not fail over. It is zero while there is none.
type Lapse struct {
	Since    Time   `json:"since"`
	Cause    string `json:"cause"`    // of its beginning, as a clause that members may read
	Progress Time   `json:"progress"` // when it began, its cause changed, or a build last came closer to its end
}

// FailedBuilds counts the builds of an instance's replica that have failed since one was current.
type FailedBuilds struct {
	Count int    `json:"count"`
	Last  string `json:"last"` // the cause; it may name hosts
}

// whyUnprotected returns "" for an instance that could fail over, or that does not need to.
func (t *tables) whyUnprotected(in *Instance) string {
	switch {
	case !in.HA() || in.Node == "" || in.Times.Launched == 0 || in.Wanted == WantDeleted || in.Mode.Reclaim != 0 || !in.RunsHere(),
		in.Protected() && t.stays(in) == "" && !in.HandedOver():
		return ""
	case in.Op != nil:
		return fmt.Sprintf("the operation %q was in progress", in.Op.Kind)
	case in.Status.VM == VMError:
		return "it was in error"
	case t.asksReplica(in) && in.CurrentReplica() == nil:
		return "it had no current replica"
	case t.stays(in) != "":
		return "it could not leave its host"
	}
	return "failover was paused, or its host had not confirmed the protection"
}

// followProtection begins or ends the lapse of an instance that is about to be stored.
func (s instanceState) followProtection(in *Instance) {
	if !s.t.allKnow(CommandSet20) {
		return
	}
	if in.FailedBuilds.Count > 0 && (in.CurrentReplica() != nil || !s.t.asksReplica(in)) {
		in.FailedBuilds = FailedBuilds{}
	}
	switch why, now := s.t.whyUnprotected(in), s.t.meta.Time; {
	case why != "" && in.Lapse.Since == 0:
		in.Lapse = Lapse{Since: now, Cause: why, Progress: now}
	case why != "":
		if old, ok := s.t.instances.Get(in.ID); ok && (old.Status.VM != in.Status.VM || s.t.whyUnprotected(old) != why) {
			in.Lapse.Progress = now
		}
	case in.Lapse.Since != 0:
		if length := now.Sub(in.Lapse.Since); length > recordedLapse {
			s.event().announceInstance(in, "server.unprotected", false,
				fmt.Sprintf("It could not have failed over for %v, because %s.", length.Round(time.Second), in.Lapse.Cause))
		}
		in.Lapse = Lapse{}
	}
}

// failBuild records why a node has given up the build of an instance's replica. The caller stores the instance.
func (s instanceState) failBuild(in *Instance, why string) {
	in.FailedBuilds = FailedBuilds{in.FailedBuilds.Count + 1, clip(why, maxText)}
	s.announceFailedBuild(in, why)
}

func (s instanceState) announceFailedBuild(in *Instance, why string) {
	s.event().announceInstance(in, "server.replica_failed", true, clip("The replica will be built again. Cause: "+why, maxText))
}
