package compute_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// A project without networks asks for a server with "auto", gets a network behind a router, and
// gives the server a floating IP through Nova's proxies.
func TestFloatingIPs_ReachAServerOnAnAutomaticNetwork(t *testing.T) {
	l := newLab(t)
	l.Must(&cluster.DeleteNetwork{ID: l.network})
	auto := object{"server": object{"name": "s", "imageRef": l.image, "flavorRef": nano, "networks": "auto"}}
	l.do("demo", "2.37", "POST", "/servers", auto).fails(400, "Unable to automatically allocate a network")
	l.do("demo", "", "POST", "/os-floating-ips", object{}).fails(404, "pool not found")
	l.Must(&cluster.PutNetwork{Network: cluster.Network{ID: "public", Project: l.Projs["admin"], Name: "wan", Physical: "lan", External: true}})
	l.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "public4", Project: l.Projs["admin"], Network: "public", CIDR: "203.0.113.0/24",
		Pools: []cluster.AddressPool{{Start: "203.0.113.2", End: "203.0.113.4"}}}})
	id, second := l.server("demo", "s", object{"networks": "auto"}), l.server("demo", "t", object{"networks": "auto"})
	if a := l.do("demo", "", "GET", "/os-floating-ip-pools", nil).want(200); a.text("floating_ip_pools", 0, "name") != "wan" {
		t.Errorf("the pools are %s", a.body)
	}
	path := "/os-floating-ips/" + l.do("demo", "", "POST", "/os-floating-ips", object{"pool": "wan"}).want(200).text("floating_ip", "id")
	l.do("demo", "", "POST", "/os-floating-ips", nil).want(200)
	l.do("demo", "", "POST", "/os-floating-ips", nil).fails(404, "No more floating IPs")
	address := object{"address": "203.0.113.3"}
	l.act("demo", "", id, object{"addFloatingIp": address}).want(202)
	l.act("demo", "", id, object{"addFloatingIp": object{"address": "203.0.113.4"}}).fails(400, "already has a floating IP")
	l.act("demo", "", id, object{"addFloatingIp": object{"address": "203.0.113.9"}}).fails(404, "not found")
	a := l.do("demo", "", "GET", "/servers/detail?ip=203.0.113.3", nil).want(200)
	if at := []any{"servers", 0, "addresses", "auto_allocated_network", 1}; a.count("servers") != 1 ||
		a.text(append(at, "addr")...) != "203.0.113.3" || a.text(append(at, "OS-EXT-IPS:type")...) != "floating" {
		t.Errorf("the servers are %s", a.body)
	}
	if a := l.do("demo", "", "GET", path, nil).want(200); a.text("floating_ip", "instance_id") != string(id) {
		t.Errorf("the floating IP is %s", a.body)
	}
	if a := l.do("demo", "", "GET", "/limits", nil).want(200); a.at("limits", "absolute", "totalFloatingIpsUsed") != 2.0 {
		t.Errorf("the limits are %s", a.body)
	}
	l.act("demo", "", second, object{"removeFloatingIp": address}).fails(409, "is not associated")
	l.act("demo", "", id, object{"removeFloatingIp": address}).want(202)
	if a := l.do("demo", "", "GET", "/servers/"+string(id)+"/ips", nil).want(200); a.count("addresses", "auto_allocated_network") != 1 {
		t.Errorf("the addresses are %s", a.body)
	}
	l.do("demo", "", "DELETE", path, nil).want(202)
	l.do("demo", "", "GET", path, nil).fails(404, "not found")
}

// Two servers ask for the private network of a project that has another network, and share it.
func TestCreate_AllocatesThePrivateNetworkOnce(t *testing.T) {
	l := newLab(t)
	l.Must(&cluster.PutNetwork{Network: cluster.Network{ID: "public", Project: l.Projs["admin"], Name: "wan", Physical: "lan", External: true}})
	l.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "public4", Project: l.Projs["admin"], Network: "public", CIDR: "203.0.113.0/24",
		Pools: []cluster.AddressPool{{Start: "203.0.113.2", End: "203.0.113.4"}}}})
	both := object{"networks": []object{{"kilonova:private": true, "uuid": l.network}}}
	l.do("demo", "2.90", "POST", "/servers", l.request("s", both)).fails(400, "cannot be used with a network")
	networkOf := func(name string) cluster.NetworkID {
		id := l.create("demo", name, object{"networks": []object{{"kilonova:private": true}}})
		port, _ := l.Local().Port(l.instance(id).Ports[0])
		return port.Network
	}
	if first, second := networkOf("s"), networkOf("t"); first != second || first == l.network {
		t.Errorf("the servers are on the networks %s and %s", first, second)
	}
}

