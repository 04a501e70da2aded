package restore

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// Obstacles returns what an activation with the standby's own settings would lack. It leaves out the
// servers and volumes that have no copy yet, which the standby's health reports.
func Obstacles(view *cluster.View, sb *cluster.Standby) (trial Trial) {
	defer trial.catchPanic()
	if sb.Saved == nil || sb.Activated != 0 || sb.Activating() {
		return Trial{}
	}
	trial = CheckActivation(view, sb, cluster.StandbyActivation{By: cluster.By{User: "trial", Request: "req-trial"}})
	trial.Problems = slices.DeleteFunc(trial.Problems, func(p cluster.StandbyProblem) bool {
		m, ok := view.StandbyMember(p.ID)
		return ok && m.Backup == ""
	})
	return trial
}
