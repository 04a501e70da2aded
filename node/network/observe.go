package network

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// Whatever its guests send, a node proposes at most one report of addresses in observeEvery, and
// names a port at most once in portReportEvery.
const (
	observeEvery    = 5 * time.Second
	portReportEvery = 30 * time.Second
)

// reportAddresses commits the addresses of the guests on unmanaged networks until ctx ends.
func (l *Loop) reportAddresses(ctx context.Context) {
	reports := addressReports{}
	for warned := false; backoff.Sleep(ctx, observeEvery); {
		seen, err := l.host.ObservedAddresses(ctx)
		view, _ := l.Cluster.Latest()
		if ports := reports.due(view, l.Node, seen, time.Now()); len(ports) > 0 {
			limited, cancel := context.WithTimeout(ctx, portReportEvery)
			err = loop.Propose(limited, l.Cluster, &cluster.ReportAddresses{Node: l.Node, Ports: ports})
			cancel()
		}
		if err != nil && !warned && ctx.Err() == nil {
			l.Log.Warn("failed to record the addresses of guests, will retry", "err", err)
		}
		warned = err != nil
	}
}

// addressReports holds the time of each port's recent report.
type addressReports map[cluster.PortID]time.Time

// due returns the changes that a node should report now, and remembers their ports.
func (r addressReports) due(view *cluster.View, node cluster.NodeID, seen map[string][]netip.Addr, now time.Time) (ports []cluster.ObservedPort) {
	maps.DeleteFunc(r, func(_ cluster.PortID, at time.Time) bool { return now.Sub(at) >= portReportEvery })
	for id, addresses := range seen {
		port, ok := view.Port(cluster.PortID(id))
		if !ok || !r[port.ID].IsZero() || len(ports) == cluster.MaxObservedPorts {
			continue
		}
		old := view.ObservedAddresses(port.ID)
		next := slices.Concat(nextAddresses(old, addresses, netip.Addr.Is4), nextAddresses(old, addresses, netip.Addr.Is6))
		if in, ok := view.InstanceBehind(port); ok && in.Node == node && !slices.Equal(old, next) {
			ports, r[port.ID] = append(ports, cluster.ObservedPort{Port: port.ID, Addresses: next}), now
		}
	}
	return ports
}

// nextAddresses returns a port's addresses of one IP version. A silent guest keeps the old ones. New
// ones come first, but displace none that is still in use, so that the list settles.
func nextAddresses(old []string, seen []netip.Addr, isVersion func(netip.Addr) bool) []string {
	var current []string
	for _, a := range slices.SortedFunc(slices.Values(seen), netip.Addr.Compare) {
		if isVersion(a) && cluster.IsObservable(a) {
			current = append(current, a.String())
		}
	}
	kept := slices.DeleteFunc(slices.Clone(old), func(a string) bool {
		return !isVersion(parseAddress(a)) || len(current) > 0 && !slices.Contains(current, a)
	})
	added := slices.DeleteFunc(slices.Compact(current), func(a string) bool { return slices.Contains(kept, a) })
	free := max(cluster.MaxObservedAddresses/2-len(kept), 0)
	return append(added[:min(len(added), free)], kept...)
}

// undisputedAddresses returns the observed addresses of a port that no other live guest on its network has.
// A migrating guest takes their tracked connections along, and must not take another server's.
func undisputedAddresses(view *cluster.View, port *cluster.Port) (addresses []netip.Addr) {
	for _, a := range view.ObservedAddresses(port.ID) {
		disputed := false
		for other := range view.PortsOf(port.Network) {
			disputed = disputed || other.ID != port.ID && slices.Contains(view.ObservedAddresses(other.ID), a) && hasLiveGuest(view, other)
		}
		if !disputed {
			addresses = append(addresses, parseAddress(a))
		}
	}
	return addresses
}

// hasLiveGuest reports whether a port's guest runs, or is paused and so still has its connections.
func hasLiveGuest(view *cluster.View, port *cluster.Port) bool {
	in, ok := view.InstanceBehind(port)
	return ok && (in.Status.Power == cluster.PowerRunning || in.Status.Power == cluster.PowerPaused)
}
