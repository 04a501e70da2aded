package network

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/hostnettest"
)

// randomSite fills a testCluster with networks, routers, security groups, servers, floating IPs and
// load balancers. Many of its choices are a user's mistakes, and it ignores those that Apply refuses.
type randomSite struct {
	*testCluster
	random  *rand.Rand
	ipv6    bool // the private networks have only IPv6
	subnets []*cluster.Subnet
	groups  []cluster.SecurityGroupID
	guests  []*cluster.Port
}

// The ports on which every guest answers, by TCP and by UDP. A listener on httpPort uses HAProxy.
const plainPort, httpPort = 80, 81

const publicRange = "203.0.113.0/24"

func newRandomSite(c *testCluster, seed uint64) *randomSite {
	s := &randomSite{testCluster: c, random: rand.New(rand.NewPCG(seed, 0)), ipv6: seed%5 == 0}
	for i := range 3 {
		n := testNode(i)
		n.Bridges, n.Host.Network.HAProxy = map[string]string{"wan": hostnettest.ProviderBridge}, true
		c.do(&cluster.UpdateNode{Node: n})
	}
	s.addNetworks()
	s.addRouters()
	s.addGroups()
	for i := range 7 {
		s.addServer(fmt.Sprint("server", i))
	}
	s.addFloatingIPs()
	for i := range 2 {
		// The files of all HAProxies on the machine are in one directory.
		s.addBalancer(fmt.Sprintf("test%d-balancer%d", os.Getpid(), i))
	}
	return s
}

func (s *randomSite) chance(percent int) bool { return s.random.IntN(100) < percent }

func pick[T any](s *randomSite, from ...T) T { return from[s.random.IntN(len(from))] }

// addressIn returns the address with a number in a subnet.
func addressIn(subnet *cluster.Subnet, number byte) netip.Addr {
	bytes := parsePrefix(subnet.CIDR).Addr().AsSlice()
	bytes[len(bytes)-1] = number
	a, _ := netip.AddrFromSlice(bytes)
	return a
}

func (s *randomSite) addNetworks() {
	for i := range 2 + s.random.IntN(3) {
		number := i
		if s.chance(20) {
			number = 0 // the range of the first network
		}
		id := cluster.NetworkID(fmt.Sprint("net", i))
		subnet := &cluster.Subnet{ID: cluster.SubnetID(id), Project: project, Network: id, CIDR: fmt.Sprintf("10.0.%d.0/24", number)}
		if s.ipv6 {
			subnet.CIDR = fmt.Sprintf("fd00:%d::/64", number+1)
		}
		if s.chance(95) {
			subnet.Gateway = addressIn(subnet, 1).String()
		}
		subnet.Pools = []cluster.AddressPool{{Start: addressIn(subnet, 10).String(), End: addressIn(subnet, 99).String()}}
		s.do(&cluster.PutNetwork{Network: cluster.Network{ID: id, Project: project, Type: cluster.NetworkVXLAN, MTU: 1450, PortSecurity: true}})
		s.do(&cluster.PutSubnet{Subnet: *subnet})
		s.subnets = append(s.subnets, subnet)
	}
}

func (s *randomSite) addRouters() {
	var routers []cluster.RouterID
	for i := range 1 + s.random.IntN(3) {
		id := cluster.RouterID(fmt.Sprint("router", i))
		op := &cluster.PutRouter{Router: cluster.Router{ID: id, Project: project, Down: s.chance(5)}}
		if !s.ipv6 && s.chance(80) {
			op.Gateway = &cluster.GatewayChange{Network: "public", SNAT: s.chance(70), NewPort: s.identity("gateway-" + string(id))}
		}
		s.do(op)
		routers = append(routers, id)
	}
	for _, subnet := range s.subnets {
		if s.chance(90) {
			s.try(s.interfaceOp(pick(s, routers...), subnet.ID))
		}
		if s.chance(50) { // a router that is not the subnet's gateway
			port := s.identity("second-" + string(subnet.ID))
			s.do(&cluster.PutPort{Port: cluster.Port{ID: port.ID, MAC: port.MAC, Project: project, Network: subnet.Network}})
			s.try(&cluster.AddRouterInterface{Router: pick(s, routers...), Port: port.ID})
		}
	}
	for range 16 {
		id, destination := pick(s, routers...), parsePrefix(pick(s, s.subnets...).CIDR)
		if s.chance(15) {
			destination = netip.PrefixFrom(destination.Addr(), 0).Masked()
		}
		hops := slices.Collect(s.state.View().PortsOfDevice(string(pick(s, routers...))))
		r, _ := s.state.View().Router(id)
		// With two routes to one destination, a hash of the addresses would choose the way.
		if len(hops) > 0 && !slices.ContainsFunc(r.Routes, func(x cluster.Route) bool { return x.Destination == destination.String() }) {
			route := cluster.Route{Destination: destination.String(), NextHop: pick(s, hops...).FixedIPs[0].Address}
			s.try(&cluster.ChangeRoutes{Router: id, Add: []cluster.Route{route}})
		}
	}
}

