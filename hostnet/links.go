package hostnet

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/fence"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// FollowLinks has the next Sync repair each network whose links somebody else changes, until ctx
// ends or it fails. It calls changed when a Sync is needed, or when a link that is not a guest's has
// changed.
func (h *Host) FollowLinks(ctx context.Context, changed func(provider.LinkChanges)) error {
	return provider.WatchLinks(ctx, h.dir.Host(), func(changes provider.LinkChanges) {
		drifted := h.switches.Drifted(changes)
		h.networks.repair(drifted)
		if len(drifted) > 0 || !vswitch.ConcernsOnlyPorts(changes) {
			changed(changes)
		}
	})
}

// Announce tells the switches of each provider network which MAC addresses are on this host.
func (h *Host) Announce(ctx context.Context) (err error) {
	for _, n := range h.networks.all() {
		if n.Uplink.Bridge != "" && len(n.Ports) > 0 {
			err = errors.Join(err, h.betweenSyncs(ctx, spec.NetworkPrefix+n.ID, func(ns *netns.Namespace) error { return provider.Announce(ns, n) }))
		}
	}
	return err
}

// Gateways returns what the probes know about the gateways of this host's provider networks.
func (h *Host) Gateways() map[string]provider.Status { return h.gateways.Statuses() }

// settling reports whether spanning tree blocks the port of a flat network in its provider bridge.
// A VLAN has no port of its own.
func (h *Host) settling(network string) bool {
	n, _ := h.networks.get(network)
	if n == nil || n.Uplink.Bridge == "" || n.Uplink.VLAN != 0 {
		return false
	}
	bridge, err := provider.ReadBridge(h.dir.Host(), n.Uplink.Bridge)
	if err != nil {
		return false
	}
	port := bridge.Port(spec.UplinkPeerName(network))
	return port != nil && port.Blocked
}

// StandbyBlocked reports whether spanning tree blocks a network that has a port on standby. A guest
// that migrated here now would be cut off from that network.
func (h *Host) StandbyBlocked() bool {
	for _, n := range h.networks.all() {
		for _, p := range n.Ports {
			if p.Standby && h.settling(n.ID) {
				return true
			}
		}
	}
	return false
}

// Tunnel returns the host's address for VXLAN.
func (h *Host) Tunnel() netip.Addr { return *h.tunnel.Load() }

// SetTunnel has the next Sync move all tunnels to another address, and the next Protect filter for
// it. It fails only if ctx ends while it waits for a Sync.
func (h *Host) SetTunnel(ctx context.Context, address netip.Addr) error {
	select {
	case h.syncing <- struct{}{}:
		defer func() { <-h.syncing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	h.switches.SetTunnel(address)
	h.routing.SetTunnel(address)
	h.tunnel.Store(&address)
	h.networks.recheck(math.MaxInt)
	h.routers.recheck(math.MaxInt)
	return nil
}

// HasAddress reports whether an interface of this host has an address.
func HasAddress(address netip.Addr) bool {
	addresses, _ := netns.Dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	for _, a := range addresses {
		if a.IP.Equal(address.AsSlice()) {
			return true
		}
	}
	return false
}

// Addresses returns the sorted addresses at which other machines may reach this host.
func (h *Host) Addresses() ([]netip.Addr, error) {
	all, err := h.dir.Host().AddrList(nil, netlink.FAMILY_ALL)
	var addresses []netip.Addr
	for _, a := range all {
		if !a.IP.IsLoopback() && !a.IP.IsMulticast() {
			addresses = append(addresses, netns.Addr(a.IP))
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.Compact(addresses), err
}

// IsolateBridge takes this host off a provider bridge on which it has no address. See provider.Isolate.
func (h *Host) IsolateBridge(name string) error {
	return provider.Isolate(h.dir.Host(), name, func(link netlink.Link, a netip.Addr) error {
		if mac := link.Attrs().HardwareAddr; len(mac) == len(spec.MAC{}) {
			return fence.Announce(link.Attrs().Index, spec.MAC(mac), a)
		}
		return nil
	})
}
