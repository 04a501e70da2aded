package reconcile

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// awaited tells whether a user waits for nothing but the power state of an instance's guest. That its definition is brought up to date, too,
// takes libvirt many times as long, and nobody waits for it. But somebody does when a card comes or goes: a report that the guest is as it is to be says that this is done, too.
func awaited(view *cluster.View, in *cluster.Instance) bool {
	if in == nil || in.Op != nil || cardsMove(view, in) {
		return false
	}
	switch in.Status.Task {
	case cluster.TaskPoweringOff, cluster.TaskPausing, cluster.TaskUnpausing, cluster.TaskSuspending, cluster.TaskResuming:
		return true
	}
	return false
}

// cardsMove tells whether an instance is to get or to lose a card. While a build takes part that refuses to take one back from a guest that is being halted, the guest is halted first, and while one of its volumes
// cannot go yet.
func cardsMove(view *cluster.View, in *cluster.Instance) bool {
	if !in.Mode.Cards {
		return false
	}
	for v, a := range view.VolumesOf(in.ID) {
		if a.State == cluster.Detaching && view.VolumeCopied(v.ID) { // that takes long, and until then the devices are not as they are to be
			return false
		}
	}
	return true
}

// volumesFirst tells whether a guest is to get or to lose a volume that it could not after an action. One that is being filled or copied keeps nobody from halting.
func volumesFirst(view *cluster.View, in *cluster.Instance, before virt.ActionKind) (first bool) {
	for v, a := range view.VolumesOf(in.ID) {
		if a.State != cluster.Attached && (view.VolumeCopied(v.ID) || v.File.SizeGiB == 0 && v.Source != nil) {
			return false
		}
		first = first || before == virt.ActionSave && a.State != cluster.Attached || before == virt.ActionPause && a.State == cluster.Detaching
	}
	return first
}

// prompt leaves of an instance's actions those that its user waits for. The pass after them finds the others again. A card or a volume that was to come or go before the guest is halted does so
// first: a guest that stands still lets go of none, and one whose memory is saved gets none.
func prompt(view *cluster.View, in *cluster.Instance, actions []virt.Action) []virt.Action {
	if len(actions) != 2 || actions[1].Kind != virt.ActionRefresh || in == nil {
		return actions
	}
	halts := actions[0].Kind == virt.ActionPause || actions[0].Kind == virt.ActionSave
	switch {
	case halts && cardsMove(view, in), volumesFirst(view, in, actions[0].Kind):
		return []virt.Action{actions[1], actions[0]}
	case awaited(view, in):
		return actions[:1]
	}
	return actions
}

// tellAtOnce reports a guest that is as its user waits for, although its definition may be that of an earlier generation.
func (l *Loop) tellAtOnce(view *cluster.View, d virt.Domain, m *memory) {
	in, ok := view.Instance(d.ID)
	if !ok || in.Node != l.Node || !awaited(view, in) || !reached(in.Wanted, powerOf(d)) {
		return
	}
	d.Stamp.Generation = in.Generation
	l.tell(in, d, m)
}

// reached tells whether a power state is the wanted one.
func reached(want cluster.Power, now cluster.PowerState) bool {
	switch want {
	case cluster.WantOn:
		return now == cluster.PowerRunning
	case cluster.WantOff:
		return now == cluster.PowerShutdown || now == cluster.PowerCrashed
	case cluster.WantPaused:
		return now == cluster.PowerPaused
	case cluster.WantSaved:
		return now == cluster.PowerSuspended
	}
	return false
}
