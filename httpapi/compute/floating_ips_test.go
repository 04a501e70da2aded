package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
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
