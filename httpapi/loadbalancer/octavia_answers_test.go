package loadbalancer_test

import (
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// One of two subnets is full. Whichever comes first, the virtual IP is from the other.
func TestVirtualIP_IsFromASubnetWithAFreeAddress(t *testing.T) {
	a := newAPI(t)
	for _, ids := range [][2]cluster.SubnetID{{"a", "b"}, {"d", "c"}} {
		network := cluster.NetworkID(rest.NewUUID())
		a.Must(&cluster.PutNetwork{Network: cluster.Network{ID: network, Project: a.Projs["demo"], Type: cluster.NetworkVXLAN}})
		for i, id := range ids {
			only := fmt.Sprintf("10.5.%d.2", i)
			a.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: id, Project: a.Projs["demo"], Network: network,
				CIDR: fmt.Sprintf("10.5.%d.0/30", i), Pools: []cluster.AddressPool{{Start: only, End: only}}}})
		}
		a.createAs("demo", neutron+"/ports", `{"port":{"network_id":%q,"fixed_ips":[{"ip_address":"10.5.0.2"}]}}`, network)
		body := fmt.Sprintf(`{"loadbalancer":{"vip_network_id":%q,"provider":"amphorav2"}}`, network)
		a.expect(201, `"10.5.1.2"`, "demo", "POST", lbaas+"/loadbalancers", body)
		a.expect(409, "No more IP addresses", "demo", "POST", lbaas+"/loadbalancers", body)
	}
}

// A member's address is shown as it was sent, and is compared as an address.
func TestMember_KeepsTheSpellingOfItsAddress(t *testing.T) {
	a := newAPI(t)
	subnet := a.createAs("demo", neutron+"/subnets", `{"subnet":{"network_id":%q,"ip_version":6,"cidr":"2001:db8:1::/64"}}`, a.network)
	b := a.create("/loadbalancers", `{"loadbalancer":{"vip_subnet_id":%q,"vip_address":"2001:DB8:1::A","provider":"haproxy"}}`, subnet)
	members := "/pools/" + a.create("/pools", `{"pool":{"loadbalancer_id":%q,"protocol":"TCP","lb_algorithm":"ROUND_ROBIN"}}`, b) + "/members"
	const long = "2001:db8:0:0:0:0:0:1"
	m := a.create(members, `{"member":{"address":%q,"monitor_address":"2001:DB8::2","protocol_port":80}}`, long)
	a.expect(200, `"2001:DB8::2"`, "demo", "PUT", lbaas+members+"/"+m, `{"member":{"name":"m"}}`)
	for _, filter := range []string{"address=" + long, "address=2001:db8::1", "protocol_port=080", "backup=no"} {
		a.expect(200, long, "demo", "GET", lbaas+members+"?"+filter, "")
	}
	a.expect(200, b, "demo", "GET", lbaas+"/loadbalancers?vip_address=2001:DB8:1::A", "")
	a.expect(409, "already using", "demo", "POST", lbaas+members, `{"member":{"address":"2001:db8::1","protocol_port":80}}`)
	a.expect(202, "", "demo", "PUT", lbaas+members, `{"members":[{"address":"2001:db8::1","protocol_port":80}]}`)
	a.expect(200, `"2001:db8::1"`, "demo", "GET", lbaas+members+"/"+m, "")
}

func TestPool_IsOfflineWhileNoListenerUsesIt(t *testing.T) {
	a := newAPI(t)
	_, l, p := a.chain()
	a.expect(200, `"ONLINE"`, "demo", "GET", lbaas+"/pools/"+p, "")
	a.expect(200, `"192.0.2.0/24"`, "demo", "PUT", lbaas+"/listeners/"+l,
		`{"listener":{"default_pool_id":null,"allowed_cidrs":["192.0.2.0/255.255.255.0"]}}`)
	a.expect(200, `"OFFLINE"`, "demo", "GET", lbaas+"/pools/"+p, "")
	a.expect(200, `"next"`, "demo", "GET", lbaas+"/pools?limit=1", "")
}
