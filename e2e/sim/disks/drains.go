package disks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// This file compares the plan of a drain with the drain that follows, if no fault and no other step interferes.
// Equal hosts take turns, so a destination is compared only for a server that is to go to its replica.

const (
	checkDrainPlan check = "a drain differs from its plan"

	countDrains       = "drains compared with their plan"
	countPlannedMoves = "objects that left a host as planned"
	countPlannedStays = "objects that stayed on a host as planned"

	// drainAtEnd is the step that asks for a drain after the operator has repaired the cluster. Few
	// drains among the other steps have the cluster to themselves.
	drainAtEnd = "status and drain a host at the end"

	// drainRest is how long a drain may be idle before a difference counts. It is less than
	// foregroundWait, after which the next step would end the comparison.
	drainRest = 10 * time.Second
)

// A plannedDrain is the plan of a drain that is about to begin.
type plannedDrain struct {
	w      *world
	host   *host
	line   string
	plan   clusterapi.DrainPlan
	before *cluster.View
	begun  int64 // the number of steps so far
}

// drainAsPlanned takes a step that drains a host.
func drainAsPlanned(s *step) bool {
	var d *plannedDrain
	if s.w.steps.running.Load() == 1 && s.w.isCalm(s.w.view()) {
		d = s.w.planDrain(s.host(), s.text)
	}
	ok := s.command()
	if d != nil && strings.Contains(s.text, "--no-wait") {
		go d.compare()
	} else if d != nil {
		d.compare()
	}
	return ok
}

// drainFullestHost takes the drain that drainAtEnd has asked for. A flipped byte could still stop a move.
func (w *world) drainFullestHost() {
	w.mu.Lock()
	script := strings.Join(w.script, "\n")
	w.mu.Unlock()
	if !strings.Contains(script, drainAtEnd) || strings.Contains(script, "fault flip-byte") {
		return
	}
	time.Sleep(noticeWithin - time.Since(w.lastFault))
	view := w.view()
	h := slices.MaxFunc(w.hosts, func(a, b *host) int { return len(objectsOn(view, a.id)) - len(objectsOn(view, b.id)) })
	line := "node drain " + h.name + " --force --no-wait"
	if d := w.planDrain(h, line); d != nil && w.steps.running.Load() == 0 {
		w.client.insist(line)
		d.compare()
		w.checkDevices()
	}
}

// planDrain returns nil if work is under way whose end a plan does not foresee, or if there is no plan.
func (w *world) planDrain(h *host, line string) *plannedDrain {
	d := &plannedDrain{w: w, host: h, line: line, before: w.view(), begun: w.steps.begun.Load()}
	for in := range d.before.Instances() {
		if !in.Deleted && (in.Busy() || in.OnItsWay() || in.Replica != nil && in.CurrentReplica() == nil) {
			return nil
		}
	}
	for v := range d.before.Volumes() {
		if v.Status != cluster.VolumeAvailable && v.Status != cluster.VolumeInUse || v.File.Next.Node != "" || v.File.Copy.Next.Node != "" {
			return nil
		}
	}
	var res struct {
		Plan clusterapi.DrainPlan `json:"drain_plan"`
	}
	err := w.client.get(fmt.Sprintf("/nodes/%s/drain-plan?cold=%t", h.name, strings.Contains(line, "--cold")), &res)
	w.trace("the plan of %s is %+v: %v", line, res.Plan, err)
	if d.plan = res.Plan; err != nil {
		return nil
	}
	return d
}