func (s *randomSite) someRange() string {
	if !s.ipv6 && s.chance(30) {
		return publicRange
	}
	return pick(s, s.subnets...).CIDR
}

func (s *randomSite) addGroups() {
	for i := range 3 {
		id := cluster.SecurityGroupID(fmt.Sprint("group", i))
		s.do(&cluster.PutSecurityGroup{Group: cluster.SecurityGroup{ID: id, Project: project, Name: string(id), Stateless: s.chance(20)}})
		s.groups = append(s.groups, id)
		if g, _ := s.state.View().SecurityGroup(id); s.chance(25) {
			for _, rule := range s.state.View().SecurityGroupRules(g) { // They allow all outbound traffic.
				s.do(&cluster.DeleteSecurityGroupRule{Project: project, ID: rule.ID})
			}
		}
	}
	for i := range 20 {
		rule := cluster.SecurityGroupRule{
			ID: cluster.SecurityGroupRuleID(fmt.Sprint("rule", i)), Group: pick(s, s.groups...), EtherType: cluster.IPv4,
			Direction: pick(s, cluster.Ingress, cluster.Ingress, cluster.Egress), Protocol: pick(s, "", "tcp", "tcp", "udp", "icmp"),
		}
		echo := []int{8, 0}
		if s.ipv6 {
			rule.EtherType, echo = cluster.IPv6, []int{128, 129}
		}
		switch {
		case rule.Protocol == "" || s.chance(40):
		case rule.Protocol == "icmp":
			rule.PortMin = new(pick(s, echo...))
		default:
			ports := pick(s, [2]int{plainPort, plainPort}, [2]int{httpPort, httpPort}, [2]int{plainPort, httpPort}, [2]int{1024, 65535})
			rule.PortMin, rule.PortMax = &ports[0], &ports[1]
		}
		switch s.random.IntN(3) {
		case 0:
			rule.RemotePrefix = s.someRange()
		case 1:
			rule.RemoteGroup = pick(s, s.groups...)
		}
		s.try(&cluster.CreateSecurityGroupRule{Project: project, Rule: rule})
	}
}

func (s *randomSite) addServer(id string) {
	subnet, node := pick(s, s.subnets...), pick(s, nodes...)
	networks := []cluster.NetworkID{subnet.Network}
	switch other := pick(s, s.subnets...); {
	case !s.ipv6 && s.chance(10):
		networks, node = []cluster.NetworkID{"public"}, nodes[0]
	case other.CIDR != subnet.CIDR && s.chance(25):
		networks = append(networks, other.Network)
	}
	op := s.guestOp(id, "", node).(*cluster.CreateInstances)
	op.Items[0].Ports = nil
	for i, network := range networks {
		identity := s.identity(fmt.Sprint(id, "-", i))
		port := cluster.Port{ID: identity.ID, MAC: identity.MAC, Project: project, Network: network, PortSecurity: s.chance(70), Down: s.chance(4)}
		if port.PortSecurity && s.chance(85) { // Otherwise it has the default group.
			port.Groups = []cluster.SecurityGroupID{pick(s, s.groups...)}
		}
		s.do(&cluster.PutPort{Port: port})
		op.Items[0].Ports = append(op.Items[0].Ports, cluster.NewPort{Existing: port.ID})
	}
	s.do(op)
	s.report(cluster.InstanceID(id), false)
	s.guests = slices.AppendSeq(s.guests, s.state.View().PortsOfDevice(id))
}

