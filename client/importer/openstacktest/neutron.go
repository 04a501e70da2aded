package openstacktest

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"

	"github.com/google/uuid"
)

// Self, as a rule's remote_group_id, stands for the rule's own group.
const Self = "self"

// addOwned adds an object with the attributes that Neutron's and Octavia's resources share.
func (p *Project) addOwned(kind string, parts ...Object) Object {
	shared := Object{
		"project_id": p.ID, "tenant_id": p.ID, "name": "", "description": "", "tags": []string{},
		"admin_state_up": true, "created_at": now(),
	}
	return p.add(kind, append([]Object{shared}, parts...)...)
}

// AddNetwork adds a Geneve network with the subnet PREFIX.0/24, and returns the IDs of both.
func (p *Project) AddNetwork(name, prefix string, attributes Object) (network, subnet string) {
	p.locked(func() {
		network = text(p.addOwned("networks", Object{
			"name": name, "mtu": 1442, "shared": false, "router:external": false, "port_security_enabled": true,
			"provider:network_type": "geneve",
		}, attributes), "id")
		subnet = text(p.addOwned("subnets", Object{
			"name": name, "network_id": network, "ip_version": 4, "cidr": prefix + ".0/24", "gateway_ip": prefix + ".1",
			"enable_dhcp": true, "allocation_pools": []Object{{"start": prefix + ".2", "end": prefix + ".254"}},
		}), "id")
	})
	return network, subnet
}

// AddGroup adds a security group, and returns its ID. A rule is for IPv4 ingress unless it says
// otherwise.
//
// Any project's ports may use the group, as if it were shared with each of them. It still shows
// "shared": false, because that attribute is about the token's project
// (neutron/db/securitygroups_db.py, _make_security_group_dict).
func (p *Project) AddGroup(name string, rules ...Object) (id string) {
	id = uuid.NewString()
	p.locked(func() {
		all := []Object{}
		for _, rule := range rules {
			full := p.add("security_group_rules", Object{
				"project_id": p.ID, "security_group_id": id, "direction": "ingress", "ethertype": "IPv4", "protocol": nil,
				"port_range_min": nil, "port_range_max": nil, "remote_ip_prefix": nil, "remote_group_id": nil,
			}, rule)
			if full["remote_group_id"] == Self {
				full["remote_group_id"] = id
			}
			all = append(all, full)
		}
		p.addOwned("security_groups", Object{"id": id, "name": name, "stateful": true, "shared": false, "security_group_rules": all})
	})
	return id
}

// addPort adds a port on the project's network. The ports get 10.0.0.10, 10.0.0.11 and so on.
func (p *Project) addPort(attributes Object) Object {
	address := fmt.Sprint("10.0.0.", 10+len(p.where("ports", "network_id", p.Network)))
	var random [3]byte
	_, _ = rand.Read(random[:]) // It never fails.
	return p.addOwned("ports", Object{
		"network_id": p.Network, "fixed_ips": []Object{{"subnet_id": p.Subnet, "ip_address": address}},
		"mac_address": fmt.Sprintf("fa:16:3e:%02x:%02x:%02x", random[0], random[1], random[2]),
		"device_id":   "", "device_owner": "", "port_security_enabled": true, "binding:vnic_type": "normal",
	}, attributes)
}

func addressOf(port Object) any { return port["fixed_ips"].([]Object)[0]["ip_address"] }

// neutron serves lists whose project_id filters by the owner, so that they omit what is shared with
// the project (neutron/db/securitygroups_db.py, get_security_groups).
func (c *Cloud) neutron() map[string]handler {
	const base = " /network/v2.0/"
	routes := map[string]handler{
		"GET /network/{$}": versions("v2.0"),
		"GET" + base + "service-providers": constant(Object{
			"service_providers": []Object{{"name": "ovn", "service_type": "L3_ROUTER_NAT"}},
		}),
		"GET" + base + "quotas/{id}": func(r *request) (int, any) { // neutron/conf/quota.py
			return http.StatusOK, Object{"quota": c.quota("network", r.id, Object{
				"network": 100, "subnet": 100, "subnetpool": -1, "port": 500, "router": 10, "floatingip": 50,
				"security_group": 10, "security_group_rule": 100, "rbac_policy": 10, "trunk": -1,
			})}
		},
	}
	for _, key := range strings.Fields("network subnet port router floatingip security_group security_group_rule address_group") {
		path := base + strings.ReplaceAll(key, "_", "-") + "s"
		routes["GET"+path] = c.listOwned(key + "s")
		routes["GET"+path+"/{id}"] = c.show(key+"s", key)
	}
	return routes
}

func (c *Cloud) listOwned(kind string) handler {
	return c.list(kind, "project_id", "tenant_id", "network_id", "device_id", "security_group_id", "name")
}
