package restore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file creates a saved project's security groups, networks and routers.

var errNoExternalNetwork = bad("This cluster has no matching external network. Name one (--external-network).")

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

// ensureRules gives a group exactly its saved rules. It leaves an original group alone, and one that a
// port uses, whose rules somebody may have changed on purpose. For a standby, only the ports of servers
// that run here count.
func (r *projectRestore) ensureRules(saved *cluster.SecurityGroup) error {
	id, _ := r.groupID(saved.ID)
	g, ok := r.view.SecurityGroupOf(r.project, id)
	if !ok || r.inPlace && (id == saved.ID || g.Name == cluster.DefaultGroup) {
		return nil
	}
	for port := range r.view.PortsWithGroup(id) {
		if in, ok := r.view.Instance(cluster.InstanceID(port.Device)); !r.keepsIDs || ok && in.RunsHere() {
			return nil
		}
	}
	var missing []cluster.SecurityGroupRule
	for _, rule := range r.saved.Rules {
		if rule.Group != saved.ID {
			continue
		}
		if wanted, ok := r.rule(*rule); ok {
			missing = append(missing, wanted)
		} else {
			r.note("Security group %s lacks a rule that named a group of another project.", saved.Name)
		}
	}
	for _, present := range r.view.SecurityGroupRules(g) {
		if i := slices.IndexFunc(missing, func(m cluster.SecurityGroupRule) bool {
			return m.ID == present.ID && m.RemoteGroup == present.RemoteGroup // An open default group has the IDs of a closed one.
		}); i >= 0 {
			missing = slices.Delete(missing, i, i+1)
		} else if err := r.do(&cluster.DeleteSecurityGroupRule{Project: r.project, ID: present.ID}); err != nil {
			return err
		}
	}
	for _, rule := range missing {
		// The upgrade to 0.7.0 can make an initial rule equal to one that a user had added.
		err := r.do(&cluster.CreateSecurityGroupRule{Project: r.project, Rule: rule})
		if e, ok := errors.AsType[*cluster.Error](err); err != nil && (!ok || e.Reason != "SecurityGroupRuleExists") {
			return err
		}
	}
	return nil
}

