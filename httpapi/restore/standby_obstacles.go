package restore

import (
	"cmp"
	"fmt"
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
	trial.Problems = append(trial.Problems, missingExternalNetworks(view, *sb)...)
	return trial
}

// missingExternalNetworks names the networks without which the servers would start, but not be reachable.
func missingExternalNetworks(view *cluster.View, sb cluster.Standby) (problems []cluster.StandbyProblem) {
	sb.Activation = &cluster.StandbyActivation{}
	r := newStandbyPass(view, &sb, 0).networking()
	for _, n := range sb.Saved.Networks {
		used := slices.ContainsFunc(sb.Saved.Routers, func(r cluster.SavedRouter) bool { return r.Router.Gateway.Network == n.ID }) ||
			slices.ContainsFunc(sb.Saved.FloatingIPs, func(f *cluster.FloatingIP) bool { return f.Network == n.ID })
		if _, ok := r.externalNetwork(n.ID); used && !ok {
			problems = append(problems, cluster.StandbyProblem{Reason: fmt.Sprintf("This cluster has no external network for %.64q, "+
				"so gateways and floating IPs would be missing. Name one with --external-network.", cmp.Or(n.Name, string(n.ID)))})
		}
	}
	return problems
}
