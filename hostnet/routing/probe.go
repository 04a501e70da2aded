package routing

import (
	"fmt"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// neighborProbe has the kernel ask for a router's upstream gateway by ARP or neighbour discovery,
// and reads the outcome from the state of the neighbour entry. It needs no socket of its own.
type neighborProbe struct {
	router  *router
	gateway hop
	network string // the ID of the external network
	subnets string // of the external network
	config  *Config
}

// probe returns nil if the router has no upstream gateway on this host. It prefers IPv4's.
func (l *layout) probe(r *router, config *Config) prober {
	if l.gateway == nil {
		return nil
	}
	for _, ipv6 := range []bool{false, true} {
		if _, gateway := l.upstream(l.gateway, ipv6); gateway.IsValid() {
			p := neighborProbe{router: r, gateway: hop{l.gateway.index, gateway}, network: l.ExternalNetwork, config: config}
			for _, s := range l.External {
				p.subnets += " " + s.Prefix.String()
			}
			return p
		}
	}
	return nil
}

func (p neighborProbe) upstream() string { return fmt.Sprintf("%s on%s", p.gateway.address, p.subnets) }

func (p neighborProbe) send() (known bool) {
	p.withEntry(func(n netlink.Neigh) {
		request := &netlink.Neigh{LinkIndex: p.gateway.link, IP: p.gateway.address.AsSlice()}
		switch n.State {
		case netlink.NUD_PROBE, netlink.NUD_INCOMPLETE, netlink.NUD_PERMANENT:
			return // the kernel repeats its request every second, or needs none
		case netlink.NUD_REACHABLE, netlink.NUD_STALE, netlink.NUD_DELAY:
			known = true
			request.State, request.HardwareAddr = netlink.NUD_PROBE, n.HardwareAddr // packets still pass
		default:
			request.Flags = netlink.NTF_USE
		}
		_ = p.router.ns.NeighSet(request) // a probe that cannot be sent gets no answer
	})
	return known
}

func (p neighborProbe) answered() (answered bool) {
	p.withEntry(func(n netlink.Neigh) { answered = n.State&(netlink.NUD_REACHABLE|netlink.NUD_PERMANENT) != 0 })
	return answered
}

func (p neighborProbe) settling() bool {
	return p.config.Settling != nil && p.config.Settling(p.network)
}

// withEntry calls f with the gateway's neighbour entry, or with the zero value if there is none.
// It holds the router's mutex, so that Remove cannot close the namespace in the meantime.
func (p neighborProbe) withEntry(f func(netlink.Neigh)) {
	p.router.mu.Lock()
	defer p.router.mu.Unlock()
	if p.router.ns == nil {
		return
	}
	family := netlink.FAMILY_V4
	if p.gateway.address.Is6() {
		family = netlink.FAMILY_V6
	}
	entries, _ := p.router.ns.NeighList(p.gateway.link, family)
	var found netlink.Neigh
	for _, n := range entries {
		if netns.Addr(n.IP) == p.gateway.address {
			found = n
		}
	}
	f(found)
}
