package hostnet

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/kilonova/kilonova/hostnet/limits"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// DefaultPortConnections is the usual value of Config.PortConnections.
const DefaultPortConnections = vswitch.DefaultPortConnections

// RaiseLimits enlarges the kernel's shared tables, so that a network has room for eight times the
// connection limit of a port. It returns the limit to use, which is lower if the table stays so small
// that one port could fill more than half of it.
func RaiseLimits(dir *netns.Dir, portConnections int, log *slog.Logger) int {
	changed, err := limits.Raise(dir.Host(), 8*portConnections)
	if len(changed) > 0 {
		log.Info("raised the kernel's limits for networking", "settings", changed)
	}
	if err != nil {
		log.Warn("failed to raise the kernel's limits for networking, continuing with the present ones", "err", err)
	}
	if size, _ := limits.Conntrack(dir.Host()); size > 0 && size/4 < portConnections {
		log.Info("lowered the connection limit of ports, because net.netfilter.nf_conntrack_max cannot be raised", "limit", size/4)
		return size / 4
	}
	return portConnections
}

// Usage is how full the kernel's shared tables are.
type Usage struct {
	Neighbors4, Neighbors6 limits.NeighborTable

	// The connection table of the host's own namespace, and the fullest one of each other kind.
	Host, Network, Router, Balancer ConnectionTable

	ConnectionLimit int // of each namespace
	Connections     int // of all namespaces together
	Buckets         int // of the hash table that holds them

	LimitedPorts []string // sorted; they had a connection refused within the last minute
}

// ConnectionTable is the tracked connections of one namespace.
type ConnectionTable struct {
	ID      string // of its network, router or load balancer
	Entries int
}

// Usage reads the kernel's tables. After an error the result lacks only what could not be read.
func (h *Host) Usage(ctx context.Context) (u Usage, err error) {
	host := h.dir.Host()
	u.Neighbors4, u.Neighbors6, err = limits.Neighbors(host)
	u.ConnectionLimit, u.Buckets = limits.Conntrack(host)
	u.Host.Entries = limits.Connections(host)
	u.Connections = u.Host.Entries
	kinds := map[string]*ConnectionTable{spec.NetworkPrefix: &u.Network, spec.RouterPrefix: &u.Router, spec.BalancerPrefix: &u.Balancer}
	for prefix, fullest := range kinds {
		ids, listErr := h.dir.List(prefix)
		err = errors.Join(err, listErr)
		for _, id := range ids {
			err = errors.Join(err, h.betweenSyncs(ctx, prefix+id, func(ns *netns.Namespace) error {
				entries := limits.Connections(ns)
				if u.Connections += entries; entries > fullest.Entries {
					*fullest = ConnectionTable{id, entries}
				}
				if prefix != spec.NetworkPrefix || entries == 0 {
					return nil
				}
				macs, err := vswitch.LimitedMACs(ns)
				u.LimitedPorts = append(u.LimitedPorts, h.guestsWith(id, macs)...)
				return err
			}))
		}
	}
	slices.Sort(u.LimitedPorts)
	return u, err
}

// betweenSyncs calls f with a namespace, if it exists, while no Sync can remove it.
func (h *Host) betweenSyncs(ctx context.Context, name string, f func(*netns.Namespace) error) error {
	select {
	case h.syncing <- struct{}{}:
		defer func() { <-h.syncing }()
	case <-ctx.Done():
		return nil
	}
	ns, err := h.dir.Get(name)
	if err != nil {
		return nil // it was removed after it was listed
	}
	return f(ns)
}

// guestsWith returns the IDs of a network's guest ports that use one of the MACs.
func (h *Host) guestsWith(network string, macs []spec.MAC) (ports []string) {
	n, _ := h.networks.get(network)
	if n == nil {
		return nil
	}
	pairHas := func(pair spec.AddressPair) bool { return slices.Contains(macs, pair.MAC) }
	for _, p := range n.Ports {
		if p.Guest != nil && (slices.Contains(macs, p.MAC) || slices.ContainsFunc(p.Guest.Pairs, pairHas)) {
			ports = append(ports, p.ID)
		}
	}
	return ports
}
