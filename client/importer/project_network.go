package importer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// This file reads the networking of a project in another cloud.

func (r neutronRecord) record() neutronRecord { return r }

func (r neutronRecord) sortedTags() []string { return slices.Sorted(slices.Values(r.Tags)) }

// listOwn lists the project's resources of a kind in the order of their IDs. It does not rely on the source's filter.
func listOwn[T interface{ record() neutronRecord }](ctx context.Context, r *projectReader, of client.Service, path, key string) ([]T, error) {
	all, err := readList[T](ctx, of, path, key, url.Values{"project_id": {r.id}})
	all = slices.DeleteFunc(all, func(x T) bool { return x.record().Project != r.id })
	slices.SortFunc(all, func(a, b T) int { return cmp.Compare(a.record().ID, b.record().ID) })
	for _, x := range all {
		if x.record().QoSPolicy != "" {
			r.lose("QoS policies do not move, and %s has one.", x.record().label())
		}
	}
	return all, err
}

// addNetwork describes a network, with its subnets if it is created here.
func (r *projectReader) addNetwork(ctx context.Context, n neutronNetwork) error {
	saved := &cluster.Network{
		ID: cluster.NetworkID(n.ID), Project: cluster.ProjectID(n.Project), Name: n.Name, Description: n.Description, MTU: n.MTU, Down: !n.Enabled,
		PortSecurity: n.filtered(), Tags: n.sortedTags(), DNSDomain: n.DNSDomain, Unmanaged: n.Unmanaged,
	}
	r.networks[n.ID], r.Project.Networks = saved, append(r.Project.Networks, saved)
	switch mapped := r.move.options.NetworkMap; {
	case r.move.isRehearsal():
	case n.Project != r.id:
		return nil
	case n.External || n.Shared || n.Type == "flat" || mapped[n.ID]+mapped[n.Name] != "":
		r.lose("The network %s is not private, so it is not created. This cluster's network of that name stands for it, or see --network-map.", n.label())
		return nil
	case n.Type == "vlan":
		r.lose("The VLAN network %s becomes a private network. If it leads elsewhere, give --network-map.", n.label())
	}
	saved.Type, saved.Project = cluster.NetworkVXLAN, r.Project.ID
	// An administrator may have created the subnets in another project.
	subnets, err := readList[neutronSubnet](ctx, r.source.Network(), "subnets", "subnets", url.Values{"network_id": {n.ID}})
	slices.SortFunc(subnets, func(a, b neutronSubnet) int { return cmp.Compare(a.ID, b.ID) })
	for _, s := range subnets {
		r.Project.Subnets = append(r.Project.Subnets, &cluster.Subnet{
			ID: cluster.SubnetID(s.ID), Network: cluster.NetworkID(n.ID), Name: s.Name, Description: s.Description, Tags: s.sortedTags(), CIDR: s.CIDR,
			Gateway: s.Gateway, Pools: s.Pools, DNS: s.DNS, Routes: s.Routes, DHCP: s.DHCP, AddressMode: s.AddressMode, RAMode: s.RAMode,
		})
		if s.Pool != "" {
			r.lose("The subnet %s keeps its range, but not its subnet pool.", s.label())
		}
	}
	return err
}

// network returns a network that the project uses, which may be another project's.
func (r *projectReader) network(ctx context.Context, id string) (_ *cluster.Network, err error) {
	if r.networks[id] == nil {
		var n neutronNetwork
		if n, err = readNetwork(ctx, r.source.Cloud, id); err == nil {
			err = r.addNetwork(ctx, n)
		}
	}
	return r.networks[id], err
}

func (r *projectReader) readNetworks(ctx context.Context) error {
	all, err := listOwn[neutronNetwork](ctx, r, r.source.Network(), "networks", "networks")
	for _, n := range all {
		if err == nil {
			err = r.addNetwork(ctx, n)
		}
	}
	return err
}

