package clusterapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/internal/restore"
)

const checkStandby = "standby"

// elsewhere returns "standby" or "taken_over" for a server that another cluster runs, and else "".
func elsewhere(in *cluster.Instance) string {
	switch {
	case in.IsStandby():
		return "standby"
	case in.Mode.TakenOver != "":
		return "taken_over"
	}
	return ""
}

// checkStandbys reports the age of each standby, and what its activation would lack. It is for administrators.
func (r *statusReport) checkStandbys() {
	for sb := range r.view.Standbys() {
		project, ok := r.view.Project(sb.Project)
		if !ok || r.project != "" && sb.Project != r.project || !sb.Follows() {
			continue
		}
		name, h := argument(project.Name, sb.ID), r.view.StandbyHealth(sb, cluster.At(r.now))
		show, subject, age := "kilonova standby show "+name, "The standby of "+project.Name, periodText(h.Age)
		switch {
		case sb.Activating():
			r.add(checkStandby, levelGap, show, "%s is being activated.", subject)
			continue
		case h.Data == 0 && h.TooOld:
			r.add(checkStandby, levelProblem, show, "%s has no copy after %s.", subject, age)
		case h.TooOld:
			r.add(checkStandby, levelProblem, show, "%s is %s old, and its limit is %s.", subject, age, periodText(sb.MaxAge))
		case h.Data == 0:
			r.add(checkStandby, levelGap, show, "%s has no copy yet.", subject)
		case h.State == cluster.StandbyFilling:
			r.add(checkStandby, levelGap, show, "%s is %s old, and still lacks some copies.", subject, age)
		default:
			r.add(checkStandby, levelOK, "", "%s is %s old.", subject, age)
		}
		if h.Fault != "" {
			r.add(checkStandby, levelProblem, show, "%s has a fault. %s", subject, h.Fault)
		}
		if problems := restore.Obstacles(r.view, sb); len(problems) > 0 {
			r.add(checkStandby, levelProblem, show, "An activation of %s would meet %s. %s", project.Name, counted(len(problems), "problem"), problems[0])
		}
	}
}
