package clusterapi

import (
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// rollChanged reports whether a roll has changed a node's host. Without Restores that is not known.
func rollChanged(n *cluster.Node) bool {
	r := n.Roll
	return !r.Restores || r.Reboot || r.Outcome.Packages > 0 || r.Outcome.Version != n.Version
}

// rollDetail says what a node waits for in its turn, or what its turn has done.
func rollDetail(view *cluster.View, n *cluster.Node) string {
	r, o := n.Roll, n.Roll.Outcome
	if problems := view.NewProblems(n); r.Step == cluster.RollReturning && len(problems) > 0 {
		return "waiting, because " + strings.Join(problems, "; ")
	}
	if r.Unfinished() || !r.Restores {
		return ""
	}
	var parts []string
	add := func(applies bool, text string) {
		if applies {
			parts = append(parts, text)
		}
	}
	add(!rollChanged(n), "nothing changed")
	add(o.Packages == 1, "1 package installed")
	add(o.Packages > 1, fmt.Sprint(o.Packages, " packages installed"))
	add(o.Version != n.Version, "upgraded from "+o.Version)
	add(r.Reboot, "rebooted")
	add(o.NeedsReboot, "needs a reboot")
	add(len(o.Servers) == 1, "1 server could not return")
	add(len(o.Servers) > 1, fmt.Sprint(len(o.Servers), " servers could not return"))
	return strings.Join(parts, ", ")
}
