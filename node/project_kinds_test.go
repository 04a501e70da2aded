package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/guards"
)

// projectKind is a kind of resource that a restore, an activation and a switch must bring as it was.
type projectKind struct {
	route  string // of its collection, as the guards declare it
	key    string // around its fields
	parent string // the key of the kind whose ID is in the route
	owner  string // the field that leads to the resource which a failed item names in its place

	// add and change return the fields of a request, or "" if there is nothing to use. change may make other requests instead.
	add    func(*tenant) string
	change func(*tenant, object) string
}

// projectKinds are in the order of their creation.
var projectKinds []projectKind

// These collections are not compared. The manual names those that are a project's.
var otherCollections = map[string][]string{
	"a project's, and no backup has them": {
		"/network/address-scopes", "/network/subnetpools", "/network/rbac-policies", "/network/qos/", "/network/log/", "/key-manager/",
		"/volume/snapshots", "/volume/groups", "/volume/group_snapshots", "/volume/consistencygroups", "/volume/cgsnapshots",
		"/volume/os-volume-transfer", "/volume/volume-transfers", "/cluster/server-snapshots", "/cluster/snapshot-schedules",
		"/cluster/backup-schedules",
	},
	"only brought for the servers that name them": {"/compute/flavors", "/compute/os-keypairs", "/compute/os-server-groups", "/image/images"},
	"people and their rights":                     {"/identity/", "/cluster/instances/{instance}/operators", "/cluster/tokens"},
	"other ways to the compared kinds": {
		"/compute/os-floating-ips", "/compute/os-security-groups", "/compute/os-snapshots", "/compute/os-volumes", "/compute/images/",
		"/compute/servers/{server}/metadata", "/compute/servers/{server}/os-interface", "/compute/servers/{server}/os-volume_attachments",
		"/volume/attachments", "/volume/volumes/{id}/metadata",
	},
	"the cluster's, or its jobs": {
		"/cluster/backup-targets", "/cluster/backups", "/cluster/ceph-pools", "/cluster/disk-moves", "/cluster/imports", "/cluster/rebalance",
		"/cluster/instances/{instance}/scrub", "/cluster/instances/{instance}/secure-boot-certificates", "/cluster/instances/{instance}/transfer",
		"/cluster/projects/{project}/purge",
		"/cluster/roll", "/cluster/shutdown", "/cluster/standbys", "/cluster/storage-pools", "/cluster/verification", "/cluster/webhooks",
		"/compute/os-aggregates", "/image/metadefs/", "/image/tasks", "/load-balancer/lbaas/availabilityzone", "/load-balancer/lbaas/flavor",
		"/network/agents/", "/volume/backups", "/volume/clusters", "/volume/group_types", "/volume/manageable_", "/volume/os-snapshot-manage",
		"/volume/os-volume-manage", "/volume/qos-specs", "/volume/types",
	},
}

// A collection is a route that both lists and creates. A new one must join projectKinds or otherCollections.
func TestProjectKinds_NameEveryCollection(t *testing.T) {
	declared, collections := guards.Declared(), 0
	for _, route := range declared {
		path, creates := strings.CutPrefix(route, "POST ")
		if !creates || !slices.Contains(declared, "GET "+path) {
			continue
		}
		collections++
		known := slices.ContainsFunc(projectKinds, func(k projectKind) bool { return k.route == path })
		for _, prefixes := range otherCollections {
			known = known || slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
		}
		if !known {
			t.Errorf("nothing says whether a restore or a switch of a project brings %s", path)
		}
	}
	if collections < len(projectKinds) {
		t.Errorf("only %d collections are declared", collections)
	}
}

func init() { projectKinds = slices.Concat(networkKinds(), serverKinds(), balancerKinds()) }

// with formats fields, unless a value is missing.
func with(format string, values ...any) string {
	if slices.Contains(values, any("")) {
		return ""
	}
	return fmt.Sprintf(format, values...)
}