// compare waits until the drain has done what was planned and has nothing more to move. Another step ends the wait.
func (d *plannedDrain) compare() {
	w, refused := d.w, d.plan.Refusal != "" && !strings.Contains(d.line, "--force")
	for began, moved := time.Now(), time.Now(); ; time.Sleep(time.Second) {
		var res struct{ Node clusterapi.Node }
		err := w.client.get("/nodes/"+d.host.name, &res)
		left, wrong := res.Node.Drain, d.differences(w.view())
		switch {
		case w.steps.begun.Load() != d.begun:
			return
		case err != nil:
			wrong, moved = []string{err.Error()}, time.Now()
		case refused != (left == nil):
			w.report(&violation{checkDrainPlan, fmt.Sprintf("after %q with the refusal %q, the drain is %+v", d.line, d.plan.Refusal, left)})
		case refused:
			return
		case left.Left+left.Replicas+left.Volumes > left.Stuck-left.Busy+left.ReplicasStuck+left.VolumesStuck:
			wrong, moved = append(wrong, "the drain does not end"), time.Now()
		case len(wrong) == 0:
			d.count()
			return
		case left.Recovering > left.RecoveringStuck:
			moved = time.Now()
		}
		if time.Since(moved) >= drainRest || time.Since(began) >= commandTimeout {
			w.report(&violation{checkDrainPlan, fmt.Sprintf("after %q, %s\nthe plan was %+v\nthe drain is %+v",
				d.line, strings.Join(wrong, "; "), d.plan.Steps, left)})
		}
	}
}

func (d *plannedDrain) count() {
	d.w.count(countDrains, 1)
	for _, s := range d.plan.Steps {
		if s.To == "" {
			d.w.count(countPlannedStays, 1)
		} else {
			d.w.count(countPlannedMoves, 1)
		}
	}
}

// differences lists what is not where the plan has said, and what the plan has left out.
func (d *plannedDrain) differences(view *cluster.View) (all []string) {
	was, now, unplanned := placesIn(d.before), placesIn(view), objectsOn(d.before, d.host.id)
	for _, s := range d.plan.Steps {
		o := object{s.Kind, s.ID}
		unplanned = slices.DeleteFunc(unplanned, func(other object) bool { return other == o })
		at, to := d.w.hostOf(now[o]), d.w.hostNamed(s.To)
		in, isServer := d.before.Instance(cluster.InstanceID(s.ID))
		switch hasLeft := at != nil && at != d.host; {
		case s.Kind == "failover":
		case isServer && in.Project == cluster.RestoreTestProject: // Its test may end before it moves.
		case hasLeft && to == nil:
			all = append(all, fmt.Sprintf("the %s %s is on %s, but was to stay", s.Kind, s.Name, at.name))
		case !hasLeft && to != nil:
			all = append(all, fmt.Sprintf("the %s %s has not reached %s or another host", s.Kind, s.Name, s.To))
		case hasLeft && at != to && s.Kind == "server" && to.id == was[object{"replica", s.ID}]:
			all = append(all, fmt.Sprintf("the server %s is on %s, but was to go to its replica on %s", s.Name, at.name, s.To))
		}
	}
	for _, o := range unplanned {
		all = append(all, fmt.Sprintf("the plan lacks the %s %s", o.kind, o.id))
	}
	return all
}

// An object is what a step of a plan is about.
type object struct{ kind, id string }

// placesIn returns the node of each object that a drain would have to move.
func placesIn(view *cluster.View) map[object]cluster.NodeID {
	places := map[object]cluster.NodeID{}
	for _, in := range servers(view) {
		places[object{"server", string(in.ID)}] = in.Node
		for kind, c := range map[string]*cluster.Replica{"replica": in.CurrentReplica(), "third_copy": in.CurrentThird()} {
			if c != nil {
				places[object{kind, string(in.ID)}] = c.Node
			}
		}
	}
	for v := range view.Volumes() {
		if len(v.Attachments) == 0 && !v.Backend().ClusterWide() && !v.File.Remove {
			places[object{"volume", string(v.ID)}] = v.File.Node
		}
		if v.File.Copy.Serves() {
			places[object{"volume_replica", string(v.ID)}] = v.File.Copy.Node
		}
	}
	for n := range view.Nodes() {
		for s := range view.SnapshotsOn(n.ID) {
			if !s.Backend().ClusterWide() && !s.File.Remove {
				places[object{"volume_snapshot", string(s.ID)}] = n.ID
			}
		}
	}
	return places
}

func objectsOn(view *cluster.View, node cluster.NodeID) (all []object) {
	for o, at := range placesIn(view) {
		if at == node {
			all = append(all, o)
		}
	}
	return all
}
