package restore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file creates a saved project's security groups, networks and routers.

var errNoExternalNetwork = cluster.Errorf(cluster.Invalid, "This cluster has no matching external network. Name one").
	WithHint(" (--external-network).")

// groupID is idOf for a security group.
func (r *projectRestore) groupID(saved cluster.SecurityGroupID) (cluster.SecurityGroupID, bool) {
	if saved == cluster.DefaultSecurityGroupID(r.saved.ID) || saved != "" && saved == r.saved.DefaultGroup {
		return r.view.DefaultGroupID(r.project), true
	} else if r.defaults[saved] {
		saved = cluster.SecurityGroupID(derivedID(r.seed, string(saved)))
	}
	return idOf(&r.builder, saved, r.view.SecurityGroup, func(g *cluster.SecurityGroup) cluster.ProjectID { return g.Project })
}

func (r *projectRestore) addressGroupID(saved cluster.AddressGroupID) (cluster.AddressGroupID, bool) {
	return idOf(&r.builder, saved, r.view.AddressGroup, func(g *cluster.AddressGroup) cluster.ProjectID { return g.Project })
}

// keepDefaultGroupID gives the project's default group the ID that it had in the cloud from which it was imported.
func (r *projectRestore) keepDefaultGroupID() {
	p, ok := r.view.Project(r.project)
	if !ok || !r.keepsIDs || r.saved.DefaultGroup == "" || r.saved.DefaultGroup == p.DefaultGroupID() {
		return
	}
	next := *p
	next.DefaultGroup = r.saved.DefaultGroup
	if err := r.do(&cluster.PutProject{Project: next}); err != nil {
		r.note("The security group default does not get its ID %.64s. %v", next.DefaultGroup, err)
	}
}

func (r *projectRestore) ensureGroups() error {
	r.keepDefaultGroupID()
	for _, saved := range r.saved.AddressGroups {
		if id, exists := r.addressGroupID(saved.ID); !exists {
			g := *saved
			g.ID, g.Project, g.Revision = id, r.project, 0
			if err := r.do(&cluster.PutAddressGroup{Group: g}); err != nil {
				return fmt.Errorf("create address group %s: %w", saved.Name, err)
			}
		}
	}
	for _, saved := range r.saved.Groups {
		if id, exists := r.groupID(saved.ID); !exists {
			g := *saved
			g.ID, g.Project, g.Revision = id, r.project, 0
			if err := r.do(&cluster.PutSecurityGroup{Group: g}); err != nil {
				return fmt.Errorf("create security group %s: %w", saved.Name, err)
			}
		}
	}
	for _, saved := range r.saved.Groups {
		if err := r.ensureRules(saved); err != nil {
			return fmt.Errorf("create the rules of security group %s: %w", saved.Name, err)
		}
	}
	return nil
}

// ensureNetworks creates the project's private networks. A drill also gets private ones in place of the
// provider networks and shared networks that the project used.
func (r *projectRestore) ensureNetworks() error {
	for _, n := range r.saved.Networks {
		private := n.Project == r.saved.ID && n.Type == cluster.NetworkVXLAN
		if !private && !(r.isolated && r.hasPortsOn(n.ID)) {
			continue
		}
		if err := r.ensureNetwork(n); err != nil {
			return fmt.Errorf("create network %s: %w", n.Name, err)
		}
		for _, saved := range r.saved.Subnets {
			if saved.Network != n.ID {
				continue
			}
			s := *saved
			s.DHCP = s.DHCP || !private // The original may have had a DHCP server outside the cluster.
			if err := r.ensureSubnet(&s); err != nil {
				return fmt.Errorf("create subnet %s: %w", s.CIDR, err)
			}
		}
	}
	return nil
}

// hasPortsOn reports whether a server or a router of the project had an interface on a network.
func (r *projectRestore) hasPortsOn(id cluster.NetworkID) bool {
	on := func(p cluster.SavedPort) bool { return p.Network.ID == string(id) }
	return slices.ContainsFunc(r.servers, func(b *cluster.Backup) bool { return slices.ContainsFunc(b.Saved.Server.Ports, on) }) ||
		slices.ContainsFunc(r.saved.Ports, on) || slices.ContainsFunc(r.saved.Routers, func(router cluster.SavedRouter) bool {
		return slices.ContainsFunc(router.Router.Interfaces, func(i cluster.RouterInterface) bool { return i.Network == id })
	})
}

// externalNetwork returns the network that stands for a saved external one: the one that was asked
// for, or the same one, or the one with its name, or the default.
func (r *projectRestore) externalNetwork(saved cluster.NetworkID) (*cluster.Network, bool) {
	for _, was := range r.saved.Networks {
		if n, ok := r.mapped(cluster.SavedReference{ID: string(was.ID), Name: was.Name}); ok && was.ID == saved && n.External {
			return n, true
		}
	}
	if r.external != nil {
		return r.external, true
	}
	if n, ok := r.view.Network(saved); ok && n.External && (!r.limited || r.view.IsExternalFor(r.project, n)) {
		return n, true
	}
	if i := slices.IndexFunc(r.saved.Networks, func(n *cluster.Network) bool { return n.ID == saved }); i >= 0 {
		for n := range r.view.Networks() {
			if n.External && !n.ExternalByPolicy && n.Name == r.saved.Networks[i].Name {
				return n, true
			}
		}
	}
	return r.view.DefaultExternalNetwork(r.project)
}