// A server's first network has no router, and the first subnet of its second network is full.
// addFloatingIp and addFixedIp take the first candidate that can be used.
func TestAddresses_AreAddedWhereTheyCanBe(t *testing.T) {
	l := newLab(t)
	demo, inner := l.Projs["demo"], cluster.NetworkID(rest.NewUUID())
	subnet := func(id cluster.SubnetID, network cluster.NetworkID, base string, last int) {
		l.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: id, Project: demo, Network: network, CIDR: base + ".0/24", Gateway: base + ".1",
			Pools: []cluster.AddressPool{{Start: base + ".2", End: fmt.Sprintf("%s.%d", base, last)}}}})
	}
	l.Must(&cluster.PutNetwork{Network: cluster.Network{ID: "public", Project: demo, Physical: "lan", External: true}})
	l.Must(&cluster.PutNetwork{Network: cluster.Network{ID: inner, Project: demo, Type: cluster.NetworkVXLAN}})
	subnet("public4", "public", "203.0.113", 9)
	subnet("a", inner, "10.5.0", 2)
	subnet("b", inner, "10.5.1", 9)
	l.Must(&cluster.PutRouter{Router: cluster.Router{ID: "r", Project: demo},
		Gateway: &cluster.GatewayChange{Network: "public", NewPort: cluster.PortIdentity{ID: "gw", MAC: "fa:00:00:00:00:01"}}})
	l.Must(&cluster.AddRouterInterface{Router: "r", Subnet: "a", NewPort: cluster.PortIdentity{ID: "in", MAC: "fa:00:00:00:00:02"}})
	id := l.server("demo", "s", object{"accessIPv6": "2001:DB8:0::1", "networks": []object{{"uuid": l.network}, {"uuid": inner}}})
	l.do("demo", "", "POST", "/os-floating-ips", nil).want(200)
	l.act("demo", "", id, object{"addFloatingIp": object{"address": "203.0.113.3"}}).want(202)
	l.act("demo", "", id, object{"addFixedIp": object{"networkId": inner}}).want(202)
	for _, filter := range []string{"ip=10.5.1.2", "access_ip_v6=2001:DB8:0::1", "uuid=" + strings.ToUpper(string(id))} {
		if a := l.do("admin", "", "GET", "/servers?all_tenants=1&"+filter, nil).want(200); a.count("servers") != 1 {
			t.Errorf("%s finds %s", filter, a.body)
		}
	}
}

// The external network has two free addresses. A request for servers with floating IPs gets all that
// it asks for, or leaves nothing behind.
func TestCreate_WithFloatingIPsIsAllOrNothing(t *testing.T) {
	l := newLab(t)
	demo := l.Projs["demo"]
	create := func(count int, networks any) *answer {
		return l.do("demo", "2.37", "POST", "/servers", object{"server": object{
			"name": "web", "imageRef": l.image, "flavorRef": nano, "networks": networks, "min_count": count, "kilonova:floating_ip": true,
			"block_device_mapping_v2": []object{{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "boot_index": -1}},
		}})
	}
	want := func(n int) {
		t.Helper()
		for path, key := range map[string]string{"/servers": "servers", "/os-floating-ips": "floating_ips", "/os-volumes": "volumes"} {
			if a := l.do("demo", "", "GET", path, nil).want(200); a.count(key) != n {
				t.Fatalf("want %d, but there are %s", n, a.body)
			}
		}
	}
	l.Must(&cluster.DeleteNetwork{ID: l.network})
	closed, _ := l.addNetwork("closed", "demo", "10.8.0.0/24")
	l.Must(&cluster.PutNetwork{Network: cluster.Network{ID: "public", Project: l.Projs["admin"], Physical: "lan", External: true}})
	l.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "public4", Project: l.Projs["admin"], Network: "public", CIDR: "203.0.113.0/24",
		Pools: []cluster.AddressPool{{Start: "203.0.113.2", End: "203.0.113.4"}}}})
	create(1, []object{{"uuid": closed}}).fails(400, "needs a network that a router")
	create(1, "none").fails(400, "needs a network that a router")
	create(3, "auto").fails(409, "No more IP addresses")
	want(0)
	l.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: demo, Limits: map[cluster.QuotaName]int64{cluster.QuotaFloatingIP: 1}}})
	create(2, "auto").fails(403, "floatingip")
	want(0)
	id := create(1, "auto").want(202).text("server", "id")
	want(1)
	a := l.do("demo", "", "GET", "/os-floating-ips", nil)
	if a.text("floating_ips", 0, "instance_id") != id || a.text("floating_ips", 0, "ip") != "203.0.113.3" {
		t.Errorf("the floating IPs are %s", a.body)
	}
	if a := l.do("demo", "", "GET", "/os-volumes", nil); a.text("volumes", 0, "displayName") != "web-disk-2" {
		t.Errorf("the volumes are %s", a.body)
	}
}
