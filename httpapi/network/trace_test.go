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
	expect(web, "10.8.0.5&port=5432", "verdict:dropped", `No ingress rule of security group "database" allows TCP port 5432 from 10.7.0.5.`)
	rule := str(t, x.want(201, "POST", "/v2.0/security-group-rules", "demo", fmt.Sprintf(`{"security_group_rule":{"security_group_id":%q,
		"direction":"ingress","protocol":"tcp","port_range_min":5432,"port_range_max":5432,"remote_group_id":%q}}`,
		group, cluster.DefaultSecurityGroupID(x.Projs["demo"]))), "security_group_rule/id")
	expect(web, "10.8.0.5&port=5432", "verdict:delivered", "Rule "+rule, `Router "edge" routes it to 10.8.0.5.`)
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
