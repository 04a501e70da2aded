package network

import (
	"context"
	"errors"
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/services"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// resolvConf names the host's DNS servers.
const resolvConf = "/etc/resolv.conf"

// DNS says who answers guests' queries for names outside their network.
type DNS struct {
	// Forwarders answer all such queries, which are then sent from the host.
	Forwarders []netip.AddrPort

	// HostResolver says whether the host's own servers answer them if there are no Forwarders. If it is
	// nil, they do only for the subnets that have cluster.GrantHostDNS.
	HostResolver *bool

	// AskRouter calls Loop.AskThroughRouter on another node.
	AskRouter func(ctx context.Context, node cluster.NodeID, router cluster.RouterID, query []byte, tcp bool) ([]byte, error)
}

// resolverFor returns the router that asks its external network's DNS servers for a network's guests.
// Without one, useHost says whether the host's own servers answer them.
func (d *DNS) resolverFor(view *cluster.View, id cluster.NetworkID) (router *cluster.Router, useHost bool) {
	if d.HostResolver != nil && *d.HostResolver {
		return nil, true
	}
	useHost = hasHostDNS(view, id)
	for r := range view.RoutersOn(id) {
		if r.Down || r.Node == "" || r.Gateway.Port == "" {
			continue
		}
		if len(view.Nameservers(r.Gateway.Network)) > 0 {
			return r, false
		}
		useHost = useHost || hasHostDNS(view, r.Gateway.Network)
	}
	return nil, useHost && d.HostResolver == nil
}

func hasHostDNS(view *cluster.View, id cluster.NetworkID) bool {
	for s := range view.SubnetsOf(id) {
		if view.HasGrant(cluster.GrantHostDNS, string(s.ID)) {
			return true
		}
	}
	return false
}

// forwardDNS implements services.Config.Forward.
func (l *Loop) forwardDNS(ctx context.Context, network string, query []byte, tcp bool) ([]byte, error) {
	if len(l.DNS.Forwarders) > 0 {
		return services.Exchange(ctx, l.Dir.Host(), l.DNS.Forwarders, query, tcp)
	}
	view, _ := l.Cluster.Latest()
	switch r, useHost := l.DNS.resolverFor(view, cluster.NetworkID(network)); {
	case useHost:
		servers, err := services.ReadNameservers(resolvConf)
		if err != nil {
			return nil, err
		}
		return services.Exchange(ctx, l.Dir.Host(), servers, query, tcp)
	case r == nil:
		return nil, services.ErrNoForwarder
	case r.Node == l.Node:
		return l.AskThroughRouter(ctx, r.ID, query, tcp)
	default:
		return l.DNS.AskRouter(ctx, r.Node, r.ID, query, tcp)
	}
}

// AskThroughRouter sends a DNS query from the gateway address of one of this node's routers to the DNS
// servers of its external network. They see it as they see the other traffic of the router's guests.
func (l *Loop) AskThroughRouter(ctx context.Context, id cluster.RouterID, query []byte, tcp bool) ([]byte, error) {
	view, _ := l.Cluster.Latest()
	r, ok := view.Router(id)
	if !ok || r.Node != l.Node {
		return nil, errors.New("the router's gateway is not on this node")
	}
	ns, err := l.Dir.Get(spec.RouterPrefix + string(id))
	if err != nil {
		return nil, err
	}
	var servers []netip.AddrPort
	for _, a := range view.Nameservers(r.Gateway.Network) {
		servers = append(servers, netip.AddrPortFrom(a, services.DNSPort))
	}
	return services.Exchange(ctx, ns, servers, query, tcp)
}
