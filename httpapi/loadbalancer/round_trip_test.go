package loadbalancer_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// variedResource describes the requests that create a resource. Each attribute has JSON values between
// bars, of which a run picks one; an empty one leaves the attribute out. $NAME is an earlier resource's ID.
type variedResource struct {
	name, path, key string
	fixed, mutable  map[string]string
}

type choices = map[string]string

const (
	texts    = `|""|"web"|" Büro 1 "|"a\"b\\c,d"`
	booleans = `|true|false`
	tagLists = `|[]|["a"]|["a b","z"]`
)

func described(more choices) choices {
	all := choices{"name": texts, "description": texts}
	maps.Copy(all, more)
	return all
}

func balancerPart(more choices) choices {
	all := choices{"name": texts, "admin_state_up": booleans, "tags": tagLists}
	maps.Copy(all, more)
	return all
}

var variedResources = []variedResource{
	{"qos", neutron + "/qos/policies", "policy", nil, described(choices{"shared": booleans})},
	{"limit", neutron + "/qos/policies/$qos/bandwidth_limit_rules", "bandwidth_limit_rule", nil,
		choices{"max_kbps": `1|100000`, "max_burst_kbps": `|0|800`, "direction": `|"ingress"|"egress"`}},
	{"mark", neutron + "/qos/policies/$qos/dscp_marking_rules", "dscp_marking_rule", nil, choices{"dscp_mark": `0|26|56`}},
	{"scope", neutron + "/address-scopes", "address_scope", choices{"ip_version": `4`}, choices{"name": texts, "shared": booleans}},
	{"ranges", neutron + "/subnetpools", "subnetpool", choices{"shared": booleans}, choices{
		"name": `"pool"`, "description": texts, "prefixes": `["10.64.0.0/10"]|["10.64.0.0/16","172.16.0.0/12"]`,
		"address_scope_id": `|"$scope"`, "min_prefixlen": `|"16"`, "default_prefixlen": `|"24"`, "max_prefixlen": `|"28"`, "default_quota": `|1024`}},
	{"addresses", neutron + "/address-groups", "address_group",
		choices{"addresses": `|["192.0.2.7/32"]|["10.0.0.0/8","2001:db8::/32"]`}, described(nil)},
	{"group", neutron + "/security-groups", "security_group", nil, described(choices{"stateful": booleans})},
	{"any", neutron + "/security-group-rules", "security_group_rule", choices{
		"security_group_id": `"$group"`, "direction": `"ingress"`, "ethertype": `|"IPv4"`, "protocol": `|null|"0"|"6"|"tcp"|"vrrp"|"112"|"255"`,
		"remote_ip_prefix": `|"0.0.0.0/0"|"192.0.2.7/24"|"192.0.2.7/32"`, "description": texts}, nil},
	{"range", neutron + "/security-group-rules", "security_group_rule", choices{
		"security_group_id": `"$group"`, "direction": `"ingress"|"egress"`, "protocol": `"udp"|"17"|"sctp"|"dccp"`,
		"port_range_min": `1|53`, "port_range_max": `53|65534`, "remote_group_id": `|"$group"`}, nil},
	{"icmp", neutron + "/security-group-rules", "security_group_rule", choices{
		"security_group_id": `"$group"`, "direction": `"ingress"|"egress"`, "ethertype": `"IPv6"`, "protocol": `"ipv6-icmp"|"58"`,
		"port_range_min": `0|128`, "port_range_max": `|0|255`, "remote_address_group_id": `|"$addresses"`}, nil},
	{"log", neutron + "/log/logs", "log", choices{"resource_type": `"security_group"`, "event": `"DROP"`, "resource_id": `|"$group"`},
		described(choices{"enabled": booleans})},
	{"public", neutron + "/networks", "network", nil, described(choices{"router:external": `true`, "shared": booleans})},
	{"outside", neutron + "/subnets", "subnet", choices{"network_id": `"$public"`, "ip_version": `4`, "cidr": `"198.51.100.0/24"`},
		choices{"enable_dhcp": booleans}},
	{"net", neutron + "/networks", "network", choices{"provider:network_type": `"vxlan"`}, described(choices{
		"admin_state_up": booleans, "mtu": `|1300|1400`, "dns_domain": `|""|"example.org."`, "qos_policy_id": `|null|"$qos"`})},
	{"share", neutron + "/rbac-policies", "rbac_policy",
		choices{"object_type": `"network"`, "object_id": `"$net"`, "action": `"access_as_shared"`}, choices{"target_tenant": `"*"|"$other"`}},
	{"four", neutron + "/subnets", "subnet", choices{"network_id": `"$net"`, "ip_version": `4`, "cidr": `"10.2.0.0/24"`}, described(choices{
		"gateway_ip": `|"10.2.0.254"`, "enable_dhcp": booleans, "dns_nameservers": `|[]|["0.0.0.0"]|["192.0.2.9","10.2.0.53"]`,
		"allocation_pools": `|[{"start":"10.2.0.200","end":"10.2.0.250"},{"start":"10.2.0.100","end":"10.2.0.150"}]`,
		"host_routes":      `|[{"destination":"10.5.0.0/16","nexthop":"10.2.0.9"},{"destination":"0.0.0.0/0","nexthop":"192.0.2.1"}]`})},
	{"six", neutron + "/subnets", "subnet",
		choices{"network_id": `"$net"`, "ip_version": `6`, "cidr": `"2001:db8:1::/64"`, "ipv6_address_mode": `|"dhcpv6-stateful"`}, choices{
			"gateway_ip": `|null|"fe80::1"|"2001:db8:1::"`, "dns_nameservers": `|["2001:DB8:0::53","fd00::53"]`,
			"host_routes": `|[{"destination":"fd00::/8","nexthop":"fe80::2"}]`}},
	{"port", neutron + "/ports", "port", choices{"network_id": `"$net"`}, described(choices{
		"admin_state_up": booleans, "mac_address": `|"fa:16:3e:00:00:0a"`, "dns_name": `|"db"`, "security_groups": `|[]|["$group"]`,
		"fixed_ips": `|[{"subnet_id":"$four","ip_address":"10.2.0.7"},{"subnet_id":"$six","ip_address":"2001:db8:1::7"}]`,
		"allowed_address_pairs": `|[{"ip_address":"192.0.2.7/24","mac_address":"fa:16:3e:00:00:0a"}]|` +
			`[{"ip_address":"2001:DB8::9","mac_address":"fa:16:3e:00:00:0b"}]`,
		"extra_dhcp_opts": `|[{"opt_name":"tag:!ipxe,67","opt_value":"\"a b\"","ip_version":4},{"opt_name":"23","opt_value":"[fd00::1]","ip_version":6}]|` +
			`[{"opt_name":"43","opt_value":"1:4:a:0:0:1","ip_version":4},{"opt_name":"router","opt_value":"","ip_version":4}]`})},
	{"parent", neutron + "/ports", "port", choices{"network_id": `"$net"`}, choices{"port_security_enabled": booleans, "qos_policy_id": `|"$qos"`}},
	{"trunk", neutron + "/trunks", "trunk", choices{"port_id": `"$parent"`}, described(choices{"admin_state_up": booleans})},
	{"router", neutron + "/routers", "router", nil, described(choices{
		"admin_state_up": booleans, "routes": `|[{"destination":"10.9.0.0/16","nexthop":"198.51.100.9"}]`,
		"external_gateway_info": `{"network_id":"$public","enable_snat":false,"external_fixed_ips":[{"subnet_id":"$outside","ip_address":"198.51.100.5"}]}`})},
	{"floating", neutron + "/floatingips", "floatingip", choices{"floating_network_id": `"$public"`, "floating_ip_address": `|"198.51.100.77"`},
		choices{"description": texts, "port_id": `|null|"$port"`, "fixed_ip_address": ``}},
	{"forwarder", neutron + "/floatingips", "floatingip", choices{"floating_network_id": `"$public"`}, nil},
	{"forwarding", neutron + "/floatingips/$forwarder/port_forwardings", "port_forwarding", nil, choices{
		"protocol": `"tcp"|"udp"`, "internal_port_id": `"$parent"`, "internal_ip_address": ``, "description": texts,
		"external_port_range": `"80:80"|"8000:8009"`, "external_port": ``, "internal_port": `22|65535`, "internal_port_range": ``}},

	{"balancer", lbaas + "/loadbalancers", "loadbalancer", choices{"vip_subnet_id": `"$four"`, "vip_address": `|"10.2.0.8"`},
		balancerPart(choices{"description": texts, "vip_qos_policy_id": `|null|"$qos"`})},
	{"pool", lbaas + "/pools", "pool", choices{"loadbalancer_id": `"$balancer"`, "protocol": `"HTTP"|"PROXY"|"PROXYV2"`}, balancerPart(choices{
		"description": texts, "lb_algorithm": `"ROUND_ROBIN"|"LEAST_CONNECTIONS"|"SOURCE_IP"|"SOURCE_IP_PORT"`, "tls_versions": `|["TLSv1.3"]`,
		"session_persistence": `|null|{"type":"SOURCE_IP"}|{"type":"HTTP_COOKIE"}|{"type":"APP_COOKIE","cookie_name":".Session_ID$"}`})},
	{"listener", lbaas + "/listeners", "listener", choices{"loadbalancer_id": `"$balancer"`, "protocol": `"HTTP"`, "protocol_port": `1|65535`},
		balancerPart(choices{
			"description": texts, "default_pool_id": `|null|"$pool"`, "connection_limit": `|-1|0|100`,
			"allowed_cidrs": `|["192.0.2.0/24","10.0.0.0/8"]`, "insert_headers": `|{}|{"X-Forwarded-For":"True","X-Forwarded-Port":"false"}`,
			"timeout_client_data": `|0|1`, "timeout_member_data": `|0|90000`, "timeout_member_connect": `|0|1`, "timeout_tcp_inspect": `|0|50`})},
	{"member", lbaas + "/pools/$pool/members", "member",
		choices{"address": `"10.2.0.9"|"2001:DB8:1:0::9"`, "protocol_port": `80`, "subnet_id": `|"$four"`}, balancerPart(choices{
			"weight": `|0|256`, "backup": booleans, "monitor_address": `|null|"2001:DB8:1::A"`, "monitor_port": `|null|8080`})},
	{"monitor", lbaas + "/healthmonitors", "healthmonitor", choices{"pool_id": `"$pool"`, "type": `"HTTP"|"HTTPS"`}, balancerPart(choices{
		"delay": `1|60`, "timeout": `1|5`, "max_retries": `1|10`, "max_retries_down": `|1|10`, "http_method": `|"HEAD"`,
		"url_path": `|"/a%20b?c=d"`, "expected_codes": `|"200, 202"|"200-204"`, "http_version": `|1.0|1.1`, "domain_name": `|"Web.example"`})},
	{"datagrams", lbaas + "/pools", "pool", choices{"loadbalancer_id": `"$balancer"`, "protocol": `"UDP"`}, choices{"lb_algorithm": `"SOURCE_IP"`}},
	{"probe", lbaas + "/healthmonitors", "healthmonitor", choices{"pool_id": `"$datagrams"`, "type": `"UDP-CONNECT"|"TCP"|"PING"|"TLS-HELLO"`},
		choices{"delay": `5`, "timeout": `3`, "max_retries": `1`, "http_method": ``, "url_path": ``, "expected_codes": ``, "http_version": ``}},
	{"redirect", lbaas + "/l7policies", "l7policy", choices{"listener_id": `"$listener"`}, balancerPart(choices{
		"action": `"REDIRECT_PREFIX"`, "redirect_prefix": `"https://Example.org"|"http://[fd00::1]:81/a%20b"`, "redirect_http_code": `|301|308`,
		"redirect_url": ``, "redirect_pool_id": ``, "position": `|1`, "description": texts})},
	{"choice", lbaas + "/l7policies", "l7policy", choices{"listener_id": `"$listener"`}, choices{
		"action": `"REDIRECT_TO_POOL"`, "redirect_pool_id": `"$pool"`, "redirect_url": ``, "redirect_http_code": ``, "position": `|1|2`}},
	{"header", lbaas + "/l7policies/$choice/rules", "rule", nil, balancerPart(choices{
		"type": `"HEADER"`, "key": `"User-Agent"|"x_1"`, "compare_type": `"EQUAL_TO"|"STARTS_WITH"|"ENDS_WITH"|"CONTAINS"|"REGEX"`,
		"value": `"\"Bad Bot\""|"a, b"|"'a'"`, "invert": booleans})},
	{"path", lbaas + "/l7policies/$redirect/rules", "rule", nil, choices{
		"type": `"PATH"|"FILE_TYPE"|"HOST_NAME"`, "key": ``, "compare_type": `"REGEX"`, "value": `"^/[\\w.-]+$"|"\"\\.sql\""`}},
}

