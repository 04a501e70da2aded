package loadbalancer

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var balancers = &kind{
	title: "Load Balancer", name: "loadbalancer",
	has:    func(_ *call, b *cluster.LoadBalancer, id string) bool { return string(b.ID) == id },
	render: func(t tree, _ string) object { return t.balancer() },
	all:    func(_ *call, t tree) []entry { return []entry{{t, string(t.ID), &t.BalancerAttributes}} },
}

func (t tree) balancer() object {
	return t.withFault(t.common(string(t.ID), t.BalancerAttributes, t.status(), object{
		"description": t.Description, "provider": t.Provider,
		"vip_address": t.Address, "vip_port_id": t.Port, "vip_subnet_id": t.Subnet, "vip_network_id": t.Network,
		"listeners":         renderAll(t.Listeners, func(l cluster.BalancerListener) object { return object{"id": l.ID} }),
		"pools":             renderAll(t.Pools, func(p cluster.BalancerPool) object { return object{"id": p.ID} }),
		"vip_qos_policy_id": orNull(t.vipPolicy()), "flavor_id": orNull(t.Flavor), "availability_zone": nil, "additional_vips": []object{},
	}))
}

// withFault adds why the node cannot apply the load balancer's last change, if it cannot.
func (t tree) withFault(o object) object {
	if t.Fault != "" {
		o["provisioning_status"], o["fault"] = failed, t.Fault
	}
	return o
}

// failOver moves a load balancer to another node.
func failOver(c *call) (object, error) {
	if !c.caller.Admin() {
		return nil, errForbidden
	}
	_, err := c.change(func() (cluster.Op, error) {
		_, err := balancers.find(c, c.param("id"))
		return &cluster.FailOverLoadBalancer{ID: cluster.LoadBalancerID(c.param("id"))}, err
	})
	return nil, err
}

// populated renders a load balancer with all its parts, as the response to its creation has it.
func (t tree) populated() object {
	all := t.balancer()
	all["listeners"] = renderAll(t.Listeners, func(l cluster.BalancerListener) object {
		listener := t.listener(l)
		listener["l7policies"] = renderAll(slices.Collect(t.PoliciesOf(l.ID)), func(p cluster.BalancerPolicy) object {
			policy := t.policy(p)
			policy["rules"] = renderAll(slices.Collect(t.RulesOf(p.ID)), t.rule)
			return policy
		})
		return listener
	})
	all["pools"] = renderAll(t.Pools, func(p cluster.BalancerPool) object {
		pool := t.pool(p)
		pool["members"] = renderAll(slices.Collect(t.MembersOf(p.ID)), t.member)
		if m, ok := t.MonitorOf(p.ID); ok {
			pool["healthmonitor"] = t.monitor(m)
		}
		return pool
	})
	return all
}

func readBalancerAttributes(in *input, a *cluster.BalancerAttributes) {
	in.common(a)
	read(in, "description", &a.Description)
	in.refuse("vip_sg_ids")
}

func createBalancer(c *call) (object, error) {
	a, err := body[attributes](c, balancers.name)
	if err != nil {
		return nil, err
	}
	id, err := c.change(func() (cluster.Op, error) {
		in := newInput(a)
		b, err := c.newBalancer(in)
		op := &cluster.CreateLoadBalancer{Balancer: *b, MAC: network.NewMAC()}
		var policy cluster.QoSPolicyID
		if read(in, "vip_qos_policy_id", &policy); policy != "" { // Otherwise a supplied port keeps its own.
			op.VIPPolicy = c.changeVIPPolicy(in, b, policy)
		}
		return op, cmp.Or(err, in.done())
	})
	if err != nil {
		return nil, err
	}
	b, err := balancers.find(c, id)
	if err != nil {
		return nil, err
	}
	return object{balancers.name: tree{b, c.view}.populated()}, nil
}

func (c *call) newBalancer(in *input) (*cluster.LoadBalancer, error) {
	b := &cluster.LoadBalancer{ID: cluster.LoadBalancerID(rest.NewUUID())}
	read(in, "tenant_id", &b.Project)
	read(in, "project_id", &b.Project)
	if b.Project = cmp.Or(b.Project, c.caller.ProjectID()); b.Project == "" {
		return b, invalid("Missing project ID in request where one is required.")
	}
	if !c.caller.Sees(b.Project) {
		return b, errForbidden
	}
	readBalancerAttributes(in, &b.BalancerAttributes)
	in.refuse("availability_zone", "additional_vips")
	read(in, "flavor_id", &b.Flavor)
	read(in, "provider", &b.Provider)
	if b.Provider = cmp.Or(b.Provider, ownProvider); !slices.Contains(providers, b.Provider) {
		in.fail(cluster.Errorf(cluster.Invalid, "Provider '%.64s' is not enabled.", b.Provider))
	}
	read(in, "vip_port_id", &b.Port)
	read(in, "vip_subnet_id", &b.Subnet)
	read(in, "vip_network_id", &b.Network)
	in.address("vip_address", &b.Address)
	if b.KeepPort = b.Port != ""; b.KeepPort {
		in.fail(c.useVIPPort(b))
	} else {
		b.Port = cluster.PortID(rest.NewUUID())
		in.fail(c.chooseVIPSubnet(b))
	}
	in.each("pools", func(in *input) { c.addPool(in, b, &b.BalancerParts) })
	in.each("listeners", func(in *input) { c.addListener(in, b, &b.BalancerParts) })
	return b, nil
}

