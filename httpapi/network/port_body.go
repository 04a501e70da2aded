package network

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

type fixedIPBody struct {
	Subnet  string `json:"subnet_id,omitempty"`
	Address string `json:"ip_address,omitempty"`
}

// portBody is what clients see.
type portBody struct {
	ID             cluster.PortID            `json:"id"`
	Name           string                    `json:"name"`
	NetworkID      cluster.NetworkID         `json:"network_id"`
	TenantID       cluster.ProjectID         `json:"tenant_id"`
	MAC            string                    `json:"mac_address"`
	AdminStateUp   bool                      `json:"admin_state_up"`
	Status         string                    `json:"status"`
	Device         string                    `json:"device_id"`
	DeviceOwner    string                    `json:"device_owner"`
	FixedIPs       []fixedIPBody             `json:"fixed_ips"`
	AddressPairs   []pairBody                `json:"allowed_address_pairs"`
	DHCPOptions    []dhcpOptionBody          `json:"extra_dhcp_opts"`
	SecurityGroups []cluster.SecurityGroupID `json:"security_groups"`
	Description    string                    `json:"description"`
	VNICType       string                    `json:"binding:vnic_type"`
	PortSecurity   bool                      `json:"port_security_enabled"`
	QosPolicy      *cluster.QoSPolicyID      `json:"qos_policy_id"`
	NetworkQos     *cluster.QoSPolicyID      `json:"qos_network_policy_id"`
	TrunkDetails   *trunkDetails             `json:"trunk_details,omitempty"`
	Tags           []string                  `json:"tags"`
	CreatedAt      string                    `json:"created_at"`
	UpdatedAt      string                    `json:"updated_at"`
	RevisionNumber uint64                    `json:"revision_number"`
	ProjectID      cluster.ProjectID         `json:"project_id"`
	Observed       []string                  `json:"kilonova:observed_addresses,omitempty"`
	Model          string                    `json:"kilonova:nic_model,omitempty"`

	ReachHosts  bool `json:"kilonova:reach_hosts,omitempty"`
	OpenIngress bool `json:"kilonova:open_ingress,omitempty"`
	portDNSBody
	*bindingBody
}

func portItem(v *cluster.View, p *cluster.Port, c *rest.Caller) item {
	render := portRenderer{view: v, admin: c.Admin()}
	return render.item(p)
}

// portRenderer renders the ports of one response.
type portRenderer struct {
	view  *cluster.View
	admin bool

	// defaultGroups remembers the default security group of each project, whose ID is a hash.
	defaultGroups map[cluster.ProjectID][]cluster.SecurityGroupID
}

func (r *portRenderer) securityGroups(p *cluster.Port) []cluster.SecurityGroupID {
	switch {
	case !p.PortSecurity || p.NoGroups:
		return []cluster.SecurityGroupID{}
	case len(p.Groups) > 0:
		return p.Groups
	case r.defaultGroups == nil:
		r.defaultGroups = map[cluster.ProjectID][]cluster.SecurityGroupID{}
	}
	if r.defaultGroups[p.Project] == nil {
		r.defaultGroups[p.Project] = p.SecurityGroups()
	}
	return r.defaultGroups[p.Project]
}

func (r *portRenderer) item(p *cluster.Port) item {
	b := &portBody{
		ID: p.ID, Name: p.Name, NetworkID: p.Network, TenantID: p.Project, MAC: p.MAC, AdminStateUp: !p.Down, Status: "DOWN",
		Device: deviceID(p), DeviceOwner: p.DeviceOwner, FixedIPs: []fixedIPBody{}, AddressPairs: pairBodies(p), DHCPOptions: dhcpOptionBodies(p),
		SecurityGroups: r.securityGroups(p), Description: p.Description, VNICType: vnicType(p), PortSecurity: p.PortSecurity, Tags: orEmpty(p.Tags),
		CreatedAt: rest.Nova(p.Created), UpdatedAt: rest.Nova(p.Updated), RevisionNumber: p.Revision, ProjectID: p.Project,
		portDNSBody: portDNS(r.view, p), TrunkDetails: trunkDetailsOf(r.view, p), Observed: r.view.ObservedAddresses(p.ID),
		QosPolicy: orNull(p.QoSPolicy), NetworkQos: qosOfNetwork(r.view, p.Network), Model: p.Model,
		ReachHosts: r.view.HasGrant(cluster.GrantReachHosts, string(p.ID)), OpenIngress: r.view.HasGrant(cluster.GrantOpenIngress, string(p.ID)),
	}
	host, active := binding(r.view, p)
	if active && !p.Down {
		b.Status = "ACTIVE"
	}
	if r.admin {
		b.bindingBody = bindingOf(r.view, p, host)
	}
	for _, ip := range rest.ShownAddresses(p) {
		b.FixedIPs = append(b.FixedIPs, fixedIPBody{string(ip.Subnet), ip.Address})
	}
	return item{id: string(p.ID), body: b, describe: b.values, tags: p.Tags}
}

// values returns what filters and sort keys look at.
func (b *portBody) values() map[string][]string {
	values := map[string][]string{
		"id": one(string(b.ID)), "name": one(b.Name), "network_id": one(string(b.NetworkID)), "tenant_id": one(string(b.ProjectID)),
		"project_id": one(string(b.ProjectID)), "mac_address": one(b.MAC), "admin_state_up": flag(b.AdminStateUp), "status": one(b.Status),
		"device_id": one(b.Device), "device_owner": one(b.DeviceOwner), "description": one(b.Description),
		"security_groups": nil, "fixed_ips": nil, // filters that a port without any does not pass
	}
	if b.bindingBody != nil { // Only administrators may filter by it.
		values["binding:host_id"] = one(b.Host)
	}
	for _, id := range b.SecurityGroups {
		values["security_groups"] = append(values["security_groups"], string(id))
	}
	for _, ip := range b.FixedIPs {
		values["fixed_ips"] = append(values["fixed_ips"], "subnet_id="+ip.Subnet+",ip_address="+ip.Address)
	}
	return values
}

// binding is the node that the port's instance is on, and whether the instance runs.
func binding(v *cluster.View, p *cluster.Port) (host string, active bool) {
	in, ok := v.InstanceBehind(p)
	if !ok {
		return routerBinding(v, p)
	}
	if n, ok := v.Node(in.Node); ok {
		host = n.Name
	}
	if p.Device != string(in.ID) && !hasNetwork(v, host, p.Network) { // a subport that was added later
		return host, false
	}
	return host, in.Status.Power == cluster.PowerRunning
}
