package network

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// maxPortDelay is the longest time that spanning tree blocks a new port: twice the largest
	// forward delay, and a margin. A port that is blocked for longer is part of a loop.
	maxPortDelay = 65 * time.Second
	portPoll     = 250 * time.Millisecond
)

// followLinks wakes Run whenever the host's links change, until ctx ends.
func (l *Loop) followLinks(ctx context.Context) {
	for {
		err := l.host.FollowLinks(ctx, func(changes provider.LinkChanges) {
			l.readBridges()
			l.notePathChanges(changes)
			select {
			case l.links.changed <- struct{}{}:
			default:
			}
		})
		if err != nil {
			l.Log.Warn("failed to follow changes of the host's links, will retry", "err", err)
		}
		if !backoff.Sleep(ctx, tick) {
			return
		}
	}
}

// readBridges updates what the loop and the planner know about the configured bridges.
func (l *Loop) readBridges() {
	bridges, slow := map[string]*provider.Bridge{}, set[string]{}
	for physical, name := range l.Bridges {
		if b, err := provider.ReadBridge(l.Dir.Host(), name); err == nil { // the inventory reports a missing bridge
			bridges[physical] = b
			if b.PortDelay > 0 {
				slow[physical] = true
			}
		}
	}
	l.mu.Lock()
	l.planner.setSpanningTree(slow)
	l.mu.Unlock()
	same := func(a, b *provider.Bridge) bool { return a.Index == b.Index && a.UsableMTU() == b.UsableMTU() }
	if old := l.links.bridges.Swap(&bridges); old == nil || !maps.EqualFunc(*old, bridges, same) {
		l.host.Recheck(0) // a network may have failed for want of this bridge
		l.Changed()
	}
}

// providerBridges returns the configured bridges that exist, by physical network.
func (l *Loop) providerBridges() map[string]*provider.Bridge {
	if bridges := l.links.bridges.Load(); bridges != nil {
		return *bridges
	}
	return nil
}

func (l *Loop) bridgeMTUs() map[string]int {
	var mtus map[string]int // nil if it is empty, as in a decoded record
	for physical, b := range l.providerBridges() {
		if mtus == nil {
			mtus = map[string]int{}
		}
		mtus[physical] = b.UsableMTU()
	}
	return mtus
}

// unreachable returns the provider networks whose gateway does not answer this host. The node's
// record stands in for probes that have no result yet, so a restart moves no floating IP.
func (l *Loop) unreachable(view *cluster.View, self *cluster.Node) []cluster.NetworkID {
	select {
	case <-l.current:
	default:
		return slices.Clone(self.Host.Network.Unreachable)
	}
	var external, others []cluster.NetworkID
	statuses := l.host.Gateways()
	for _, id := range slices.Sorted(maps.Keys(statuses)) {
		n, ok := view.Network(cluster.NetworkID(id))
		switch s := statuses[id]; {
		case !ok || s.Known && !s.Silent || !s.Known && !self.CutOffFrom(n.ID):
		case n.External:
			external = append(external, n.ID)
		default:
			others = append(others, n.ID)
		}
	}
	all := append(external, others...)
	return all[:min(len(all), cluster.MaxUnreachable)]
}

// answersOthers reports whether another live node probes a network's gateway and does not find it
// silent.
func (l *Loop) answersOthers(network string) bool {
	view, _ := l.Cluster.Latest()
	n, ok := view.Network(cluster.NetworkID(network))
	if !ok {
		return false
	}
	reaches := func(node *cluster.Node) bool {
		facts := &node.Host.Network
		return node.ID != l.Node && facts.BridgeMTUs[n.Physical] > 0 && node.Reaches(n) && !node.CutOffFrom(n.ID) &&
			len(facts.Unreachable) < cluster.MaxUnreachable && l.Up(node.ID)
	}
	if isRouted(view, n) {
		return slices.ContainsFunc(slices.Collect(view.Nodes()), reaches)
	}
	for port := range view.PortsOf(n.ID) {
		if in, ok := view.InstanceBehind(port); ok {
			if node, ok := view.Node(in.Node); ok && !port.Binding.Direct && reaches(node) {
				return true
			}
		}
	}
	return false
}

// awaitForwarding returns when spanning tree lets the ports of an arriving guest, and those of its
// floating IPs, reach their provider networks.
func (l *Loop) awaitForwarding(ctx context.Context, id cluster.InstanceID) error {
	view, _ := l.Cluster.Latest()
	if in, ok := view.Instance(id); !ok || in.LiveDestination() != l.Node {
		return nil
	}
	for began := time.Now(); l.host.StandbyBlocked(); {
		if time.Since(began) > maxPortDelay {
			return cluster.Errorf(cluster.Unavailable, "spanning tree keeps blocking a port of this node's provider bridge")
		}
		if !backoff.Sleep(ctx, portPoll) {
			return fmt.Errorf("wait for spanning tree on the provider bridge: %w", ctx.Err())
		}
	}
	return nil
}
