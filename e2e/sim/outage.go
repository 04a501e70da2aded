package sim

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	outageTime  = 30 * time.Second // longer than every lease, and than a failover that waits for a promise
	resumeLimit = 5 * time.Second  // from the return of the links until frozen guests run
	returnLag   = 2 * time.Second  // by which the log of a node that returns follows its lease
)

// outages puts guests that can be frozen through two faults in a cluster at rest, where each has one
// right outcome: a loss of the quorum, and a takeover.
func (w *World) outages(ctx context.Context, round int) {
	if !w.cfg.Replicas || w.drowsy.Load() || !pause(ctx, outageTime) { // Replicas catch up meanwhile.
		return
	}
	if all := w.freezable(); len(all) > 0 {
		outage := w.cutAllLinks
		if w.dice.chance(50, "outage", uint64(round)) {
			outage = w.leaveOnlyThePair
		}
		outage(ctx, all[w.dice.below(len(all), "outage of", uint64(round))])
	}
	for _, in := range w.freezable() {
		if !w.leads(in.Node) && !w.leads(in.Replica.Node) {
			w.leaveOnlyTheReplica(ctx, in)
			break
		}
	}
	w.rest(ctx)
}

func (w *World) leads(node cluster.NodeID) bool {
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	return w.ledger.leader != nil && w.ledger.leader.machine.id == node
}

// freezable lists the running instances that have a current replica and are frozen without a lease.
func (w *World) freezable() (all []*cluster.Instance) {
	view := w.ledger.latest()
	for in := range view.Instances() {
		if in.Freezes() && view.Freezable(in) && in.CurrentReplica() != nil && in.Op == nil && in.Status.VM == cluster.VMActive {
			all = append(all, in)
		}
	}
	return all
}

// cut partitions the network, except for the link between an instance's node and its replica's. in
// may be nil.
func (w *World) cut(group map[int]int, in *cluster.Instance) {
	var spared link
	if in != nil {
		spared = link{w.byID[in.Node], w.byID[in.Replica.Node]}
	}
	w.trace("the network is cut into %v, with a link to a replica: %t", group, in != nil)
	w.net.partBut(group, spared)
	w.ledger.touch()
}

// eachAlone is the partition in which no machine reaches another.
func (w *World) eachAlone() map[int]int {
	group := map[int]int{}
	for _, m := range w.machines {
		group[m.number] = m.number
	}
	return group
}

// cutAllLinks is the reboot of a switch: the guest is frozen, and resumes.
func (w *World) cutAllLinks(ctx context.Context, in *cluster.Instance) {
	expect := w.expectSameGuest(ctx, in)
	w.cut(w.eachAlone(), nil)
	expect(outageTime, true, "all links were cut")
	w.cut(nil, nil)
	expect(resumeLimit, false, "the links returned")
	expect(outageTime, false, "it resumed")
}

// leaveOnlyThePair cuts all links but that to the replica's node: the guest keeps running.
func (w *World) leaveOnlyThePair(ctx context.Context, in *cluster.Instance) {
	expect := w.expectSameGuest(ctx, in)
	w.cut(w.eachAlone(), in)
	expect(outageTime, false, "all links but that to its replica were cut")
	w.cut(nil, nil)
	expect(outageTime, false, "the links returned")
}

// leaveOnlyTheReplica cuts the guest's node off from all but its replica's node, which keeps the
// quorum. That node gives promises until it learns that it is to take the guest over.
func (w *World) leaveOnlyTheReplica(ctx context.Context, in *cluster.Instance) {
	home := w.byID[in.Node]
	w.cut(map[int]int{home.number: 1}, in)
	pause(ctx, outageTime)
	home.set(func(m *machine) { m.lag = returnLag })
	w.cut(nil, nil)
	pause(ctx, 2*returnLag)
	home.set(func(m *machine) { m.lag = 0 })
}

// expectSameGuest returns a check that waits, and then requires the instance's present guest.
func (w *World) expectSameGuest(ctx context.Context, in *cluster.Instance) func(wait time.Duration, frozen bool, since string) {
	home := w.byID[in.Node]
	before, _ := home.driver.Look(in.ID)
	return func(wait time.Duration, frozen bool, since string) {
		if !pause(ctx, wait) {
			return
		}
		if h, _ := home.driver.Look(in.ID); !up(h) || h.Boot != before.Boot || h.Frozen != frozen {
			w.broken(CheckOutage, "%v after %s, %s on machine %d has power %d in boot %d (before: %d), frozen: %t",
				wait, since, in.ID, home.number, h.Domain.Power, h.Boot, before.Boot, h.Frozen)
		}
	}
}

// cutAroundReplica makes the partitions of the outages, and one that leaves both nodes of a guest
// in a minority, among the other faults.
func (n *nemesis) cutAroundReplica() {
	group := n.w.eachAlone()
	var in *cluster.Instance
	if all, way := n.w.freezable(), n.dice.IntN(5); len(all) > 0 && way > 0 {
		in = all[n.dice.IntN(len(all))]
		if way > 1 {
			group = map[int]int{n.w.byID[in.Node].number: 1}
		}
		if way == 2 {
			group[n.w.byID[in.Replica.Node].number] = 1
		}
	}
	n.w.cut(group, in)
	n.scheduleRepair(2*time.Second, 25*time.Second, func() { n.w.cut(nil, nil) })
}
