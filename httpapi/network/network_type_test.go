package network_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// changeNode changes what the cloud's node reports about itself.
func (a *api) changeNode(change func(*cluster.Node)) {
	n, _ := a.Local().Node(a.Node.ID)
	next := n.Clone()
	change(next)
	a.Must(&cluster.UpdateNode{Node: *next})
}

func (a *api) useNeutronDefaults(on bool) {
	s := a.Local().Settings()
	s.NeutronDefaults = on
	a.Must(&cluster.PutSettings{Settings: s})
}

// segmentOf describes a network by its type, physical network, segment and MTU.
func (a *api) segmentOf(id string) string {
	a.t.Helper()
	n := a.want(200, "GET", "/v2.0/networks/"+id, "admin", "")["network"].(map[string]any)
	return fmt.Sprint(n["provider:network_type"], " ", n["provider:physical_network"], " ", n["provider:segmentation_id"], " ", n["mtu"])
}

// A request without provider attributes makes a flat network where the physical network is clear,
// unless the cluster has Neutron's defaults. In every other case it makes a private network.
func TestNetwork_TypeFollowsTheDefaults(t *testing.T) {
	a := newAPI(t)
	check := func(token, attributes, want string) {
		t.Helper()
		if got := a.segmentOf(a.network(token, attributes)); got != want {
			t.Errorf("%s {%s}: %s, want %s", token, attributes, got, want)
		}
	}
	check("demo", "", "flat lan <nil> 1500")
	a.useNeutronDefaults(true)
	check("demo", "", "vxlan <nil> 1 1450")
	check("admin", "", "vxlan <nil> 2 1450")
	check("admin", `"provider:physical_network":"lan"`, "flat lan <nil> 1500")
	check("admin", `"provider:network_type":"flat"`, "flat lan <nil> 1500")
	a.useNeutronDefaults(false)
	a.changeNode(func(n *cluster.Node) { n.Open, n.Host.Network.MTU = nil, 9000 })
	check("admin", "", "flat lan <nil> 1500")
	check("demo", "", "vxlan <nil> 3 8950")
	check("admin", `"provider:network_type":"vxlan","provider:segmentation_id":4,"mtu":1400`, "vxlan <nil> 4 1400")
	a.changeNode(func(n *cluster.Node) { n.Bridges["wan"] = "br1" })
	check("admin", "", "vxlan <nil> 5 8950")
	check("admin", `"provider:network_type":"vlan","provider:physical_network":"wan","provider:segmentation_id":4`, "vlan wan 4 1500")
	check("admin", `"provider:network_type":"vlan","provider:physical_network":"lan","provider:segmentation_id":4`, "vlan lan 4 1500")
}

// Segments are unique and fixed, and a private network's MTU fits into a tunnel.
func TestNetwork_BadSegmentsAreRefused(t *testing.T) {
	a := newAPI(t)
	const vxlan, vlan = `"provider:network_type":"vxlan"`, `"provider:network_type":"vlan"`
	id := a.network("admin", vxlan+`,"provider:segmentation_id":7`)
	a.network("admin", vlan+`,"provider:segmentation_id":7`)
	for _, x := range []struct {
		status           int
		kind, attributes string
	}{
		{409, "TunnelIdInUse", vxlan + `,"provider:segmentation_id":7`},
		{409, "VlanIdInUse", vlan + `,"provider:segmentation_id":7`},
		{400, "InvalidInput", vlan},
		{400, "InvalidInput", vlan + `,"provider:segmentation_id":4095`},
		{400, "InvalidInput", vxlan + `,"provider:segmentation_id":4294967303`},
		{400, "InvalidInput", vxlan + `,"provider:physical_network":"lan"`},
		{400, "InvalidInput", vxlan + `,"mtu":1451`},
	} {
		a.refused(x.status, x.kind, "POST", "/v2.0/networks", "admin", `{"network":{`+x.attributes+`}}`)
	}
	for _, change := range []string{vlan, `"provider:segmentation_id":8`, `"mtu":1451`} {
		a.refused(400, "InvalidInput", "PUT", "/v2.0/networks/"+id, "admin", `{"network":{`+change+`}}`)
	}
	a.changeNode(func(n *cluster.Node) { n.Host.Network.MTU = 1400 })
	a.want(200, "PUT", "/v2.0/networks/"+id, "admin", `{"network":{"name":"renamed",`+vxlan+`}}`)
}

// Two projects use the same range and the same MAC on their private networks.
func TestNetwork_PrivateNetworksMayOverlap(t *testing.T) {
	a := newAPI(t)
	a.subnet("admin", a.network("admin", ""), `"cidr":"10.0.0.0/24"`)
	a.useNeutronDefaults(true)
	const mac = `"mac_address":"02:00:00:00:00:01"`
	for _, who := range []string{"demo", "other"} {
		n := a.network(who, "")
		a.subnet(who, n, `"cidr":"10.0.0.0/24"`)
		a.port(who, n, mac)
		a.refused(409, "MacAddressInUse", "POST", "/v2.0/ports", who, fmt.Sprintf(`{"port":{"network_id":%q,%s}}`, n, mac))
		a.refused(400, "InvalidInput", "POST", "/v2.0/subnets", who, fmt.Sprintf(`{"subnet":{"network_id":%q,"cidr":"10.0.0.0/25"}}`, n))
	}
}

