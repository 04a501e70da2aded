package cluster

import (
	"iter"
	"slices"
	"strings"
)

// maxBuilds is on how many nodes a new instance is tried before it is in error, as in Nova (scheduler.max_attempts).
const maxBuilds = 3

// Refusal records that a node failed to build a new instance.
type Refusal struct {
	Node   NodeID `json:"node"`
	Epoch  uint64 `json:"epoch"` // of the instance on that node
	Error  string `json:"error"`
	Detail string `json:"detail,omitempty"` // for administrators
}

// Refused reports whether the node of a new instance failed to build it. The instance stays on that
// node, untouched, until the leader has found another node or has found that there is none.
func (i *Instance) Refused() bool {
	n := len(i.Mode.Refusals)
	return n > 0 && i.Mode.Refusals[n-1].Epoch == i.Epoch && i.Status.VM == VMBuilding && i.wantsBuild() && i.Op == nil
}

// HeldUp reports whether a new instance is waiting for the node that failed to build it to confirm
// its cleanup.
func (i *Instance) HeldUp() bool {
	return len(i.Mode.Refusals) > 0 && i.Mode.Await != "" && i.Status.VM == VMBuilding && i.wantsBuild() && i.Op == nil
}

// Abandoned reports whether a new instance is on a node that has since been declared dead. No other
// node may build it, because its guest may have been started.
func (v *View) Abandoned(in *Instance) bool { return tablesOf(v).abandoned(in) }

func (t *tables) abandoned(in *Instance) bool {
	building := in.Status.VM == VMBuilding && in.wantsBuild() && in.Op == nil && !in.Refused() && !in.HeldUp()
	return building && in.Node != "" && t.isDead(in.Node)
}

// Unplaced yields the instances that have no node, and those that are Refused or HeldUp.
func (v *View) Unplaced() iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		for in := range v.InstancesOn("") {
			if !yield(in) {
				return
			}
		}
		for in := range resolved(&tablesOf(v).refused, &tablesOf(v).instances, "") {
			if !yield(in) {
				return
			}
		}
	}
}

// triesElsewhere tells whether an instance that its node could not build may be built on another one: a volume on the node's own disk, or a wish for that host, keeps it.
func (s instanceState) triesElsewhere(in *Instance) bool {
	switch {
	case in.Status.VM != VMBuilding, in.Op != nil, in.Mode.Error, in.Mode.Restored != 0:
		return false
	case in.Spec.Scheduling.Host != "", len(in.Mode.Refusals)+1 >= maxBuilds, s.t.nodes.Len() < 2:
		return false
	}
	return !slices.ContainsFunc(s.volume().volumesOf(in.ID), func(v *Volume) bool { return !v.Backend().ClusterWide() })
}

// refused notes that the node of an instance could not build it.
func (s instanceState) refused(in *Instance, r *InstanceReport) {
	c := in.Clone()
	why := Refusal{Node: in.Node, Epoch: in.Epoch, Error: clip(r.Error, maxText), Detail: clip(r.Detail, maxPropertyLen)}
	c.Mode.Refusals = append(slices.Clone(in.Mode.Refusals), why)
	c.Status = Status{VM: VMBuilding, Task: TaskScheduling}
	s.endActions(c, resultError, why.Error)
	s.saveInstance(c)
}

// giveBack takes an instance off the node that could not build it. Whatever that has of it is gone before another node begins.
func (s instanceState) giveBack(in *Instance) {
	s.dropReplica(in)
	s.entomb(in, in.Node, max(in.Epoch, in.Epochs.Given), 0, in.Resources())
}

// unbuilt puts an instance in error that a node could not build, when no other takes it. It stays on that node, and a hard reboot tries again there.
func (s instanceState) unbuilt(in *Instance) {
	var all []string
	for _, r := range in.Mode.Refusals {
		name := string(r.Node)
		if n, ok := s.t.nodes.Get(r.Node); ok {
			name = n.Name
		}
		all = append(all, name+": "+r.Detail)
	}
	if in.Placement != nil {
		all = append(all, in.Placement.Reasons...)
	}
	why := in.Mode.Refusals[len(in.Mode.Refusals)-1].Error
	in.Status = Status{VM: VMError, Fault: &Fault{Code: faultCode, Message: why, Details: clip(strings.Join(all, "\n"), maxPropertyLen), Created: s.t.meta.Time}}
	s.endActions(in, resultError, noValidHost)
}

// abandon puts an abandoned instance in error. It stays on its node; when that is back a hard reboot tries again.
func (s instanceState) abandon(in *Instance) {
	const why = "Its host stopped answering before the instance was built."
	in.Status = Status{VM: VMError, Fault: &Fault{Code: faultCode, Message: why, Created: s.t.meta.Time}}
	s.endActions(in, resultError, why)
	s.saveInstance(in)
}
