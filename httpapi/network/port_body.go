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
// tidy: as many fields as Neutron shows, in its order.
type portBody struct {
	ID             cluster.PortID    `json:"id"`
	Name           string            `json:"name"`
	NetworkID      cluster.NetworkID `json:"network_id"`
	TenantID       cluster.ProjectID `json:"tenant_id"`
	MAC            string            `json:"mac_address"`
	AdminStateUp   bool              `json:"admin_state_up"`
	Status         string            `json:"status"`
	Device         string            `json:"device_id"`
	DeviceOwner    string            `json:"device_owner"`
	FixedIPs       []fixedIPBody     `json:"fixed_ips"`
	AddressPairs   []pairBody        `json:"allowed_address_pairs"`
	DHCPOptions    []dhcpOptionBody  `json:"extra_dhcp_opts"`
	SecurityGroups []string          `json:"security_groups"`
	Description    string            `json:"description"`
	VNICType       string            `json:"binding:vnic_type"`
	PortSecurity   bool              `json:"port_security_enabled"`
	QosPolicy      *string           `json:"qos_policy_id"`
	Tags           []string          `json:"tags"`
	CreatedAt      string            `json:"created_at"`
	UpdatedAt      string            `json:"updated_at"`
	RevisionNumber uint64            `json:"revision_number"`
	ProjectID      cluster.ProjectID `json:"project_id"`
	portDNSBody
	*bindingBody
}

func portItem(v *cluster.View, p *cluster.Port, c *rest.Caller) item {
	b := portBody{
		ID: p.ID, Name: p.Name, NetworkID: p.Network, TenantID: p.Project, MAC: p.MAC, AdminStateUp: !p.Down, Status: "DOWN",
		Device: deviceID(p), DeviceOwner: p.DeviceOwner, FixedIPs: []fixedIPBody{}, AddressPairs: pairBodies(p), DHCPOptions: dhcpOptionBodies(p),
		SecurityGroups: []string{}, Description: p.Description, VNICType: "normal", PortSecurity: p.PortSecurity, Tags: orEmpty(p.Tags),
		CreatedAt: rest.Nova(p.Created), UpdatedAt: rest.Nova(p.Updated), RevisionNumber: p.Revision, ProjectID: p.Project,
		portDNSBody: portDNS(v, p),
	}
	for _, id := range p.SecurityGroups() {
		b.SecurityGroups = append(b.SecurityGroups, string(id))
	}
	if _, active := binding(v, p); active && !p.Down {
		b.Status = "ACTIVE"
	}
	values := map[string][]string{
		"id": one(string(p.ID)), "name": one(p.Name), "network_id": one(string(p.Network)), "tenant_id": one(string(p.Project)),
		"project_id": one(string(p.Project)), "mac_address": one(p.MAC), "admin_state_up": flag(!p.Down), "status": one(b.Status),
		"device_id": one(deviceID(p)), "device_owner": one(p.DeviceOwner), "description": one(p.Description),
		"security_groups": b.SecurityGroups, "fixed_ips": nil, // a filter that a port without addresses does not pass
	}
	if c.Admin() { // others must not find out by filters either
		b.bindingBody = bindingOf(v, p)
		values["binding:host_id"] = one(b.Host)
	}
	for _, ip := range p.FixedIPs {
		b.FixedIPs = append(b.FixedIPs, fixedIPBody{string(ip.Subnet), ip.Address})
		values["fixed_ips"] = append(values["fixed_ips"], "subnet_id="+string(ip.Subnet)+",ip_address="+ip.Address)
	}
	return item{id: string(p.ID), body: b, values: values, tags: p.Tags}
}

// binding is the node that the port's instance is on, and whether the instance runs.
func binding(v *cluster.View, p *cluster.Port) (host string, active bool) {
	in, ok := v.Instance(cluster.InstanceID(p.Device))
	if !ok {
		return routerBinding(v, p)
	}
	if n, ok := v.Node(in.Node); ok {
		host = n.Name
	}
	return host, in.Status.Power == cluster.PowerRunning
}