// missingReference is Octavia's refusal of something in a body that does not exist, or that the
// caller cannot use.
func missingReference[T ~string](what string, id T) error {
	return cluster.Errorf(cluster.Invalid, "%s %.64s not found.", what, string(id))
}

// useVIPPort takes the virtual IP from the existing port that a new load balancer names.
func (c *call) useVIPPort(b *cluster.LoadBalancer) error {
	p, ok := c.view.Port(b.Port)
	if !ok || p.Project != b.Project {
		return missingReference("Port", b.Port)
	}
	if _, ok := c.usableNetwork(p.Network); !ok {
		return invalid("Port %s is on a network that is not shared with the project.", p.ID)
	}
	fitting := slices.DeleteFunc(slices.Clone(p.FixedIPs), func(ip cluster.FixedIP) bool {
		return cmp.Or(b.Subnet, ip.Subnet) != ip.Subnet || cmp.Or(b.Address, ip.Address) != ip.Address
	})
	switch {
	case len(fitting) == 0 || cmp.Or(b.Network, p.Network) != p.Network:
		return invalid("Port %s has no address that fits vip_network_id, vip_subnet_id and vip_address.", p.ID)
	case len(fitting) > 1:
		return invalid("Port %s has several addresses. Choose one with vip_subnet_id or vip_address.", p.ID)
	}
	b.Network, b.Subnet, b.Address = p.Network, fitting[0].Subnet, fitting[0].Address
	return nil
}

// usableNetwork finds a network on which the caller may create ports.
func (c *call) usableNetwork(id cluster.NetworkID) (*cluster.Network, bool) {
	n, ok := c.view.Network(id)
	return n, ok && (c.caller.Admin() || c.view.MayUseNetwork(c.caller.ProjectID(), n))
}

// usableSubnet finds a subnet of such a network.
func (c *call) usableSubnet(id cluster.SubnetID) (*cluster.Subnet, bool) {
	s, ok := c.view.Subnet(id)
	return s, ok && second(c.usableNetwork(s.Network))
}

// chooseVIPSubnet completes the network and the subnet of a new load balancer. Among the subnets of
// a network it takes one with a free address and prefers IPv4, as Octavia does.
func (c *call) chooseVIPSubnet(b *cluster.LoadBalancer) error {
	if b.Subnet != "" {
		s, ok := c.usableSubnet(b.Subnet)
		if !ok || cmp.Or(b.Network, s.Network) != s.Network {
			return missingReference("Subnet", b.Subnet)
		}
		b.Network = s.Network
	}
	n, ok := c.usableNetwork(b.Network)
	switch {
	case b.Network == "":
		return invalid("VIP must contain one of: vip_port_id, vip_network_id, vip_subnet_id.")
	case !ok:
		return missingReference("Network", b.Network)
	case b.Address != "" && !c.caller.Sees(n.Project): // the same rule as for a port
		return cluster.Errorf(cluster.Forbidden, "Only the owner of network %s can choose a vip_address on it.", n.ID)
	case b.Subnet != "":
		return nil
	}
	subnets := slices.Collect(c.view.SubnetsOf(n.ID))
	if address, err := netip.ParseAddr(b.Address); err == nil {
		subnets = slices.DeleteFunc(subnets, func(s *cluster.Subnet) bool { return !netip.MustParsePrefix(s.CIDR).Contains(address) })
	} else if free := c.view.SubnetsWithFreeAddress(n.ID); len(free) > 0 { // If all are full, Apply says so.
		subnets = free
	}
	if len(subnets) == 0 {
		return invalid("Network %s has no subnet for the virtual IP.", n.ID)
	}
	b.Subnet = subnets[0].ID
	return nil
}

func updateBalancer(c *call) (object, error) {
	return balancers.update(c, func(in *input, b *cluster.LoadBalancer, op *cluster.ChangeLoadBalancer) {
		a := b.BalancerAttributes
		readBalancerAttributes(in, &a)
		op.Revision, op.Attributes = b.Revision, &a
		var policy cluster.QoSPolicyID
		if read(in, "vip_qos_policy_id", &policy) {
			op.VIPPolicy = c.changeVIPPolicy(in, b, policy)
		}
	})
}

// vipPolicy returns the QoS policy of the load balancer's port.
func (t tree) vipPolicy() cluster.QoSPolicyID {
	if p, ok := t.view.Port(t.Port); ok {
		return p.QoSPolicy
	}
	return ""
}

// changeVIPPolicy returns the port's new QoS policy, or nil if it has that already. The rules are
// those for a change of the port.
func (c *call) changeVIPPolicy(in *input, b *cluster.LoadBalancer, policy cluster.QoSPolicyID) *cluster.QoSPolicyID {
	switch old := (tree{b, c.view}).vipPolicy(); {
	case policy == old:
		return nil
	case network.QoSPolicyHidden(c.view, c.caller, policy):
		in.fail(missingReference("QoS policy", policy))
	case network.QoSPolicyHidden(c.view, c.caller, old):
		in.fail(cluster.Errorf(cluster.Forbidden, "Only an administrator can remove QoS policy %s.", old))
	}
	return &policy
}