// noteUnusedMappings names the entries of the network map that match nothing. One map may serve many projects.
func (r *projectReader) noteUnusedMappings(context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(r.move.options.NetworkMap)) {
		if !slices.ContainsFunc(r.Project.Networks, func(n *cluster.Network) bool { return n.Name == name || string(n.ID) == name }) {
			r.lose("--network-map has an entry for %q, but the project uses no network with that name or ID.", name)
		}
	}
	return nil
}

type neutronRouter struct {
	neutronRecord
	Routes  []cluster.Route
	Gateway struct {
		Network   string           `json:"network_id"`
		SNAT      *bool            `json:"enable_snat"`
		Addresses []neutronAddress `json:"external_fixed_ips"`
	} `json:"external_gateway_info"`
}

func savedAddresses(all []neutronAddress) (saved []cluster.SavedAddress) {
	for _, a := range all {
		saved = append(saved, cluster.SavedAddress{Subnet: cluster.SavedReference{ID: a.Subnet}, Address: a.Address})
	}
	return saved
}

func (r *projectReader) readRouters(ctx context.Context) error {
	r.Gateways = map[cluster.RouterID][]cluster.SavedAddress{}
	all, err := listOwn[neutronRouter](ctx, r, r.source.Network(), "routers", "routers")
	if err != nil {
		return client.UnlessMissing(err)
	}
	for _, from := range all {
		if err == nil && !r.skips("router", from.Name, from.ID) {
			err = r.readRouter(ctx, from)
		}
	}
	return err
}

func (p *neutronPort) isRouterInterface() bool {
	return strings.HasPrefix(p.Owner, "network:router_interface") || p.Owner == "network:ha_router_replicated_interface"
}

// noteOtherRouters names the routers of other projects that serve the networks that move.
func (r *projectReader) noteOtherRouters(ctx context.Context) error {
	for _, n := range r.Project.Networks {
		if n.Type != cluster.NetworkVXLAN {
			continue
		}
		ports, err := readList[neutronPort](ctx, r.source.Network(), "ports", "ports", url.Values{"network_id": {string(n.ID)}})
		if err != nil {
			return err
		}
		for _, p := range ports {
			moves := slices.ContainsFunc(r.Project.Routers, func(saved cluster.SavedRouter) bool { return string(saved.Router.ID) == p.Device })
			if p.isRouterInterface() && !moves && !r.skipped[p.Device] {
				r.lose("The network %s loses its router %s, which is another project's.", cmp.Or(n.Name, string(n.ID)), p.Device)
			}
		}
	}
	return nil
}

func (r *projectReader) readRouter(ctx context.Context, from neutronRouter) error {
	saved := cluster.SavedRouter{Router: &cluster.Router{
		ID: cluster.RouterID(from.ID), Name: from.Name, Description: from.Description, Tags: from.sortedTags(), Routes: from.Routes,
		Down: !from.Enabled && !r.move.wasOn[from.ID] && !r.move.options.Start,
	}}
	if g := from.Gateway; r.move.isRehearsal() {
		saved.Router.Routes = nil // Some may lead through its gateway.
	} else if g.Network != "" {
		if _, err := r.network(ctx, g.Network); err != nil {
			return fmt.Errorf("router %s: %w", from.label(), err)
		}
		saved.Router.Gateway = cluster.RouterGateway{Network: cluster.NetworkID(g.Network), SNAT: g.SNAT == nil || *g.SNAT}
		if r.Gateways[saved.Router.ID] = savedAddresses(g.Addresses); from.Enabled {
			r.live[from.ID] = "router " + from.label()
		}
	}
	ports, err := r.source.portsOf(ctx, from.ID)
	for _, p := range ports {
		if !p.isRouterInterface() {
			continue
		} else if n := r.networks[p.Network]; n == nil || n.Type != cluster.NetworkVXLAN {
			r.refuse("router", from.Name, from.ID, "also serves the network "+p.Network+", which does not move")
		}
		saved.Router.Interfaces = append(saved.Router.Interfaces, cluster.RouterInterface{Port: cluster.PortID(p.ID), Network: cluster.NetworkID(p.Network)})
		for _, a := range p.Addresses {
			saved.Addresses = append(saved.Addresses, cluster.FixedIP{Subnet: cluster.SubnetID(a.Subnet), Address: r.routerAddress(a)})
		}
	}
	r.Project.Routers = append(r.Project.Routers, saved)
	return err
}

