package openstacktest

import (
	"net/http"

	"github.com/google/uuid"
)

// Balancer describes a load balancer on its project's network. Each listener is for TCP, and has a
// pool with one member.
type Balancer struct {
	Name      string
	Provider  string // "amphora", its aliases "amphorav2" and "octavia", or "ovn"
	Listeners []int  // their ports
	Member    string // the ID of a port

	AllowedCIDRs []string // of each listener
	VIPGroups    []string // vip_sg_ids, from 2025.1
}

// serviceProject has Octavia's own security groups.
const serviceProject = "5e000000000000000000000000000002"

// AddBalancer adds a load balancer, and returns its ID. It fails the test for one that Octavia
// refuses (octavia/api/v2/controllers/listener.py, _validate_cidr_compatible_with_vip, and
// ovn_octavia_provider/driver.py, _check_for_allowed_cidrs).
func (p *Project) AddBalancer(b Balancer) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if b.VIPGroups != nil && p.config.Release < Epoxy || b.AllowedCIDRs != nil && (b.VIPGroups != nil || b.Provider == "ovn") {
		p.t.Fatalf("Octavia refuses the load balancer %+v", b)
	}
	id, algorithm := uuid.NewString(), "ROUND_ROBIN"
	if b.Provider == "ovn" {
		algorithm = "SOURCE_IP_PORT"
	}
	var listeners, pools []Object
	for _, port := range b.Listeners {
		pool := p.addOwned("pools", Object{"protocol": "TCP", "lb_algorithm": algorithm, "healthmonitor_id": nil})
		p.addOwned("members", Object{
			"pool_id": pool["id"], "address": addressOf(p.find("ports", b.Member)), "protocol_port": port,
			"subnet_id": p.Subnet, "weight": 1,
		})
		listener := p.addOwned("listeners", Object{
			"protocol": "TCP", "protocol_port": port, "default_pool_id": pool["id"], "allowed_cidrs": b.AllowedCIDRs,
			"connection_limit": -1, "timeout_client_data": 50000, "timeout_member_data": 50000,
			"timeout_member_connect": 5000, "timeout_tcp_inspect": 0, "l7policies": []Object{},
		})
		listeners, pools = append(listeners, Object{"id": listener["id"]}), append(pools, Object{"id": pool["id"]})
	}
	vip := p.addPort(p.vipPort(id, b))
	balancer := p.addOwned("loadbalancers", Object{
		"id": id, "name": b.Name, "provider": b.Provider, "provisioning_status": "ACTIVE", "listeners": listeners, "pools": pools,
		"vip_address": addressOf(vip), "vip_port_id": vip["id"], "vip_subnet_id": p.Subnet, "vip_network_id": p.Network,
	})
	if p.config.Release >= Epoxy { // octavia/api/v2/types/load_balancer.py, LoadBalancerResponse
		balancer["vip_sg_ids"] = append([]string{}, b.VIPGroups...)
	}
	return id
}

// vipPort follows ovn_octavia_provider/helper.py, create_vip_port, and for the amphora driver
// octavia/network/drivers/neutron/allowed_address_pairs.py: allocate_vip and update_vip_sg.
func (p *Project) vipPort(id string, b Balancer) Object {
	if b.Provider == "ovn" {
		port := Object{"name": "ovn-lb-vip-" + id, "security_groups": []string{p.DefaultGroup}}
		if p.config.Release >= Epoxy {
			port["device_id"], port["device_owner"] = "lb-"+id, "ovn-lb:vip"
		}
		return port
	}
	own := p.addOwned("security_groups", Object{
		"name": "lb-" + id, "project_id": serviceProject, "tenant_id": serviceProject, "security_group_rules": []Object{},
	})
	return Object{
		"name": "octavia-lb-" + id, "device_id": "lb-" + id, "device_owner": "Octavia", "admin_state_up": false,
		"security_groups": append([]string{text(own, "id")}, b.VIPGroups...),
	}
}

func (c *Cloud) octavia() map[string]handler {
	const base = "GET /load-balancer/v2.0/lbaas/"
	return map[string]handler{
		"GET /load-balancer/{$}": versions("v2.0"),
		base + "loadbalancers":   c.listOwned("loadbalancers"),
		base + "listeners/{id}":  c.show("listeners", "listener"),
		base + "pools/{id}":      c.show("pools", "pool"),
		base + "pools/{id}/members": func(r *request) (int, any) {
			return http.StatusOK, Object{"members": c.where("members", "pool_id", r.id)}
		},
		base + "quotas/{id}": func(r *request) (int, any) { // octavia/api/v2/controllers/base.py, _get_db_quotas
			return http.StatusOK, Object{"quota": c.quota("load-balancer", r.id, Object{
				"load_balancer": -1, "listener": -1, "member": -1, "pool": -1, "health_monitor": -1, "l7policy": -1, "l7rule": -1,
			})}
		},
	}
}