func networkKinds() []projectKind {
	return []projectKind{{
		route: "/network/address-groups", key: "address_group",
		add: func(p *tenant) string {
			return with(`"addresses":["192.0.2.%d/32","192.0.2.%d/32"]`, p.next(), p.next())
		},
		change: func(p *tenant, o object) string {
			p.try("PUT", o.url+"/add_addresses", with(`{"addresses":["192.0.2.%d/32"]}`, p.next()))
			p.try("PUT", o.url+"/remove_addresses", with(`{"addresses":[%q]}`, o.text("addresses", 0)))
			return `"name":"NAME"`
		},
	}, {
		route: "/network/security-groups", key: "security_group",
		add:    func(p *tenant) string { return `"stateful":true` },
		change: func(p *tenant, o object) string { return `"name":"NAME"` },
	}, {
		route: "/network/security-group-rules", key: "security_group_rule", owner: "security_group_id",
		add: func(p *tenant) string {
			remote := pick(p, with(`"remote_address_group_id":%q`, p.some("address_group").id()),
				with(`"remote_group_id":%q`, p.some("security_group").id()), `"remote_ip_prefix":"198.51.100.0/24"`)
			return with(`"security_group_id":%q,"direction":"ingress","protocol":"tcp","port_range_min":%d,"port_range_max":%[2]d,%s`,
				p.some("security_group").id(), p.next(), remote)
		},
	}, {
		route: "/network/networks", key: "network",
		add: func(p *tenant) string { return `"admin_state_up":true` },
		change: func(p *tenant, o object) string {
			mtu := `"mtu":1300`
			if slices.ContainsFunc(p.objects["trunk"], func(x object) bool { return p.byID(x.text("port_id")).text("network_id") == o.id() }) {
				mtu = "" // No trunk can be created whose subports have a larger one than its parent.
			}
			return pick(p, `"name":"NAME"`, with(`"dns_domain":"d%d.example."`, p.next()), mtu)
		},
	}, {
		route: "/network/subnets", key: "subnet", owner: "network_id",
		add: func(p *tenant) string {
			return with(`"network_id":%q,"ip_version":4,"cidr":"10.%d.0.0/24"`, p.some("network").id(), p.next())
		},
		change: func(p *tenant, o object) string {
			return pick(p, with(`"dns_nameservers":["192.0.2.%d"]`, p.next()),
				with(`"host_routes":[{"destination":"172.20.0.0/16","nexthop":%q}]`, p.addressIn(o)))
		},
	}, {
		route: "/network/routers", key: "router",
		add: func(p *tenant) string { return with(`"external_gateway_info":{"network_id":%q}`, p.external) },
		change: func(p *tenant, o object) string {
			subnet := p.some("subnet")
			p.try("PUT", o.url+pick(p, "/add", "/add", "/remove")+"_router_interface", with(`{"subnet_id":%q}`, subnet.id()))
			return pick(p, `"name":"NAME"`, `"routes":[]`, `"external_gateway_info":{}`, with(`"external_gateway_info":{"network_id":%q}`, p.external),
				with(`"routes":[{"destination":"172.16.%d.0/24","nexthop":%q}]`, p.next(), p.addressIn(subnet)))
		},
	}, {
		route: "/network/ports", key: "port",
		add: func(p *tenant) string {
			subnet := p.some("subnet")
			return with(`"network_id":%q,"fixed_ips":[{"ip_address":%q}],"security_groups":[%q]`,
				subnet.text("network_id"), p.addressIn(subnet), p.some("security_group").id())
		},
		change: func(p *tenant, o object) string {
			return pick(p, with(`"security_groups":[%q]`, p.some("security_group").id()), `"security_groups":[]`,
				with(`"allowed_address_pairs":[{"ip_address":"192.0.2.%d"}]`, p.next()),
				with(`"extra_dhcp_opts":[{"opt_name":"bootfile-name","opt_value":"f%d"}]`, p.next()),
				with(`"fixed_ips":[{"ip_address":%q}]`, p.addressIn(p.byID(o.text("fixed_ips", 0, "subnet_id")))))
		},
	}, {
		route: "/network/floatingips", key: "floatingip",
		add: func(p *tenant) string {
			return with(`"floating_network_id":%q`, p.external)
		},
		change: func(p *tenant, o object) string {
			return pick(p, `"port_id":null`, with(`"port_id":%q`, p.some("port").id()))
		},
	}, {
		route: "/network/floatingips/{id}/port_forwardings", key: "port_forwarding", parent: "floatingip",
		add: func(p *tenant) string {
			port := p.some("port")
			return with(`"protocol":"tcp","internal_port_id":%q,"internal_ip_address":%q,"internal_port":%d,"external_port":%[3]d`,
				port.id(), port.text("fixed_ips", 0, "ip_address"), p.next())
		},
		change: func(p *tenant, o object) string { return with(`"external_port":%d`, p.next()) },
	}, {
		route: "/network/trunks", key: "trunk",
		add: func(p *tenant) string {
			return with(`"port_id":%q,"sub_ports":[{"port_id":%q,"segmentation_type":"vlan","segmentation_id":%d}]`,
				p.some("port").id(), p.some("port").id(), p.next())
		},
		change: func(p *tenant, o object) string {
			p.try("PUT", o.url+"/remove_subports", with(`{"sub_ports":[{"port_id":%q}]}`, o.text("sub_ports", 0, "port_id")))
			p.try("PUT", o.url+"/add_subports", with(`{"sub_ports":[{"port_id":%q,"segmentation_type":"vlan","segmentation_id":%d}]}`, p.some("port").id(), p.next()))
			return with(`"admin_state_up":%t`, pick(p, true, false))
		},
	}}
}