// referenceOnly are attributes of requests that responses show as lists of references.
var referenceOnly = []string{"loadbalancer_id", "pool_id"}

// Each network and load balancer resource is created with varied values. It must read back as it was
// written, and stay the same when a client sends back what it has read.
func TestResources_ReadBackAsWritten(t *testing.T) {
	for seed := range uint64(15) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			a, random := newAPI(t), rand.New(rand.NewPCG(seed, 0))
			ids := []string{"$other", string(a.Projs["other"])}
			for _, r := range variedResources {
				named := strings.NewReplacer(ids...)
				if r.name == "floating" {
					a.expect(200, "", "admin", "PUT", named.Replace(neutron+"/routers/$router/add_router_interface"), named.Replace(`{"subnet_id":"$four"}`))
				}
				ids = append(ids, "$"+r.name, a.roundTrip(r, random, named))
			}
		})
	}
}

// roundTrip creates, reads and updates one resource, and returns its ID.
func (a *api) roundTrip(r variedResource, random *rand.Rand, ids *strings.Replacer) string {
	written := map[string]any{}
	for _, attributes := range []choices{r.fixed, r.mutable} {
		for _, name := range slices.Sorted(maps.Keys(attributes)) {
			values := strings.Split(attributes[name], "|")
			if text := values[random.IntN(len(values))]; text != "" {
				var value any
				if err := json.Unmarshal([]byte(ids.Replace(text)), &value); err != nil {
					a.t.Fatalf("%s of %s: %v", name, r.name, err)
				}
				written[name] = value
			}
		}
	}
	id := a.exchange(201, "POST", ids.Replace(r.path), r.key, written)["id"].(string)
	path := ids.Replace(r.path) + "/" + id
	read, back := a.exchange(200, "GET", path, r.key, nil), map[string]any{}
	for name, value := range written {
		if !slices.Contains(referenceOnly, name) && !hasValue(read[name], value) {
			a.t.Errorf("%s: %s was written as %v, and reads %v", r.name, name, value, read[name])
		}
	}
	for name := range r.mutable {
		back[name] = read[name]
	}
	if len(back) > 0 {
		a.exchange(200, "PUT", path, r.key, back)
	}
	for name, value := range a.exchange(200, "GET", path, r.key, nil) {
		if name != "updated_at" && name != "revision_number" && !reflect.DeepEqual(value, read[name]) {
			a.t.Errorf("%s: sending back %v changed %s from %v to %v", r.name, back, name, read[name], value)
		}
	}
	return id
}

// hasValue reports whether a value reads as it was written. An object may have gained members.
func hasValue(read, written any) bool {
	members, isObject := written.(map[string]any)
	shown, _ := read.(map[string]any)
	for name, value := range members {
		if !reflect.DeepEqual(shown[name], value) {
			return false
		}
	}
	return isObject && shown != nil || reflect.DeepEqual(read, written)
}

// exchange sends a resource as an administrator, and returns the one in the response.
func (a *api) exchange(status int, method, path, key string, attributes map[string]any) map[string]any {
	a.t.Helper()
	var body []byte
	if attributes != nil {
		body = must(json.Marshal(map[string]any{key: attributes}))
	}
	code, answer := a.send("admin", method, path, string(body))
	var got map[string]map[string]any
	if code != status || json.Unmarshal([]byte(answer), &got) != nil {
		a.t.Fatalf("%s %s %s: %d %s", method, path, body, code, answer)
	}
	return got[key]
}