// mapped returns the network that the operator has named for a saved one.
func (r *projectRestore) mapped(saved cluster.SavedReference) (*cluster.Network, bool) {
	return r.view.Network(cmp.Or(r.networks[saved.ID], r.networks[saved.Name]))
}

func (r *projectRestore) ensureRouter(saved cluster.SavedRouter) error {
	was := saved.Router
	id, exists := r.routerID(was.ID)
	if !exists {
		router := cluster.Router{ID: id, Project: r.project, Name: was.Name, Description: was.Description, Down: was.Down, Tags: was.Tags}
		if err := r.do(&cluster.PutRouter{Router: router}); err != nil {
			return err
		}
	}
	router, _ := r.view.Router(id)
	it := named("router", was.Name, id)
	for i, address := range saved.Addresses {
		identity := newPortIdentity()
		if r.keepsIDs && len(saved.Addresses) == len(was.Interfaces) { // Terraform knows an interface by its port.
			identity.ID = was.Interfaces[i].Port
		}
		if err := r.ensureInterface(it, string(was.ID), address, identity); err != nil {
			return err
		}
	}
	if was.Gateway.Network != "" && router.Gateway.Network == "" && !r.isolated && r.adds(it, string(was.ID), "its gateway") {
		external, ok := r.externalNetwork(was.Gateway.Network)
		if router, _ = r.view.Router(id); !ok {
			r.fail(it.kind, it.name, errNoExternalNetwork)
		} else if err := r.do(&cluster.PutRouter{Router: *router, Gateway: r.gateway(was, external)}); err != nil {
			return err
		}
	}
	for _, route := range was.Routes {
		if slices.Contains(router.Routes, route) || !r.adds(it, string(was.ID), "the route to "+route.Destination) {
			continue
		}
		err := r.do(&cluster.ChangeRoutes{Router: id, Add: []cluster.Route{route}})
		if cluster.CodeOf(err) == cluster.Invalid {
			r.note("Router %s lacks its route to %s, because it does not reach %s.", was.Name, route.Destination, route.NextHop)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// adds reports whether a resource gets a saved part that it lacks. A restore adds none to an original that servers use.
func (r *projectRestore) adds(it resource, savedID, part string) bool {
	if r.keepsIDs || it.id != savedID || !r.used[it.id] {
		return true
	}
	r.leave(it, "lacks "+part)
	return false
}

func (r *projectRestore) gateway(was *cluster.Router, external *cluster.Network) *cluster.GatewayChange {
	change := &cluster.GatewayChange{Network: external.ID, SNAT: r.snat(was, external), NewPort: newPortIdentity()}
	for _, saved := range r.gateways[was.ID] {
		if free := r.freeAddress(external, saved.Address); free != "" {
			change.FixedIPs = append(change.FixedIPs, cluster.FixedIP{Address: free})
		} else {
			r.note("Router %s does not keep its external address %s.", was.Name, saved.Address)
		}
	}
	return change
}

// freeAddress returns a saved address if the project can have it on an external network, and else "". An import
// also gets one outside the pools of a network that the operator has named, because two clouds must not share pools.
func (r *projectRestore) freeAddress(external *cluster.Network, address string) string {
	named := r.isImport() && (r.controls(external) || r.external != nil && r.external.ID == external.ID)
	for _, ip := range (&Planner{View: r.view}).addresses(external, []cluster.SavedAddress{{Address: address}}, named) {
		if s, _ := r.view.Subnet(ip.Subnet); ip.Address != s.Gateway {
			return ip.Address
		}
	}
	return ""
}

func (r *projectRestore) ensureInterface(it resource, savedRouter string, address cluster.FixedIP, identity cluster.PortIdentity) error {
	router := cluster.RouterID(it.id)
	if port, taken := r.view.AddressTaken(address.Subnet, address.Address); taken {
		if p, ok := r.view.Port(port); ok && p.Device == it.id {
			return nil
		}
	}
	id, exists := r.subnetID(address.Subnet)
	if !exists {
		r.note("No router has the address %s, because its network is not the project's own.", address.Address)
		return nil
	}
	subnet, _ := r.view.Subnet(id)
	port, taken := r.view.AddressTaken(id, address.Address)
	if p, ok := r.view.Port(port); taken && ok && p.Device != "" {
		if p.Device != it.id && r.scope > createsMissing {
			r.fail(it.kind, it.name, bad("It lacks the interface %s, because something else has that address.", address.Address))
		}
		return nil
	} else if id == address.Subnet && !r.adds(it, savedRouter, "the interface "+address.Address) { // No server uses a subnet that was created again.
		return nil
	}
	if address.Address == subnet.Gateway {
		return r.do(&cluster.AddRouterInterface{Router: router, Subnet: id, NewPort: identity})
	}
	if !taken {
		if err := r.do(&cluster.PutPort{Port: cluster.Port{
			ID: identity.ID, MAC: identity.MAC, Project: r.project, Network: subnet.Network,
			FixedIPs: []cluster.FixedIP{{Subnet: id, Address: address.Address}},
		}}); err != nil {
			return err
		}
	}
	return r.do(&cluster.AddRouterInterface{Router: router, Port: cmp.Or(port, identity.ID)})
}