func (s *randomSite) addFloatingIPs() {
	for _, port := range s.guests {
		if s.chance(35) {
			s.try(s.floatingOp("floating-"+string(port.ID), port.ID))
		}
	}
	s.do(s.floatingOp("forwarder", ""))
	for i := range 4 {
		from, to := uint16(pick(s, plainPort, httpPort)), uint16(pick(s, plainPort, httpPort))
		s.try(&cluster.PutPortForwarding{FloatingIP: "forwarder", Forwarding: cluster.PortForwarding{
			ID: fmt.Sprint("forwarding", i), Protocol: pick(s, "tcp", "udp"), Target: pick(s, s.guests...).ID,
			External: cluster.PortRange{First: from, Last: from}, Internal: cluster.PortRange{First: to, Last: to},
		}})
	}
}

func (s *randomSite) addBalancer(id string) {
	subnet, vip := pick(s, s.subnets...), s.identity("vip-"+id)
	b := cluster.LoadBalancer{
		ID: cluster.LoadBalancerID(id), Project: project, Network: subnet.Network, Subnet: subnet.ID, Port: vip.ID,
		Address: addressIn(subnet, 200+byte(s.macs%50)).String(),
	}
	part := func(name string, percentDown int) cluster.BalancerPart {
		return cluster.BalancerPart{ID: id + "-" + name, BalancerAttributes: cluster.BalancerAttributes{Name: name, Down: s.chance(percentDown)}}
	}
	for _, protocol := range []string{cluster.BalanceTCP, cluster.BalanceUDP, cluster.BalanceHTTP} {
		pool := cluster.BalancerPool{BalancerPart: part("pool-"+protocol, 5), Protocol: protocol, Algorithm: cluster.BalanceRoundRobin}
		l := cluster.BalancerListener{BalancerPart: part(protocol, 5), Protocol: protocol, Port: plainPort, Pool: pool.ID}
		if protocol == cluster.BalanceHTTP {
			l.Port = httpPort
		}
		if s.chance(20) {
			l.Allowed = []string{s.someRange()}
		}
		if s.chance(5) {
			l.Pool = ""
		}
		if s.chance(25) {
			b.Monitors = append(b.Monitors, cluster.BalancerMonitor{
				BalancerPart: part("monitor-"+protocol, 0), Pool: pool.ID, Type: cluster.MonitorTCP, DelaySeconds: 1, TimeoutSeconds: 1, Rise: 1, Fall: 1,
			})
		}
		b.Listeners, b.Pools = append(b.Listeners, l), append(b.Pools, pool)
		for i, address := range s.someMembers(subnet) {
			b.Members = append(b.Members, cluster.BalancerMember{
				BalancerPart: part(fmt.Sprint("member-", protocol, i), 10), Pool: pool.ID, Address: address, Port: pick(s, plainPort, httpPort),
				Weight: pick(s, 0, 1, 1, 1, 2), Backup: s.chance(20),
			})
		}
	}
	s.do(&cluster.CreateLoadBalancer{Balancer: b, MAC: vip.MAC})
	if s.chance(60) {
		s.try(s.floatingOp("floating-"+id, vip.ID))
	}
}

// someMembers returns up to three addresses. Most are those of guests on a subnet.
func (s *randomSite) someMembers(subnet *cluster.Subnet) []string {
	addresses := []string{addressIn(subnet, 100).String()}
	for _, port := range s.guests {
		if port.Network == subnet.Network {
			addresses = append(addresses, port.FixedIPs[0].Address, port.FixedIPs[0].Address)
		}
		addresses = append(addresses, port.FixedIPs[0].Address)
		for f := range s.state.View().FloatingIPsTo(port.ID) {
			addresses = append(addresses, f.Address)
		}
	}
	s.random.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	return slices.Compact(slices.Sorted(slices.Values(addresses[:pick(s, 0, 1, 1, 2, 2, 3, 3)])))
}
