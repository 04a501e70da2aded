package purge

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
)

const neutron = "/network/v2.0/"

// keepNetworkingOfOthers keeps what connects another project: the networks that have its ports, the
// ports and floating IPs of its devices, and the routers on its networks.
func (p *planner) keepNetworkingOfOthers() {
	keepIfForeign := func(port *cluster.Port) {
		if user := p.userOf(port); user != "" && user != p.project {
			p.keepPort(port, usedByOthers)
		}
	}
	for n := range p.view.Networks() {
		if n.Project == p.project {
			for port := range p.view.PortsOf(n.ID) {
				keepIfForeign(port)
			}
			continue
		}
		for r := range p.view.RoutersOn(n.ID) {
			if r.Project == p.project {
				p.keepNetwork(n.ID, usedByOthers)
			}
		}
	}
	for port := range p.view.PortsIn(p.project) {
		keepIfForeign(port)
	}
	for f := range p.view.FloatingIPs() {
		if target, ok := p.view.Port(f.Target); ok && f.Project == p.project {
			keepIfForeign(target)
		}
	}
}

// userOf returns the project of a port's device, or else the port's own.
func (p *planner) userOf(port *cluster.Port) cluster.ProjectID {
	if in, ok := p.view.InstanceBehind(port); ok {
		return in.Project
	} else if r, ok := p.view.Router(cluster.RouterID(port.Device)); ok {
		return r.Project
	} else if f, ok := p.view.FloatingIP(cluster.FloatingIPID(port.Device)); ok {
		return f.Project
	}
	return port.Project
}

// keepPort keeps a port and all that connects it.
func (p *planner) keepPort(port *cluster.Port, reason string) {
	p.keep(string(port.ID), reason)
	p.keepNetwork(port.Network, reason)
	if t, ok := p.view.TrunkOf(port.ID); ok {
		p.keep(string(t.ID), reason)
	}
	for f := range p.view.FloatingIPsTo(port.ID) {
		p.keep(string(f.ID), reason)
	}
}

func (p *planner) keepNetwork(id cluster.NetworkID, reason string) {
	if id == "" || p.needed[string(id)] != "" {
		return
	}
	p.keep(string(id), reason)
	for s := range p.view.SubnetsOf(id) {
		p.keep(string(s.ID), reason)
		if pool, ok := p.view.SubnetPool(s.Pool); ok {
			p.keep(string(pool.ID), reason)
			p.keep(string(pool.Scope), reason)
		}
	}
	for r := range p.view.RoutersOn(id) {
		p.keep(string(r.ID), reason)
		p.keepNetwork(r.Gateway.Network, reason)
		for _, i := range r.Interfaces {
			p.keepNetwork(i.Network, reason)
		}
	}
}

func (p *planner) networking() {
	for f := range p.view.FloatingIPs() {
		if f.Project != p.project {
			continue
		}
		var requests []Request
		for _, forwarding := range f.Forwardings {
			requests = append(requests, remove(neutron+"floatingips/%s/port_forwardings/%s", f.ID, forwarding.ID))
		}
		p.add("floating_ip", string(f.ID), f.Address, false, append(requests, remove(neutron+"floatingips/%s", f.ID))...)
	}
	for b := range p.view.LoadBalancersOf(p.project) {
		p.add("load_balancer", string(b.ID), b.Name, false, remove("/load-balancer/v2/lbaas/loadbalancers/%s?cascade=true", b.ID))
	}
	for t := range p.view.Trunks() {
		p.addOwn(t.Project, "trunk", "trunks", string(t.ID), t.Name)
	}
	for r := range p.view.Routers() {
		if r.Project == p.project {
			p.add("router", string(r.ID), r.Name, false, routerRemoval(r)...)
		}
	}
	for port := range p.view.PortsIn(p.project) {
		if !p.goesWithDevice(port) {
			p.addOwn(port.Project, "port", "ports", string(port.ID), port.Name)
		}
	}
	for s := range p.view.Subnets() {
		p.addOwn(s.Project, "subnet", "subnets", string(s.ID), s.Name)
	}
	for n := range p.view.Networks() {
		p.addOwn(n.Project, "network", "networks", string(n.ID), n.Name)
	}
	for policy := range p.view.RBACPolicies() {
		if policy.Type != cluster.ResourceNetwork { // That one goes with its network.
			p.addOwn(policy.Project, "rbac_policy", "rbac-policies", string(policy.ID), "")
		}
	}
	for pool := range p.view.SubnetPools() {
		p.addOwn(pool.Project, "subnet_pool", "subnetpools", string(pool.ID), pool.Name)
	}
	for scope := range p.view.AddressScopes() {
		p.addOwn(scope.Project, "address_scope", "address-scopes", string(scope.ID), scope.Name)
	}
}

// addOwn adds a resource of Neutron if it is the project's.
func (p *planner) addOwn(owner cluster.ProjectID, kind, collection, id, name string) {
	if owner == p.project {
		p.add(kind, id, name, false, remove(neutron+"%s/%s", collection, id))
	}
}

// goesWithDevice reports whether a port is deleted with the project's server, router or floating IP.
func (p *planner) goesWithDevice(port *cluster.Port) bool {
	_, ofServer := p.view.Instance(cluster.InstanceID(port.Device))
	r, ofRouter := p.view.Router(cluster.RouterID(port.Device))
	_, ofFloatingIP := p.view.FloatingIP(cluster.FloatingIPID(port.Device))
	return ofServer && port.AutoDelete || ofRouter && r.Project == p.project || ofFloatingIP
}

func routerRemoval(r *cluster.Router) (requests []Request) {
	path := neutron + "routers/" + string(r.ID)
	if len(r.Routes) > 0 {
		requests = append(requests, Request{http.MethodPut, path, object{"router": object{"routes": []any{}}}})
	}
	for _, i := range r.Interfaces {
		requests = append(requests, Request{http.MethodPut, path + "/remove_router_interface", object{"port_id": i.Port}})
	}
	return append(requests, Request{Method: http.MethodDelete, Path: path})
}