// Every project sees an external network, but with Neutron's defaults it can have ports there only
// if it is shared. Otherwise it can, as in the first release.
func TestPolicy_NoPortsOnAnExternalNetwork(t *testing.T) {
	a := newAPI(t)
	n := a.network("admin", `"router:external":true`)
	a.want(204, "DELETE", "/v2.0/ports/"+a.port("demo", n, "")["id"].(string), "demo", "")
	a.useNeutronDefaults(true)
	a.want(200, "GET", "/v2.0/networks/"+n, "demo", "")
	a.refused(403, "PolicyNotAuthorized", "POST", "/v2.0/ports", "demo", fmt.Sprintf(`{"port":{"network_id":%q}}`, n))
	a.want(200, "PUT", "/v2.0/networks/"+n, "admin", `{"network":{"shared":true}}`)
	a.port("demo", n, "")
}

// With Neutron's defaults, a new project's default group admits only its members, also after it was
// deleted. A change of the setting changes no existing group.
func TestSecurityGroup_DefaultFollowsTheSettingAtCreation(t *testing.T) {
	a := newAPI(t)
	closed := func(p cluster.ProjectID) bool {
		g, _ := a.Local().SecurityGroupOf(p, cluster.DefaultSecurityGroupID(p))
		members := 0
		for _, r := range a.Local().SecurityGroupRules(g) {
			if r.Direction == cluster.Ingress && r.RemoteGroup == g.ID {
				members++
			}
		}
		return members == 2 && len(a.Local().SecurityGroupRules(g)) == 4
	}
	a.useNeutronDefaults(true)
	a.Must(&cluster.PutProject{Project: cluster.Project{ID: "new", Name: "new"}})
	a.want(204, "DELETE", "/v2.0/security-groups/"+string(cluster.DefaultSecurityGroupID("new")), "admin", "")
	a.useNeutronDefaults(false)
	a.Must(&cluster.PutProject{Project: cluster.Project{ID: "later", Name: "later"}})
	if closed(a.Projs["demo"]) || !closed("new") || closed("later") {
		t.Errorf("closed before: %t, with: %t, after: %t", closed(a.Projs["demo"]), closed("new"), closed("later"))
	}
}

// Whatever the defaults, other projects list the subnets of an external network, and of no other.
func TestPolicy_ExternalSubnetsAreListed(t *testing.T) {
	a := newAPI(t)
	n := a.network("admin", `"router:external":true`)
	subnet := a.subnet("admin", n, `"cidr":"203.0.113.0/24"`)
	a.contains("demo", "subnets", subnet)
	a.useNeutronDefaults(true)
	a.contains("demo", "subnets", subnet)
	a.want(200, "PUT", "/v2.0/networks/"+n, "admin", `{"network":{"router:external":false}}`)
	a.contains("demo", "subnets", "subnets:[]")
}

// A provider network's default MTU fits the bridges, and stays 1500 on larger ones. An MTU that no
// bridge carries is refused, but a network keeps the one that it has.
func TestNetwork_MTUFollowsTheBridges(t *testing.T) {
	a := newAPI(t)
	report := func(mtu int) {
		a.changeNode(func(n *cluster.Node) { n.Host.Network.BridgeMTUs = map[string]int{"lan": mtu} })
	}
	report(9000)
	ordinary, jumbo := a.network("admin", ""), a.network("admin", `"mtu":9000`)
	report(1400)
	for id, want := range map[string]int{ordinary: 1500, jumbo: 9000, a.network("admin", ""): 1400} {
		if got := a.segmentOf(id); got != fmt.Sprint("flat lan <nil> ", want) {
			t.Errorf("got %s, want the MTU %d", got, want)
		}
	}
	a.want(400, "POST", "/v2.0/networks", "admin", `{"network":{"mtu":9000}}`)
	a.want(400, "PUT", "/v2.0/networks/"+ordinary, "admin", `{"network":{"mtu":9000}}`)
	a.want(200, "PUT", "/v2.0/networks/"+jumbo, "admin", `{"network":{"name":"renamed"}}`)
}

// A network is created with its first subnet, or not at all.
func TestNetworks_AreCreatedWithTheirFirstSubnet(t *testing.T) {
	a := newAPI(t)
	with := func(subnet string) string { return `{"name":"lan","kilonova:subnet":{` + subnet + `}}` }
	const valid = `"cidr":"10.8.0.0/24","ip_version":4`
	for subnet, status := range map[string]int{
		``: 400, `"cidr":"10.8.0.0/33"`: 400, valid + `,"colour":"red"`: 400, valid + `,"project_id":"other"`: 400,
		valid + `,"network_id":"00000000-0000-4000-8000-000000000000"`:        400,
		valid + `,"allocation_pools":[{"start":"10.9.0.2","end":"10.9.0.9"}]`: 400,
		`"cidr":"2001:db8::/64","kilonova:routable":true`:                     403,
	} {
		a.want(status, "POST", "/v2.0/networks", "demo", `{"network":`+with(subnet)+`}`)
	}
	a.want(400, "POST", "/v2.0/networks", "demo", `{"networks":[`+with(valid)+`]}`)
	a.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: a.Projs["other"], Limits: map[cluster.QuotaName]int64{cluster.QuotaSubnets: 0}}})
	a.refused(409, "OverQuota", "POST", "/v2.0/networks", "other", `{"network":`+with(valid)+`}`)
	for n := range a.Local().Networks() {
		t.Fatalf("the refusals have left %+v", n)
	}

	id := cluster.NetworkID(str(t, a.want(201, "POST", "/v2.0/networks", "demo", `{"network":`+with(valid)+`}`), "network/id"))
	subnets := slices.Collect(a.Local().SubnetsOf(id))
	if len(subnets) != 1 || subnets[0].Gateway != "10.8.0.1" || !subnets[0].DHCP || subnets[0].Project != a.Projs["demo"] {
		t.Errorf("the subnets are %+v", subnets)
	}
	a.want(400, "PUT", "/v2.0/networks/"+string(id), "demo", `{"network":`+with(`"cidr":"10.9.0.0/24"`)+`}`)
}