// routerAddress returns the address that a router's interface has here. Neutron's default gateway in IPv6 is the first
// address of the range, which no port can have here. The gateway moves to the next one, and the pool gives that up.
func (p *sourceProject) routerAddress(a neutronAddress) string {
	for _, s := range p.Project.Subnets {
		cidr, err := netip.ParsePrefix(s.CIDR)
		if string(s.ID) != a.Subnet || err != nil || !cidr.Addr().Is6() || cidr.Bits() > 126 || a.Address != s.Gateway || a.Address != cidr.Addr().String() {
			continue
		}
		s.Gateway = cluster.DefaultGateway(cidr)
		s.Pools = slices.DeleteFunc(s.Pools, func(pool cluster.AddressPool) bool { return pool.End == s.Gateway })
		for i, pool := range s.Pools {
			if pool.Start == s.Gateway {
				s.Pools[i].Start = cidr.Addr().Next().Next().String()
			}
		}
		p.lose("The subnet %s gets the gateway %s in place of %s.", cmp.Or(s.Name, string(s.ID)), s.Gateway, a.Address)
		return s.Gateway
	}
	return a.Address
}

func (r *projectReader) savePort(ctx context.Context, p neutronPort) (cluster.SavedPort, error) {
	n, err := r.network(ctx, p.Network)
	if err != nil {
		return cluster.SavedPort{}, err
	}
	saved := cluster.SavedPort{
		ID: cluster.PortID(p.ID), Name: p.Name, Description: p.Description, Tags: p.sortedTags(), Network: cluster.SavedReference{ID: p.Network, Name: n.Name},
		MAC: p.MAC, Addresses: savedAddresses(p.Addresses), PortSecurity: p.filtered(), DNSName: p.DNSName, Down: !p.Enabled, Model: p.Model,
	}
	for _, id := range slices.Sorted(slices.Values(p.Groups)) {
		group, err := r.groupID(ctx, id)
		if err != nil {
			return saved, err
		}
		saved.SecurityGroups = append(saved.SecurityGroups, cluster.SavedReference{ID: string(group)})
	}
	for _, pair := range p.Pairs {
		if pair.MAC == p.MAC {
			pair.MAC = ""
		}
		saved.AddressPairs = append(saved.AddressPairs, cluster.AddressPair(pair))
	}
	for _, option := range p.Options {
		saved.DHCPOptions = append(saved.DHCPOptions, cluster.DHCPOption(option))
	}
	if p.Trunk != nil || cmp.Or(p.VNICType, "normal") != "normal" {
		r.lose("The port %s becomes a plain port, without its trunk or vNIC type.", p.label())
	}
	r.ports[p.ID] = true
	return saved, nil
}

func (r *projectReader) addPorts(ctx context.Context, s *sourceServer, server *clusterapi.SourceServer) error {
	for _, p := range s.ports {
		saved, err := r.savePort(ctx, p)
		if err != nil {
			return err
		}
		// Nova does not tell which ports it deletes with the server. It makes those after the server, without a name.
		made, _ := time.Parse(time.RFC3339, p.Created)
		saved.AutoDelete = p.Name == "" && len(p.Addresses) > 0 && !made.Before(s.server.Created)
		server.Ports = append(server.Ports, saved)
	}
	return nil
}

