package vswitch

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// network is what the kernel is known to have of one network. It is discarded after an error.
type network struct {
	config   *Config
	host, ns *netns.Namespace

	applied *spec.Network // nil until the first apply has succeeded
	members []netip.Addr  // those that the rules were rendered with

	bridge   netlink.Link
	tracking bool // br_netfilter is on for the bridge
	uplink   netlink.Link
	hairpin  bool
	ports    map[string]*port // by the name of the link
	fdb      fdb
	rules    ruleset
}

// readNetwork returns what a namespace contains.
func readNetwork(config *Config, ns *netns.Namespace) (*network, error) {
	n := &network{config: config, host: config.Dir.Host(), ns: ns, ports: map[string]*port{}}
	links, err := listLinks(ns)
	if err != nil {
		return nil, err
	}
	for _, link := range links {
		switch name := link.Attrs().Name; {
		case name == spec.BridgeLink:
			n.bridge = link
		case name == spec.UplinkLink:
			n.uplink = link
		case hasToken(name, spec.GuestLinkPrefix), hasToken(name, spec.DeviceLinkPrefix):
			n.ports[name] = &port{link: link}
		}
	}
	if n.fdb, err = readFDB(ns, n.uplink); err != nil {
		return nil, err
	}
	n.rules, err = readRuleset(ns)
	return n, err
}

// apply loads the rules before it attaches links, so that no frame passes unfiltered. It deletes
// links last, because that is slow and a migration waits for the forwarding entries.
func (n *network) apply(ctx context.Context, want *spec.Network, members []netip.Addr) error {
	unchanged := n.applied == want || reflect.DeepEqual(n.applied, want)
	if unchanged && slices.Equal(n.members, members) {
		if changed, err := n.applyPorts(want); err != nil || !changed {
			return err
		}
		return n.applyFDB(want)
	}
	if err := n.applyBridge(want); err != nil {
		return fmt.Errorf("set up the bridge: %w", err)
	}
	if err := n.applyRules(ctx, want, members); err != nil {
		return err
	}
	trackingErr := errors.Join(n.applyTracking(ctx, needsTracking(want)), n.deleteStaleConnections(want))
	uplinkErr := n.applyUplink(want)
	_, portsErr := n.applyPorts(want)
	if err := errors.Join(trackingErr, uplinkErr, portsErr, n.applyFDB(want), n.deleteOldPorts(want)); err != nil {
		return err
	}
	n.applied = want
	return nil
}

func (n *network) applyRules(ctx context.Context, want *spec.Network, members []netip.Addr) error {
	next, ignored := render(want, members, n.config.PortConnections)
	script := next.scriptFrom(n.rules)
	if script != "" {
		for _, id := range ignored {
			n.config.Log.Warn("failed to translate security group rule, will allow no traffic by it", "network", want.ID, "rule", id)
		}
		_, err := n.ns.Nft(ctx, script)
		if err != nil && n.applied == nil && n.rules.exists() && ctx.Err() == nil {
			// The tables that were found have objects of other types, which cannot be changed in place.
			_, err = n.ns.Nft(ctx, deleteTable(filterTable)+deleteTable(trackingTable)+next.scriptFrom(ruleset{}))
		}
		if err != nil {
			return err
		}
	}
	n.rules, n.members = next, members
	return nil
}

// deleteLinks deletes the links of a network, so that its VNI and their names are free at once.
func deleteLinks(host, ns *netns.Namespace) error {
	links, err := listLinks(ns)
	if err != nil {
		return err
	}
	for _, link := range links {
		if name := link.Attrs().Name; hasToken(name, spec.GuestLinkPrefix) {
			if err := releaseTap(host, tapPrefix+strings.TrimPrefix(name, spec.GuestLinkPrefix)); err != nil {
				return err
			}
		}
	}
	return deleteLinkGroup(ns)
}
