package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// probeNamespace is that of package hostnet/probe. Its links on the host begin with kna and knb.
const probeNamespace = "kn-check"

// networkRecords is what the API says about networking.
type networkRecords struct {
	servers                            []audit.Server
	networks, routers, ports, floating []simnet.Resource
}

// networkViolations compares the hosts' kernels with the API, and tries every private port.
func (t *testCluster) networkViolations(ctx context.Context, servers []audit.Server) []string {
	if t.sim && t.tenancy == nil {
		return nil // the daemons build no networks
	}
	r := networkRecords{servers: servers}
	for collection, into := range map[string]*[]simnet.Resource{
		"networks": &r.networks, "routers": &r.routers, "ports": &r.ports, "floatingips": &r.floating,
	} {
		var err error
		if *into, err = t.listNeutron(ctx, collection); err != nil {
			return []string{err.Error()}
		}
	}
	var all []string
	for _, p := range t.peers {
		f, err := simnet.FootprintOf(p.Host)
		if err != nil {
			return []string{err.Error()}
		}
		all = append(all, r.compare(p.Name(), f)...)
	}
	if t.sim && len(all) == 0 {
		return t.tenancy.unreachable(ctx, r)
	}
	return all
}

// serverOf returns the server that has a port, or the zero value.
func (r networkRecords) serverOf(port simnet.Resource) audit.Server {
	if i := slices.IndexFunc(r.servers, func(s audit.Server) bool { return s.ID == port.Device }); i >= 0 {
		return r.servers[i]
	}
	return audit.Server{}
}

// compare lists the ports that a host lacks, and the namespaces, ports and links that it has leaked.
func (r networkRecords) compare(host string, f simnet.Footprint) (violations []string) {
	add := func(format string, args ...any) {
		violations = append(violations, host+" "+fmt.Sprintf(format, args...))
	}
	namespaces, tokens := map[string]bool{}, map[string]bool{}
	for _, port := range r.ports {
		s := r.serverOf(port)
		if s.Host != host {
			continue
		}
		tokens[spec.Token(port.ID)], namespaces[spec.NetworkPrefix+port.Network] = true, true
		if s.Status != "ERROR" && !slices.Contains(f.GuestPorts, spec.Token(port.ID)) {
			add("lacks port %s of server %s", port.ID, s.ID)
		}
	}
	for _, router := range r.routers {
		if external := router.Gateway.Network; external != "" { // every host probes it
			namespaces[spec.NetworkPrefix+external] = true
		}
		if !slices.Contains(f.Namespaces, spec.RouterPrefix+router.ID) {
			continue
		}
		namespaces[spec.RouterPrefix+router.ID] = true
		for _, port := range r.ports {
			if port.Device == router.ID {
				namespaces[spec.NetworkPrefix+port.Network] = true
			}
		}
	}
	// Hosts test their tunnels and bridges from one more namespace while there is any network to test.
	namespaces[probeNamespace] = len(r.ports) > 0
	probing := slices.Contains(f.Namespaces, probeNamespace)
	for _, name := range f.Namespaces {
		if !namespaces[name] {
			add("has the namespace %s, which nothing there needs", name)
		}
	}
	for _, token := range f.GuestPorts {
		if !tokens[token] {
			add("has port %s, which belongs to none of its servers", token)
		}
	}
	for _, network := range r.networks { // the uplink of a flat network is a link, too
		tokens[spec.Token(network.ID)] = namespaces[spec.NetworkPrefix+network.ID]
	}
	for _, link := range f.Links {
		if probing && (strings.HasPrefix(link, "kna") || strings.HasPrefix(link, "knb")) {
			continue
		}
		if !slices.ContainsFunc(slices.Collect(maps.Keys(tokens)), func(t string) bool { return tokens[t] && strings.HasSuffix(link, t) }) {
			add("has the link %s, which nothing there needs", link)
		}
	}
	return violations
}

// unreachable lists the paths that do not work. Each guest must reach another one of its project,
// and the outside with the right source. Each floating IP must lead to its guest.
func (n *tenancy) unreachable(ctx context.Context, r networkRecords) (violations []string) {
	var mu sync.Mutex
	var asking sync.WaitGroup
	expect := func(from *simnet.Endpoint, to netip.Addr, want simnet.Reply) {
		asking.Go(func() {
			if err := from.Expect(ctx, to, want); err != nil {
				mu.Lock()
				defer mu.Unlock()
				violations = append(violations, err.Error())
			}
		})
	}
	var unattached error
	previous := map[*tenant]*simnet.Guest{}
	for _, port := range r.ports {
		owner, s := n.owner(port.Network), r.serverOf(port)
		if owner == nil || s.Host == "" || s.Status == "ERROR" {
			continue
		}
		g := n.isolation.guestAt(s.Host, port.ID)
		if g == nil {
			unattached = errors.Join(unattached, fmt.Errorf("port %s on %s has no link for its guest", port.ID, s.Host))
			continue
		}
		var floating netip.Addr
		if i := slices.IndexFunc(r.floating, func(f simnet.Resource) bool { return f.Target == port.ID }); i >= 0 {
			floating = r.floating[i].Floating
			expect(n.outside, floating, simnet.Reply{Name: g.Name, Client: simnet.Far})
		}
		expect(g.Endpoint, simnet.Far, simnet.Reply{Name: n.outside.Name, Client: cmp.Or(floating, owner.router.Gateway.Address())})
		if other := previous[owner]; other != nil {
			expect(g.Endpoint, other.Address(), simnet.Reply{Name: other.Name, Client: g.Address()})
		}
		previous[owner] = g
	}
	asking.Wait()
	if unattached != nil {
		violations = append(violations, unattached.Error())
	}
	return violations
}