func serverKinds() []projectKind {
	return []projectKind{{
		route: "/volume/volumes", key: "volume",
		add:    func(p *tenant) string { return `"size":1` },
		change: func(p *tenant, o object) string { return with(`"name":"NAME","metadata":{"k":"%d"}`, p.next()) },
	}, {
		route: "/compute/servers", key: "server",
		add: func(p *tenant) string {
			subnet := p.some("subnet")
			network := pick(p, with(`{"port":%q}`, p.some("port").id()), with(`{"uuid":%q,"fixed_ip":%q}`, subnet.text("network_id"), p.addressIn(subnet)))
			return with(`"flavorRef":"s","imageRef":%q,"networks":[%s]`, p.image, network)
		},
		change: func(p *tenant, o object) string {
			p.try("PUT", o.url+"/metadata", with(`{"metadata":{"k":"%d"}}`, p.next()))
			switch pick(p, 0, 1, 2, 3) {
			case 0:
				p.try("POST", o.url+"/os-volume_attachments", with(`{"volumeAttachment":{"volumeId":%q}}`, p.some("volume").id()))
			case 1:
				p.try("DELETE", with("%s/os-volume_attachments/%s", o.url, o.text("os-extended-volumes:volumes_attached", 0, "id")), "{}")
			case 2:
				p.try("POST", o.url+"/os-interface", with(`{"interfaceAttachment":{"port_id":%q}}`, p.some("port").id()))
			case 3:
				p.try("POST", o.url+"/action", with(`{"addSecurityGroup":{"name":%q}}`, p.some("security_group").id()))
			}
			p.settle()
			return `"name":"NAME"`
		},
	}}
}

func balancerKinds() []projectKind {
	const lbaas = "/load-balancer/lbaas/"
	return []projectKind{{
		route: lbaas + "loadbalancers", key: "loadbalancer",
		add: func(p *tenant) string {
			subnet := p.some("subnet")
			return with(`"vip_subnet_id":%q,"vip_address":%q`, subnet.id(), p.addressIn(subnet))
		},
		change: func(p *tenant, o object) string {
			p.try("PUT", p.some("floatingip").url, with(`{"floatingip":{"port_id":%q}}`, o.text("vip_port_id")))
			return `"name":"NAME"`
		},
	}, {
		route: lbaas + "listeners", key: "listener", owner: "loadbalancers",
		add: func(p *tenant) string {
			return with(`"loadbalancer_id":%q,"protocol":"HTTP","protocol_port":%d`, p.some("loadbalancer").id(), p.next())
		},
		change: func(p *tenant, o object) string { return with(`"allowed_cidrs":["192.0.2.%d/32"]`, p.next()) },
	}, {
		route: lbaas + "pools", key: "pool", owner: "loadbalancers",
		add: func(p *tenant) string {
			return with(`"listener_id":%q,"protocol":"HTTP","lb_algorithm":"ROUND_ROBIN"`, p.some("listener").id())
		},
		change: func(p *tenant, o object) string { return `"lb_algorithm":"LEAST_CONNECTIONS"` },
	}, {
		route: lbaas + "pools/{pool}/members", key: "member", parent: "pool",
		add:    func(p *tenant) string { return with(`"address":%q,"protocol_port":80`, p.addressIn(p.some("subnet"))) },
		change: func(p *tenant, o object) string { return with(`"weight":%d`, p.next()) },
	}, {
		route: lbaas + "healthmonitors", key: "healthmonitor", owner: "pools",
		add: func(p *tenant) string {
			return with(`"pool_id":%q,"type":"TCP","delay":5,"timeout":2,"max_retries":2`, p.some("pool").id())
		},
		change: func(p *tenant, o object) string { return with(`"delay":%d`, p.next()) },
	}, {
		route: lbaas + "l7policies", key: "l7policy", owner: "listener_id",
		add:    func(p *tenant) string { return with(`"listener_id":%q,"action":"REJECT"`, p.some("listener").id()) },
		change: func(p *tenant, o object) string { return `"name":"NAME","position":1` },
	}, {
		route: lbaas + "l7policies/{policy}/rules", key: "rule", parent: "l7policy",
		add:    func(p *tenant) string { return `"type":"PATH","compare_type":"STARTS_WITH","value":"/LABEL"` },
		change: func(p *tenant, o object) string { return `"invert":true` },
	}}
}
