package harness

import (
	"encoding/json"
	"net/http"
	"path"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
)

// NetworkAPI is the root of Neutron's API.
const NetworkAPI = "/network/v2.0/"

// NetworkResource holds the fields of Neutron's resources that the tests use.
type NetworkResource struct {
	ID       string
	MTU      int
	MAC      string `json:"mac_address"`
	Floating string `json:"floating_ip_address"`
	FixedIPs []struct {
		Address string `json:"ip_address"`
	} `json:"fixed_ips"`
}

// singular returns the key of a resource in requests to its collection, such as security-groups.
func singular(collection string) string {
	return strings.ReplaceAll(strings.TrimSuffix(collection, "s"), "-", "_")
}

// NetworkCreate creates a resource in one of Neutron's collections.
func (s *Cluster) NetworkCreate(collection string, fields Object) (made NetworkResource) {
	s.T.Helper()
	var answer map[string]json.RawMessage
	key := singular(path.Base(collection))
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: NetworkAPI + collection, Body: Object{key: fields}}, &answer, http.StatusCreated))
	s.Must(json.Unmarshal(answer[key], &made))
	return made
}

// NetworkUpdate changes a resource in one of Neutron's collections.
func (s *Cluster) NetworkUpdate(collection, id string, fields Object) {
	s.T.Helper()
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPut, Path: NetworkAPI + collection + "/" + id,
		Body: Object{singular(collection): fields}}, nil, http.StatusOK))
}

// NetworkDelete deletes a resource in one of Neutron's collections.
func (s *Cluster) NetworkDelete(collection, id string) {
	s.T.Helper()
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodDelete, Path: NetworkAPI + collection + "/" + id}, nil, http.StatusNoContent))
}

// Network is a network and its IPv4 subnet.
type Network struct {
	ID, Subnet string
	MTU        int
}

// CreateCloudResources is CreateGuestResources for a lab with an outside. The network "lan" that it
// returns is external and has DHCP, and its gateway is the outside's router.
func (s *Cluster) CreateCloudResources(image guest.Small) Network {
	s.T.Helper()
	lan := s.CreateClosedCloudResources(image)
	s.OpenDefaultGroup()
	return lan
}

// OpenDefaultGroup lets the administrator's default security group admit everything.
func (s *Cluster) OpenDefaultGroup() {
	s.T.Helper()
	var found struct{ Projects []struct{ ID string } }
	s.Must(s.Get(s.Ctx, s.Nodes[0], "/identity/v3/projects?name=admin", &found))
	for _, version := range []cluster.EtherType{cluster.IPv4, cluster.IPv6} {
		rule := Object{"security_group_id": cluster.DefaultSecurityGroupID(cluster.ProjectID(found.Projects[0].ID)), "direction": "ingress", "ethertype": version}
		request := cloud.Request{Method: http.MethodPost, Path: NetworkAPI + "security-group-rules", Body: Object{"security_group_rule": rule}}
		s.Must(s.Do(s.Ctx, s.Nodes[0], request, nil, http.StatusCreated, http.StatusConflict)) // A cluster with flat defaults has the rule.
	}
}

// BootOn boots a guest with the key pair "me" on a node and a network, and waits until it has a lease.
func (s *Cluster) BootOn(name string, on *cloud.Node, network string) *Guest {
	s.T.Helper()
	request := s.PlainServer(name)
	request["host"], request["networks"], request["key_name"] = on.Name(), []Object{{"uuid": network}}, "me"
	return s.AwaitGuest(on, s.WaitStatus(on, s.CreateServer(on, request), "ACTIVE", BootLimit))
}

// CreateClosedCloudResources is CreateCloudResources without a change of the default security group.
func (s *Cluster) CreateClosedCloudResources(image guest.Small) Network {
	s.T.Helper()
	s.createImageAndFlavors(image)
	n := s.NetworkCreate("networks", Object{"name": "lan", "shared": true, "router:external": true,
		"provider:network_type": "flat", "provider:physical_network": cloud.ProviderNetwork})
	cidr, _ := s.Lab.GuestNetwork()
	prefix := strings.TrimSuffix(cidr, "0/24")
	subnet := s.NetworkCreate("subnets", Object{"network_id": n.ID, "ip_version": 4, "cidr": cidr,
		"gateway_ip": s.Lab.Outside().Router(), "allocation_pools": []Object{{"start": prefix + "10", "end": prefix + "250"}}})
	return Network{n.ID, subnet.ID, n.MTU}
}

// NewPrivateNetwork creates a VXLAN network and a subnet with DHCP.
func (s *Cluster) NewPrivateNetwork(name, cidr string) Network {
	s.T.Helper()
	n := s.NetworkCreate("networks", Object{"name": name, "provider:network_type": "vxlan"})
	subnet := s.NetworkCreate("subnets", Object{"name": name, "network_id": n.ID, "ip_version": 4, "cidr": cidr})
	return Network{n.ID, subnet.ID, n.MTU}
}

// NewRouter creates a router with a gateway on the external network, and returns its ID.
func (s *Cluster) NewRouter(name string, external Network, subnets ...string) string {
	s.T.Helper()
	id := s.NetworkCreate("routers", Object{"name": name, "external_gateway_info": Object{"network_id": external.ID}}).ID
	for _, subnet := range subnets {
		s.RouterAction(id, "add_router_interface", Object{"subnet_id": subnet})
	}
	return id
}

// RouterAction sends an action such as add_router_interface.
func (s *Cluster) RouterAction(router, action string, body Object) {
	s.T.Helper()
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPut, Path: NetworkAPI + "routers/" + router + "/" + action, Body: body}, nil, http.StatusOK))
}

// NewFloatingIP creates a floating IP for a port.
func (s *Cluster) NewFloatingIP(external Network, port string) NetworkResource {
	s.T.Helper()
	return s.NetworkCreate("floatingips", Object{"floating_network_id": external.ID, "port_id": port})
}

// NewSecurityGroup creates a group with ingress rules, and returns its ID.
func (s *Cluster) NewSecurityGroup(name string, rules ...Object) string {
	s.T.Helper()
	id := s.NetworkCreate("security-groups", Object{"name": name}).ID
	for _, r := range rules {
		s.Admit(id, r)
	}
	return id
}

// Admit adds an ingress rule to a security group, and returns the rule's ID.
func (s *Cluster) Admit(group string, rule Object) string {
	s.T.Helper()
	rule["security_group_id"], rule["direction"] = group, "ingress"
	return s.NetworkCreate("security-group-rules", rule).ID
}

// TCPRule returns a rule for one TCP port.
func TCPRule(port int) Object {
	return Object{"protocol": "tcp", "port_range_min": port, "port_range_max": port}
}

// PortsOf lists the ports of a server or a router.
func (s *Cluster) PortsOf(device string) []NetworkResource {
	s.T.Helper()
	var list struct{ Ports []NetworkResource }
	s.Must(s.Get(s.Ctx, s.Nodes[0], NetworkAPI+"ports?device_id="+device, &list))
	return list.Ports
}
