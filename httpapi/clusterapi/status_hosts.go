package clusterapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/failover"
)

const (
	checkHosts = "hosts"
	cureCheck  = "kilonova cluster check"
)

// hostFinding is a finding that several hosts can share. Their names stand between its two texts.
type hostFinding struct{ level, code, before, after, cure string }

// findingsOf says what is wrong with a host, from what "node show" says of it.
func findingsOf(n *Node, host *cluster.HostFacts) (all []hostFinding) {
	add := func(level, code, title, cure string) {
		all = append(all, hostFinding{level, code, title + " ", "", cure})
	}
	quote := func(level, code, cure string, texts ...string) {
		for _, text := range texts {
			all = append(all, hostFinding{level, code, "", ": " + strings.TrimSuffix(text, "."), cure})
		}
	}
	switch {
	case n.Rebooting:
		return nil
	case n.State == "down" || n.Lost != nil:
		add(levelProblem, "host_down", "No answer from", "kilonova node list")
	case n.Status == "not ready":
		add(levelProblem, "host_not_ready", "No server can run on", "kilonova node show NODE")
	case n.Status == "enabled" && n.Why != "":
		quote(levelProblem, "host_fault", cureCheck, n.Why)
	}
	if len(n.AwaitingFencing) > 0 && (n.Lost == nil || !n.Lost.Confirmed) {
		add(levelProblem, "awaits_fencing", "Servers cannot start elsewhere, because they may still run on", "")
	}
	if d := n.Drain; d != nil && d.Stuck-d.Busy+d.ReplicasStuck+d.VolumesStuck > 0 {
		add(levelGap, "drain_stuck", "The drain cannot move everything from", "kilonova node show NODE")
	}
	quote(levelProblem, "host_fault", cureCheck, n.Problems...)
	if n.DataAddress == "" { // It can only lack a second link.
		quote(levelGap, "host_warning", "", n.LinkProblems...)
	} else {
		quote(levelProblem, "host_fault", cureCheck, n.LinkProblems...)
	}
	if n.BMC != nil && n.BMC.Problem != "" {
		quote(levelProblem, "host_fault", cureCheck, n.BMC.Problem)
	}
	if slices.Contains(host.Traits, cluster.TraitGuestsAtBoot) {
		quote(levelProblem, "guests_start_at_boot", "", guestsStartAtBoot)
	}
	quote(levelGap, "host_warning", "", missingProtections(host)...)
	if len(n.Found) > 0 {
		add(levelGap, "unknown_domains", "libvirt has domains that the cluster does not know, on", "kilonova node show NODE")
	}
	return all
}

// checkHosts lists each finding once, because hosts tend to be set up alike.
func (r *statusReport) checkHosts() {
	members, having, nodes, answer := r.members, map[hostFinding][]Ref{}, 0, true
	for n := range r.view.Nodes() {
		shown := r.renderWith(r.view, n, members[n.ID], nil)
		for _, f := range findingsOf(&shown, &n.Host) {
			having[f] = append(having[f], Ref{ID: string(n.ID), Name: n.Name})
		}
		nodes, answer = nodes+1, answer && members[n.ID].Up && n.Lost == nil
	}
	byText := func(a, b hostFinding) int { return cmp.Or(cmp.Compare(a.code, b.code), cmp.Compare(a.after, b.after)) }
	for _, f := range slices.SortedFunc(maps.Keys(having), byText) {
		r.add(checkHosts, f.level, f.cure, "").naming(f.code, "node", f.before, f.after+".", having[f])
	}
	switch why := failover.TooFewHosts(r.view); {
	case !answer:
	case why != "":
		r.add(checkHosts, levelGap, "", "No server can have HA, because %s.", why).Code = "too_few_hosts"
	default:
		r.add(checkHosts, levelOK, "", "All %d nodes answer.", nodes)
	}
	if restored := r.view.Restored(); restored.Held() {
		r.add(checkHosts, levelProblem, "kilonova cluster confirm-restore", "The restore of the cluster is not confirmed. Do that once the former cluster is off.").Code = "restore_unconfirmed"
	}
}

// checkQuorum names the hosts without which the others would have no quorum. A cluster with too few hosts
// has a finding for that already.
func (r *statusReport) checkQuorum() {
	var needed []Ref
	for n := range r.view.Nodes() {
		if !r.judge.Down(n.ID) && !r.judge.KeepsQuorum(n.ID) {
			needed = append(needed, Ref{ID: string(n.ID), Name: n.Name})
		}
	}
	if len(needed) > 0 && failover.TooFewHosts(r.view) == "" {
		r.add(checkHosts, levelGap, cureCheck, "").naming("quorum_at_risk", "node", "The cluster would lose its quorum with any of ", ".", needed)
	}
}

// checkFailover reports what holds automatic failover back.
func (r *statusReport) checkFailover() {
	named := func(names []string) (nodes []Ref) {
		for _, name := range names {
			n, _ := r.view.NodeNamed(name)
			nodes = append(nodes, Ref{ID: string(n.ID), Name: name})
		}
		return nodes
	}
	f := failoverOf(r.view)
	if f.Paused {
		if f.Reason != "" {
			f.Reason = " (" + f.Reason + ")"
		}
		r.add("failover", levelGap, "", "Failover is paused%s, so no server is protected by HA.", f.Reason).Code = "failover_paused"
	}
	if len(f.Awaited) > 0 {
		r.add("failover", levelGap, "", "").naming("cold_start", "node",
			"After a cold start, failover waits until "+f.WaitEnds.UTC().Format(time.TimeOnly+" UTC")+" for ", ".", named(f.Awaited))
	}
	if len(f.Stranded) > 0 {
		r.add("failover", levelProblem, "", "").naming("servers_stranded", "node", "Unprotected HA servers may still run on ", ".", named(f.Stranded))
	}
}

// checkStorage reports the first alerts of pools, disks and mirrors.
func (r *statusReport) checkStorage() {
	alerts := storageAlertsOf(r.view)
	for _, a := range alerts[:min(len(alerts), maxCheckedNames)] {
		c := r.add("disks", levelProblem, cureCheck, "%s: %s", cmp.Or(a.Node, "Shared storage"), a.Message)
		if n, ok := r.view.NodeNamed(a.Node); ok {
			c.about("storage_"+a.Kind, "node", Ref{ID: string(n.ID), Name: n.Name})
		} else {
			c.about("storage_"+a.Kind, "storage_pool", Ref{ID: a.Subject, Name: a.Subject})
		}
	}
	if more := len(alerts) - maxCheckedNames; more > 0 {
		r.add("disks", levelProblem, cureCheck, "The storage has %s.", counted(more, "more alert")).Code = "storage_alerts"
	}
}
