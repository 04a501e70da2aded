// Package probe finds faults of a host's surroundings that make guests lose packets without an
// error: a blocked tunnel port, a path with too small an MTU, and a host firewall that drops bridged
// packets. It also finds bridges through which guests reach the host. It sends real packets
// from a namespace of its own, along the paths that guests use.
//
// The kernel answers other hosts' probes, so a stopped daemon does not look like a fault. A Prober
// is not safe for concurrent use.
package probe

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// namespace is the name of the namespace that probes are sent from.
const namespace = "kn-check"

// Mark is the packet mark of the probes that Reaches sends. No packet of a guest has it.
const Mark = 0x706b6e01

// Plan says what to probe.
type Plan struct {
	Encrypted bool // the tunnels use ESP

	Self    Host
	Peers   []Host // the other hosts that can have private networks
	Port    spec.UDPPort
	MTU     int      // of the largest private network; 0: there is none, and tunnels are not probed
	Bridges []string // the provider bridges that are in use

	IPv6Bridges []string // those of Bridges whose guests use IPv6
}

// Host is a host of the cluster.
type Host struct {
	Name   string
	Number int64 // unique in the cluster
	Tunnel netip.Addr
	Down   bool // it is not expected to answer
}

// Fault is a kind of finding.
type Fault int

// The faults. The subject of the first two is a host's name, and that of the others is a bridge.
const (
	TunnelBlocked Fault = iota
	MTUTooSmall
	BridgeFiltered
	BridgeFilteredIPv6
)

// Finding is a probe that failed. One lost packet can cause it, so callers wait for it to repeat.
type Finding struct {
	Fault   Fault
	Subject string
}

// Prober sends the probes of one host.
type Prober struct {
	Dir  *netns.Dir
	Wait time.Duration // for the answers to one round of probes

	peers map[int64]netip.Addr // that the VXLAN device has entries for
}

// Check sets up what the plan needs, removes what it does not, and sends one round of probes.
func (p *Prober) Check(plan Plan) ([]Finding, error) {
	if !filtersBridges(p.Dir.Host()) {
		plan.Bridges = nil
	}
	if plan.MTU == 0 && len(plan.Bridges) == 0 {
		return nil, p.remove()
	}
	ns, err := p.Dir.Ensure(namespace)
	if err != nil {
		return nil, err
	}
	// Its address inside the tunnel may also be in use on a provider network, where it must not answer.
	if err := ns.Sysctl("ipv4/conf/all/arp_ignore=1"); err != nil {
		return nil, err
	}
	tunnels, tunnelErr := p.checkTunnels(ns, plan)
	bridges, bridgeErr := p.checkBridges(ns, plan)
	return slices.Concat(tunnels, bridges), errors.Join(tunnelErr, bridgeErr)
}

func (p *Prober) remove() error {
	ns, err := p.Dir.Get(namespace)
	if err != nil {
		return nil // there is none
	}
	return errors.Join(removeLinks(ns, func(netlink.Link) bool { return true }), p.Dir.Remove(namespace))
}

// removeLinks deletes the links that unwanted chooses. The loopback link stays.
func removeLinks(ns *netns.Namespace, unwanted func(netlink.Link) bool) error {
	links, err := ns.LinkList()
	for _, link := range links {
		if (link.Type() == "vxlan" || link.Type() == "veth") && unwanted(link) {
			err = errors.Join(err, ns.LinkDel(link))
		}
	}
	return err
}
