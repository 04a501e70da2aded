package clusterapi

import (
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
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

// checkForks reports the servers to which both this cluster and another have written. It is for administrators.
func (r *statusReport) checkForks() {
	var off, twice []string
	for in := range r.view.InstancesOf(r.project, nil) {
		if in.Mode.TakenOver != "" && !in.Mode.Takeover.HandedOver && !in.IsStandby() && in.Wanted != cluster.WantDeleted {
			off = append(off, in.Spec.Name)
		} else if b, runs := r.view.RunsElsewhereToo(in); runs && r.now.Sub(b.DataTime().Std()) < 2*cluster.Day {
			twice = append(twice, in.Spec.Name)
		}
	}
	for t := range r.view.BackupTargets() {
		switch show := "kilonova backup target show " + argument(t.Name, t.ID); {
		case t.Unread.Overdue:
			r.add(checkStandby, levelProblem, show, "The target %s has not been read since this cluster was down. "+
				"Servers that another site has taken over may run twice.", t.Name)
		case t.Unread.Index != 0:
			level := levelGap
			if r.now.Sub(t.Unread.Since.Std()) > usualTakeoverCheck {
				level = levelProblem
			}
			r.add(checkStandby, level, "kilonova backup target set "+argument(t.Name, t.ID)+" --skip-takeover-check",
				"Servers that have backups wait until the target %s shows that another site has not taken them over.", t.Name)
		}
	}
	const ways = "Both keep their data. Reclaim the project at the site whose data is to count, or make it the standby at the other."
	if len(off) > 0 {
		r.add(checkStandby, levelProblem, "kilonova standby create PROJECT --target TARGET --overwrite",
			"Another site has taken over servers that have also run here since, so they are kept off: %s. %s", someNames(off), ways)
	}
	if len(twice) > 0 {
		r.add(checkStandby, levelProblem, "kilonova standby reclaim PROJECT", "Servers that were activated here still run at the other site, which must read this one's backups "+
			"to notice: %s. %s", someNames(twice), ways)
	}
}

// checkStandbys reports the age of each standby, and what its activation would lack. It is for administrators.
func (r *statusReport) checkStandbys() {
	for sb := range r.view.Standbys() {
		project, ok := r.view.Project(sb.Project)
		if !ok || r.project != "" && sb.Project != r.project {
			continue
		}
		if r.checkActivation(sb, project); !sb.Follows() {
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
			r.add(checkStandby, levelProblem, show, "%s has a fault. %s", subject, r.view.ReplaceHosts(h.Fault, ""))
		}
		trial := r.trials.Of(r.view, sb)
		if problems := trial.Problems; len(problems) > 0 {
			r.add(checkStandby, levelProblem, show, "An activation of %s would meet %s. %s", project.Name, counted(len(problems), "problem"), problems[0])
		}
		if n := len(trial.Addresses); n > 0 {
			r.add(checkStandby, levelGap, show, "An activation of %s would not keep %d of its addresses. %s", project.Name, n, trial.Addresses[0])
		}
		if n := len(trial.Withheld); n > 0 {
			r.add(checkStandby, levelGap, show, "An activation of %s would leave out %s. %s", project.Name, counted(n, "saved setting"), trial.Withheld[0])
		}
	}
}

// checkActivation reports what the last activation has left out, for as long as that is not in use here.
func (r *statusReport) checkActivation(sb *cluster.Standby, project *cluster.Project) {
	if sb.Activation == nil || len(sb.Activation.Released) == 0 {
		return
	}
	left := slices.DeleteFunc(slices.Clone(sb.Activation.Problems), func(p cluster.StandbyProblem) bool {
		_, held := r.view.StandbyMember(p.ID)
		return !held && r.view.IDIsTaken(p.ID)
	})
	if len(left) > 0 {
		r.add(checkStandby, levelProblem, "kilonova standby show "+argument(project.Name, sb.ID),
			"The activation of %s is incomplete. %s", project.Name, r.view.ReplaceHosts(left[0].String(), ""))
	}
}

// usualTakeoverCheck is how long after an outage another site's target may stay unread without being a problem.
const usualTakeoverCheck = 2 * time.Minute
