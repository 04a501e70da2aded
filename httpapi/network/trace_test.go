package network_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// runningServer gives demo a running server with a new port, and returns both IDs.
func (x *routed) runningServer(name, network, portAttributes string) (server, port string) {
	id, port := cluster.InstanceID(rest.NewUUID()), x.port("demo", network, portAttributes)["id"].(string)
	x.Must(&cluster.CreateInstances{Project: x.Projs["demo"], User: x.Users["demo"],
		Spec: cluster.Spec{Name: name, Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}},
		Items: []cluster.NewInstance{{ID: id, Name: name, Hostname: name, Node: x.Node.ID,
			Explanation: &cluster.Explanation{Node: x.Node.ID}, Ports: []cluster.NewPort{{Existing: cluster.PortID(port)}}}}})
	in, _ := x.Local().Instance(id)
	x.Must(&cluster.ReportInstances{Node: x.Node.ID, Reports: []cluster.InstanceReport{
		{ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning},
	}})
	return string(id), port
}

// A user asks why web cannot reach db, and fixes each cause that the trace names.
func TestTrace_NamesTheRuleOrRouteThatStopsAPacket(t *testing.T) {
	x := newRouted(newAPI(t))
	back, backSubnet := x.private("demo", "10.8.0.0/24")
	group := x.group("demo", `"name":"database"`)
	web, webPort := x.runningServer("web", x.net, `"fixed_ips":[{"ip_address":"10.7.0.5"}]`)
	db, dbPort := x.runningServer("db", back, `"fixed_ips":[{"ip_address":"10.8.0.5"}],"security_groups":["`+group+`"]`)
	expect := func(from, query string, texts ...string) {
		t.Helper()
		x.shows("/v2.0/servers/"+from+"/trace?address="+query, "demo", texts...)
	}
	expect(db, "10.7.0.5", "verdict:dropped", "add the subnet to a router")
	expect(web, "10.8.0.5", "verdict:leaves", "198.51.100.1 on the physical network", "source NAT")

	x.want(200, "PUT", x.router+"/add_router_interface", "demo", onSubnet(backSubnet))
	expect(web, "10.8.0.5&port=5432", "verdict:dropped", `No inbound rule of security group "database" allows TCP port 5432 from 10.7.0.5.`)
	x.want(201, "POST", "/v2.0/security-group-rules", "demo", fmt.Sprintf(`{"security_group_rule":{"security_group_id":%q,
		"direction":"ingress","protocol":"tcp","port_range_min":5432,"port_range_max":5432,"remote_group_id":%q}}`,
		group, cluster.DefaultSecurityGroupID(x.Projs["demo"])))
	expect(web, "10.8.0.5&port=5432", "verdict:delivered", `group "database" allows TCP port 5432`, `Router "edge" routes it to 10.8.0.5.`)
	expect(web, "10.8.0.5&port=5432&protocol=udp", "verdict:dropped")
	expect(web, "10.8.0.5", "verdict:dropped", "ICMP echo request")
	expect(web, "10.8.0.99", "verdict:dropped", "has the address 10.8.0.99")
	expect(web, "10.7.0.1", "verdict:delivered")
	expect(web, "2001:db8::1", "verdict:dropped", "has no route")
	expect(web, "169.254.169.254&port=80", "verdict:delivered")

	// Through a floating IP the source is the router's address, which is no member of the group.
	floating := str(t, x.want(200, "GET", x.floating(`"port_id":"`+dbPort+`"`), "demo", ""), "floatingip/floating_ip_address")
	expect(web, floating+"&port=5432", "verdict:dropped", "changes the destination to 10.8.0.5", "from 198.51.100.2")
	expect(db, "203.0.113.9", "verdict:leaves", "the floating IP "+floating)
	shared := x.floating("")
	x.want(201, "POST", shared+"/port_forwardings", "demo", forwarding(webPort, `"external_port":2222,"internal_port":22`))
	floating = str(t, x.want(200, "GET", shared, "demo", ""), "floatingip/floating_ip_address")
	expect(db, floating+"&port=2222", "verdict:delivered", "10.7.0.5, TCP port 22")
	expect(db, floating+"&port=22", "verdict:dropped", "no port forwarding")

	x.want(200, "PUT", "/v2.0/ports/"+webPort, "demo", `{"port":{"admin_state_up":false}}`)
	expect(web, "10.8.0.5&port=5432", "verdict:dropped", "is disabled")
}

