package sim

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// inventoryEvery is how often a node looks at its hypervisor, and inventoryTimeout how long it waits for it, as in package node.
const (
	inventoryEvery   = 10 * time.Second
	inventoryTimeout = 20 * time.Second
)

// tellReady keeps the node's record in the state true about whether its hypervisor answers. One that does not gets no
// instances; those that were chosen for it meanwhile wait for the leader to choose again.
func (d *daemon) tellReady(ctx context.Context) {
	m := d.machine
	a := access{w: m.w, d: d}
	for pause(ctx, m.w.dice.between(inventoryEvery/2, inventoryEvery, "inventory", uint64(m.number), m.w.now())) {
		view, _ := d.replica.latest()
		have, ok := view.Node(m.id)
		if !ok {
			continue // it has not caught up yet
		}
		look, cancel := context.WithTimeout(ctx, inventoryTimeout)
		_, err := m.driver.Host(look)
		cancel()
		if ready := err == nil; (ready != have.Host.Ready || have.Commands != m.commands() || m.w.cfg.Bug == BugRestless) && ctx.Err() == nil {
			n := have.Clone()
			n.Host.Ready, n.Commands = ready, m.commands()
			_, _ = a.Propose(ctx, cluster.Command{Time: cluster.At(time.Now()), Op: &cluster.UpdateNode{Node: *n}}) // else the next look does
		}
	}
}

// disable lets an operator close a machine for new instances, or open it again. An operator who is not heard gives up.
func (w *World) disable(ctx context.Context, m *machine, closed bool) {
	w.setService(ctx, m, cluster.ServiceState{Disabled: closed, Reason: "maintenance"})
}

// drain drains a machine for a while. It returns when the end of the drain is committed.
func (w *World) drain(ctx context.Context, m *machine, cold bool, long time.Duration) {
	w.setService(ctx, m, cluster.ServiceState{Disabled: true, Draining: true, DrainCold: cold})
	for pause(ctx, long) && !w.setService(ctx, m, cluster.ServiceState{}) {
		long = time.Second
	}
}

// setService sets a machine's service state through any node that runs, and reports whether that was committed.
func (w *World) setService(ctx context.Context, m *machine, s cluster.ServiceState) bool {
	for _, through := range w.machines {
		if d := through.running(); d != nil {
			a := access{w: w, d: d}
			_, err := a.Propose(ctx, cluster.Command{Time: cluster.At(time.Now()), Op: &cluster.SetNodeService{ID: m.id, Service: s}})
			return err == nil
		}
	}
	return false
}