// readPorts reads the ports that neither a server nor a service has.
func (r *projectReader) readPorts(ctx context.Context) error {
	all, err := listOwn[neutronPort](ctx, r, r.source.Network(), "ports", "ports")
	for _, p := range all {
		switch {
		case err != nil || r.ports[p.ID] || strings.HasPrefix(p.Owner, "network:") || r.skipped[strings.TrimPrefix(p.Device, "lb-")]:
			continue
		case p.Owner == "Octavia":
			r.refusals = append(r.refusals, fmt.Sprintf("The port %s belongs to a load balancer that the source does not list.", p.label()))
			continue
		case p.Device != "" && strings.HasPrefix(p.Owner, "compute:"):
			if err := r.checkUnlisted(ctx, p.Device); err != nil {
				return err
			}
			fallthrough
		case p.Device+p.Owner != "":
			r.lose("The port %s moves without its device, %s.", p.label(), strings.TrimSpace(p.Owner+" "+p.Device))
		}
		var saved cluster.SavedPort
		saved, err = r.savePort(ctx, p)
		r.Project.Ports = append(r.Project.Ports, saved)
	}
	return err
}

// checkUnlisted fails if a server of the project was missing in the list, from which Nova drops the cells that are down.
func (r *projectReader) checkUnlisted(ctx context.Context, id string) error {
	var s struct {
		Status  string
		Project string `json:"tenant_id"`
	}
	err := client.Doing("read server "+id, r.source.Compute().Get(ctx, "servers/"+id, "server", &s))
	if err == nil && s.Project == r.id && s.Status != "SOFT_DELETED" {
		return fmt.Errorf("the server %s is missing in the source's list, and has the status %s", id, s.Status)
	}
	return client.UnlessMissing(err)
}

type neutronForwarding struct {
	ID, Description, Protocol string
	Target                    string `json:"internal_port_id"`
	Address                   string `json:"internal_ip_address"`
	External                  uint16 `json:"external_port"`
	Internal                  uint16 `json:"internal_port"`
	ExternalRange             string `json:"external_port_range"`
	InternalRange             string `json:"internal_port_range"`
}

// forwardedRange reads "FIRST:LAST", or else is one port.
func forwardedRange(text string, port uint16) (r cluster.PortRange) {
	r.First = port
	if n, _ := fmt.Sscanf(text, "%d:%d", &r.First, &r.Last); n < 2 {
		r.Last = r.First
	}
	return r
}

func (r *projectReader) readFloatingIPs(ctx context.Context) error {
	all, err := listOwn[neutronFloatingIP](ctx, r, r.source.Network(), "floatingips", "floatingips")
	if err != nil || r.move.isRehearsal() {
		return client.UnlessMissing(err)
	}
	for _, f := range all {
		if _, err := r.network(ctx, f.Network); err != nil {
			return err
		}
		saved := &cluster.FloatingIP{ID: cluster.FloatingIPID(f.ID), Description: f.Description, Tags: f.sortedTags(), Network: cluster.NetworkID(f.Network), Address: f.Address}
		if _, moves := r.Gateways[cluster.RouterID(f.Router)]; f.Router != "" && !moves {
			r.lose("The floating IP %s is left behind, because its router does not move and keeps answering for it.", f.Address)
			continue
		}
		r.Project.FloatingIPs = append(r.Project.FloatingIPs, saved)
		if r.ports[f.Target] {
			saved.Target, saved.FixedAddress = cluster.PortID(f.Target), f.Fixed
			continue
		} else if f.Target != "" {
			r.lose("The floating IP %s loses its port, which does not move.", f.Address)
			continue
		}
		forwardings, err := readList[neutronForwarding](ctx, r.source.Network(), "floatingips/"+f.ID+"/port_forwardings", "port_forwardings", nil)
		if client.UnlessMissing(err) != nil {
			return err
		}
		slices.SortFunc(forwardings, func(a, b neutronForwarding) int { return cmp.Compare(a.ID, b.ID) })
		for _, x := range forwardings {
			if !r.ports[x.Target] {
				r.lose("The floating IP %s loses a forwarding to a port that does not move.", f.Address)
			}
			saved.Forwardings = append(saved.Forwardings, cluster.PortForwarding{
				ID: x.ID, Description: x.Description, Protocol: x.Protocol, Target: cluster.PortID(x.Target), FixedAddress: x.Address,
				External: forwardedRange(x.ExternalRange, x.External), Internal: forwardedRange(x.InternalRange, x.Internal),
			})
		}
	}
	return nil
}