// rule returns a saved rule with its new references, or false if one of them does not exist.
func (r *projectRestore) rule(rule cluster.SecurityGroupRule) (_ cluster.SecurityGroupRule, ok bool) {
	rule.ID = cluster.SecurityGroupRuleID(r.partID(string(rule.ID)))
	rule.Group, ok = r.groupID(rule.Group)
	if rule.RemoteGroup != "" {
		rule.RemoteGroup, ok = r.groupID(rule.RemoteGroup)
	} else if rule.RemoteAddressGroup != "" {
		rule.RemoteAddressGroup, ok = r.addressGroupID(rule.RemoteAddressGroup)
	}
	return rule, ok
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
	original := id == was.ID && !r.keepsIDs
	for i, address := range saved.Addresses {
		identity := newPortIdentity()
		if r.keepsIDs && len(saved.Addresses) == len(was.Interfaces) { // Terraform knows an interface by its port.
			identity.ID = was.Interfaces[i].Port
		}
		if subnet, _ := r.subnetID(address.Subnet); original && subnet == address.Subnet {
			continue
		} else if err := r.ensureInterface(id, address, identity); err != nil {
			return err
		}
	}
	if original { // The original gets only the subnets that had to be created again.
		return nil
	}
	if router, _ := r.view.Router(id); was.Gateway.Network != "" && router.Gateway.Network == "" && !r.isolated {
		external, ok := r.externalNetwork(was.Gateway.Network)
		if !ok {
			r.fail("router", cmp.Or(was.Name, string(was.ID)), errNoExternalNetwork)
		} else if err := r.do(&cluster.PutRouter{Router: *router, Gateway: r.gateway(was, external)}); err != nil {
			return err
		}
	}
	for _, route := range was.Routes {
		if router, _ := r.view.Router(id); slices.Contains(router.Routes, route) {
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
	named := r.gateways != nil && (r.controls(external) || r.external != nil && r.external.ID == external.ID)
	for _, ip := range (&Planner{View: r.view}).addresses(external, []cluster.SavedAddress{{Address: address}}, named) {
		if s, _ := r.view.Subnet(ip.Subnet); ip.Address != s.Gateway {
			return ip.Address
		}
	}
	return ""
}

func (r *projectRestore) ensureInterface(router cluster.RouterID, address cluster.FixedIP, identity cluster.PortIdentity) error {
	id, exists := r.subnetID(address.Subnet)
	if !exists {
		r.note("No router has the address %s, because its network is not the project's own.", address.Address)
		return nil
	}
	subnet, _ := r.view.Subnet(id)
	port, taken := r.view.AddressTaken(id, address.Address)
	if p, ok := r.view.Port(port); taken && ok && p.Device != "" {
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

// remap makes a saved port name the networks and groups that stand for its own. The Planner looks the
// others up by their names.
func (r *projectRestore) remap(p *cluster.SavedPort) {
	if n, ok := r.mapped(p.Network); ok {
		p.Network.ID = string(n.ID)
	} else if id, exists := r.networkID(cluster.NetworkID(p.Network.ID)); exists {
		p.Network.ID = string(id)
	}
	var groups []cluster.SavedReference
	for _, g := range p.SecurityGroups {
		if id, exists := r.groupID(cluster.SecurityGroupID(g.ID)); exists {
			g.ID = string(id)
		}
		groups = append(groups, g)
	}
	p.SecurityGroups = groups
}

// ensurePort creates a port that no device had, such as one that holds a virtual address.
func (r *projectRestore) ensurePort(saved cluster.SavedPort) (err error) {
	id, exists := r.portID(saved.ID)
	if r.ports[saved.ID] = id; exists {
		return nil
	}
	r.remap(&saved)
	var port cluster.NewPort
	if r.limited {
		port.New, err = r.standbyPort(saved)
	} else {
		port, err = (&Planner{View: r.view, Backup: &cluster.Backup{}, Project: r.project, Admin: true}).port(NIC{}, &saved, nil)
	}
	if err != nil {
		return err
	}
	if port.New.ID = id; r.keepsIDs {
		port.New.DNSName = saved.DNSName
	}
	err = r.do(&cluster.PutPort{Port: *port.New, Bare: len(saved.Addresses) == 0})
	r.noteAddresses("port "+cmp.Or(saved.Name, string(saved.ID)), id, saved)
	return err
}

// ensureFloatingIP creates a floating IP, with its saved address if that is free, and points it at the
// ports that stand for its targets.
func (r *projectRestore) ensureFloatingIP(saved *cluster.FloatingIP) error {
	id, exists := r.floatingIPID(saved.ID)
	if !exists {
		external, ok := r.externalNetwork(saved.Network)
		if !ok {
			return errNoExternalNetwork
		}
		identity := newPortIdentity()
		op := &cluster.PutFloatingIP{MAC: identity.MAC, FloatingIP: cluster.FloatingIP{
			ID: id, Project: r.project, Description: saved.Description, Tags: saved.Tags, Network: external.ID, Port: identity.ID,
		}}
		op.FloatingIP.Address = r.freeAddress(external, saved.Address)
		if err := r.do(op); err != nil {
			return err
		}
	}
	f, _ := r.view.FloatingIP(id)
	if f.Address != saved.Address {
		note := r.note // A network with another range is a matter of course.
		if n, ok := r.view.Network(f.Network); ok && len((&Planner{View: r.view}).addresses(n, []cluster.SavedAddress{{Address: saved.Address}}, false)) > 0 {
			note = r.loseAddress
		}
		note("The floating IP %s is now %s.", saved.Address, f.Address)
	}
	if target, ok := r.ports[saved.Target]; ok && (f.Target == "" || r.keepsIDs && f.Target != target) && len(f.Forwardings) == 0 {
		next := *f
		next.Target, next.FixedAddress = target, saved.FixedAddress
		return r.do(&cluster.PutFloatingIP{FloatingIP: next})
	}
	for _, x := range saved.Forwardings {
		target, ok := r.ports[x.Target]
		if !ok || slices.ContainsFunc(f.Forwardings, func(o cluster.PortForwarding) bool { return o.Protocol == x.Protocol && o.External == x.External }) {
			continue
		}
		x.ID, x.Target = r.partID(x.ID), target
		if err := r.do(&cluster.PutPortForwarding{FloatingIP: id, Forwarding: x}); err != nil {
			return err
		}
	}
	return nil
}
