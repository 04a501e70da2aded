package mirror

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

func TestPhaseOf(t *testing.T) {
	const building = cluster.ReplicaBuilding
	full, owed := cluster.ReplicaBuild{Full: true, Started: true}, cluster.ReplicaRepair{Pending: true}
	for _, c := range []struct {
		replica cluster.Replica
		want    phase
	}{
		{cluster.Replica{State: cluster.ReplicaStale, Repair: owed}, phaseStale},
		{cluster.Replica{State: building, Round: 1}, phaseNew},
		{cluster.Replica{State: building, Round: 2, Changing: true, Build: full}, phaseChanging},
		{cluster.Replica{State: building, Round: 1, Build: full}, phaseFilling},
		{cluster.Replica{State: building, Round: 2, Growing: true, Repair: owed}, phaseFilling},
		{cluster.Replica{State: building, Round: 2, Behind: true, Repair: owed}, phaseRepairing},
		{cluster.Replica{State: building, Round: 2, Behind: true}, phaseSyncing},
		{cluster.Replica{State: cluster.ReplicaCurrent, Round: 1, Restored: true}, phaseCurrent},
	} {
		if got := phaseOf(&c.replica); got != c.want {
			t.Errorf("%+v is in phase %d, want %d", c.replica, got, c.want)
		}
	}
}

func TestNextAction(t *testing.T) {
	with := func(second virt.MirrorState) []virt.MirrorState { return []virt.MirrorState{virt.MirrorReady, second} }
	for name, c := range map[string]struct {
		phase phase
		seen  observation
		want  action
	}{
		"in sync":                     {phaseCurrent, observation{states: with(virt.MirrorReady)}, actCheckpoint},
		"a write was refused":         {phaseCurrent, observation{states: with(virt.MirrorCopying)}, actBypass},
		"still copying":               {phaseSyncing, observation{states: with(virt.MirrorCopying)}, actFill},
		"a mirror has ended":          {phaseFilling, observation{states: with(virt.MirrorNone)}, actAbandon},
		"a disk is being extended":    {phaseFilling, observation{states: with(virt.MirrorNone), growing: true}, actWait},
		"silent during growth":        {phaseFilling, observation{states: with(virt.MirrorNone), growing: true, silent: true}, actReplace},
		"both sides are silent":       {phaseCurrent, observation{err: virt.ErrUnavailable, silent: true}, actReplace},
		"a frozen guest needs nobody": {phaseCurrent, observation{err: virt.ErrFrozen, silent: true}, actWait},
		"a stopped guest's build":     {phaseNew, observation{states: with(virt.MirrorNone), err: virt.ErrNotRunning}, actFill},
	} {
		if got, why := nextAction(c.phase, c.seen); got != c.want || (why != "") != (got >= actReplace) {
			t.Errorf("%s: action %d because %q, want %d", name, got, why, c.want)
		}
	}
}
