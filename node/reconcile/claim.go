package reconcile

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// untilClaimed leaves out the start of an instance that this node has not claimed, and every action
// after it. When only the start is left to do, it sends the claim. The committed claim changes the
// instance, and so causes the pass that starts the guest.
//
// The claim comes after the build, so that the leader can still give the instance to another node
// while this one fetches images or waits for its hypervisor.
func (l *Loop) untilClaimed(in *cluster.Instance, actions []virt.Action) []virt.Action {
	start := slices.IndexFunc(actions, func(a virt.Action) bool { return a.Kind == virt.ActionStart })
	if start < 0 || in == nil || !in.Unclaimed() {
		return actions
	}
	if m := l.remember(in.ID); start == 0 && m.claimed != in.Epoch {
		m.claimed = in.Epoch
		l.outbox.put(cluster.InstanceReport{ID: in.ID, Epoch: in.Epoch, Claim: true})
	}
	return actions[:start]
}

// awaitsFirstStart reports whether the guest is off only because it waits or has waited for its
// claim. The instance's status does not tell: an administrator may have reset it meanwhile.
func (l *Loop) awaitsFirstStart(in *cluster.Instance, m *memory) bool {
	if on(l.observed[in.ID]) {
		m.claimed = 0
		return false
	}
	return in.Unclaimed() || m.claimed != 0 && m.claimed == in.Epoch
}