// Members see neither nodes nor other projects' resources, and bad questions are refused.
func TestTrace_ShowsOnlyWhatTheCallerMaySee(t *testing.T) {
	x := newRouted(newAPI(t))
	web, _ := x.runningServer("web", x.net, "")
	x.newRouter("other", `"name":"secret","external_gateway_info":{"network_id":"`+x.public+`"}`)
	path := "/v2.0/servers/" + web + "/trace?address="
	member := fmt.Sprint(x.want(200, "GET", path+"198.51.100.3", "demo", ""))
	if strings.Contains(member, "secret") || strings.Contains(member, x.Node.Name) || !strings.Contains(member, "another project") {
		t.Errorf("a member sees %s", member)
	}
	x.shows(path+"198.51.100.3", "admin", `Router "secret"`, "on node "+x.Node.Name)
	x.refused(404, "ServerNotFound", "GET", path+"10.7.0.1", "other", "")
	for _, query := range []string{"", "example.com", "224.0.0.1", "10.7.0.1&port=0", "10.7.0.1&port=65536", "10.7.0.1&protocol=tcp", "10.7.0.1&protocol=gre"} {
		x.refused(400, "InvalidInput", "GET", path+query, "demo", "")
	}
}

// Two networks use one range. A question about a server on the other one is not answered with the
// server that has its address here.
func TestTrace_AnswersAboutTheTargetAlone(t *testing.T) {
	x := newRouted(newAPI(t))
	island, _ := x.private("demo", "10.7.0.0/24")
	web, _ := x.runningServer("web", x.net, `"fixed_ips":[{"ip_address":"10.7.0.5"}]`)
	_, near := x.runningServer("near", x.net, `"fixed_ips":[{"ip_address":"10.7.0.6"}]`)
	_, far := x.runningServer("far", island, `"fixed_ips":[{"ip_address":"10.7.0.6"}]`)
	path := "/v2.0/servers/" + web + "/trace?port=22&address="
	x.shows(path+"10.7.0.6&target="+near, "demo", "verdict:delivered")
	x.shows(path+"10.7.0.6&target="+far, "demo", "verdict:dropped", `does not reach server "far". It goes to server "near"`)

	apart, _ := x.private("demo", "10.9.0.0/24")
	_, lonely := x.runningServer("lonely", apart, `"fixed_ips":[{"ip_address":"10.9.0.6"}]`)
	x.shows(path+"10.9.0.6", "demo", "verdict:leaves")
	x.shows(path+"10.9.0.6&target="+lonely, "demo", "verdict:dropped", `No router leads to the private network of server "lonely"`)

	theirs, _ := x.private("other", "10.7.0.0/24")
	x.refused(404, "PortNotFound", "GET", path+"10.7.0.6&target="+x.port("other", theirs, "")["id"].(string), "demo", "")
}

// A load balancer's answer is that of its members.
func TestTrace_FollowsALoadBalancerToItsMembers(t *testing.T) {
	x := newRouted(newAPI(t))
	web, _ := x.runningServer("web", x.net, `"fixed_ips":[{"ip_address":"10.7.0.5"}]`)
	x.runningServer("open", x.net, `"fixed_ips":[{"ip_address":"10.7.0.6"}],"port_security_enabled":false`)
	_, port := x.runningServer("closed", x.net, `"fixed_ips":[{"ip_address":"10.7.0.7"}],"security_groups":["`+x.group("demo", `"name":"shut"`)+`"]`)
	closed, _ := x.Local().Port(cluster.PortID(port))
	type member = cluster.BalancerMember
	open, shut := member{Address: "10.7.0.6", Weight: 1}, member{Address: "10.7.0.7", Weight: 1}
	disabled, backup := open, open
	disabled.Down, backup.Backup = true, true
	const blocked = `No inbound rule of security group "shut" allows TCP port 8080 from 10.7.0.99.`
	for _, c := range []struct {
		members []member
		allowed []string
		failed  bool // the first member
		texts   []string
	}{
		{members: []member{open}, texts: []string{"verdict:delivered", `Server "open" receives the packet from 10.7.0.99.`}},
		{members: []member{shut}, texts: []string{"verdict:dropped", blocked}},
		{members: []member{open, shut}, texts: []string{"verdict:partial", blocked}},
		{members: []member{shut, backup}, texts: []string{"verdict:dropped", "is a backup"}},
		{members: []member{shut, backup}, failed: true, texts: []string{"verdict:delivered", "fails its health check"}},
		{members: []member{shut}, failed: true, texts: []string{"verdict:dropped", "fails its health check. " + blocked}},
		{members: []member{{Address: "10.7.0.6"}}, texts: []string{"verdict:dropped", "10.7.0.6:8080 is drained"}},
		{members: []member{disabled}, texts: []string{"verdict:dropped", "10.7.0.6:8080 is disabled"}},
		{members: []member{open}, allowed: []string{"10.8.0.0/24"}, texts: []string{"verdict:dropped", "allowed clients"}},
		{texts: []string{"verdict:dropped", "has no member"}},
	} {
		part := func(id string) cluster.BalancerPart { return cluster.BalancerPart{ID: id} }
		b := cluster.LoadBalancer{ID: "b", Project: closed.Project, Network: closed.Network, Subnet: closed.FixedIPs[0].Subnet, Port: "vip", Address: "10.7.0.99"}
		b.Listeners = []cluster.BalancerListener{{BalancerPart: part("l"), Protocol: "TCP", Port: 80, Pool: "p", Allowed: c.allowed}}
		b.Pools = []cluster.BalancerPool{{BalancerPart: part("p"), Protocol: "TCP", Algorithm: "ROUND_ROBIN"}}
		b.Monitors = []cluster.BalancerMonitor{{BalancerPart: part("m"), Pool: "p", Type: "TCP", DelaySeconds: 1, TimeoutSeconds: 1, Rise: 1, Fall: 1}}
		for i, m := range c.members {
			m.ID, m.Pool, m.Port = fmt.Sprint("member", i), "p", 8080
			b.Members = append(b.Members, m)
		}
		x.Must(&cluster.CreateLoadBalancer{Balancer: b, MAC: "fa:16:3e:00:00:99"})
		if c.failed {
			x.Must(&cluster.ReportMemberHealth{ID: b.ID, Node: x.Node.ID, Failed: []string{"member0"}})
		}
		x.shows("/v2.0/servers/"+web+"/trace?port=80&address=10.7.0.99", "demo", c.texts...)
		x.Must(&cluster.DeleteLoadBalancer{ID: b.ID, Cascade: true})
	}
}

// A listener's only policy rejects requests or redirects them, and no member serves the others.
func TestTrace_JudgesAPolicyByItsAction(t *testing.T) {
	x := newRouted(newAPI(t))
	web, id := x.runningServer("web", x.net, `"fixed_ips":[{"ip_address":"10.7.0.5"}]`)
	port, _ := x.Local().Port(cluster.PortID(id))
	reject := cluster.BalancerPolicy{Action: cluster.PolicyReject}
	redirect := cluster.BalancerPolicy{Action: cluster.PolicyRedirectToURL, URL: "https://shop.example", Code: 302}
	for _, c := range []struct {
		policy        cluster.BalancerPolicy
		pool, verdict string
	}{{reject, "", "dropped"}, {redirect, "", "delivered"}, {redirect, "p", "partial"}} {
		b := cluster.LoadBalancer{ID: "b", Project: port.Project, Network: port.Network, Subnet: port.FixedIPs[0].Subnet, Port: "vip", Address: "10.7.0.99"}
		b.Listeners = []cluster.BalancerListener{{BalancerPart: cluster.BalancerPart{ID: "l"}, Protocol: "HTTP", Port: 80, Pool: c.pool}}
		b.Pools = []cluster.BalancerPool{{BalancerPart: cluster.BalancerPart{ID: "p"}, Protocol: "HTTP", Algorithm: "ROUND_ROBIN"}}
		c.policy.ID, c.policy.Listener = "policy", "l"
		b.Policies = []cluster.BalancerPolicy{c.policy}
		x.Must(&cluster.CreateLoadBalancer{Balancer: b, MAC: "fa:16:3e:00:00:99"})
		x.shows("/v2.0/servers/"+web+"/trace?port=80&address=10.7.0.99", "demo", "verdict:"+c.verdict)
		x.Must(&cluster.DeleteLoadBalancer{ID: b.ID, Cascade: true})
	}
}

// A stateless group lets a packet in, and has no rule for its reply.
func TestTrace_FollowsTheReply(t *testing.T) {
	x := newRouted(newAPI(t))
	web, _ := x.runningServer("web", x.net, `"security_groups":["`+x.group("demo", `"name":"plain","stateful":false`)+`"]`)
	x.runningServer("db", x.net, `"fixed_ips":[{"ip_address":"10.7.0.6"}],"port_security_enabled":false`)
	x.shows("/v2.0/servers/"+web+"/trace?port=80&address=10.7.0.6", "demo", "verdict:dropped",
		`the reply is lost. No inbound rule of stateless security group "plain" allows the reply from 10.7.0.6.`)
}
