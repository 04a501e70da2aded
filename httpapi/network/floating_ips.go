package network

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var floatingIPAttributes = []string{
	"floating_network_id", "subnet_id", "floating_ip_address", "port_id", "fixed_ip_address", "description", "tags",
	"dns_name", "dns_domain", "qos_policy_id",
}

func (s *server) floatingIPRoutes(r chi.Router) {
	type fip = cluster.FloatingIP
	floatingIPs := &collection[fip]{
		server: s, path: "/floatingips", name: "floatingip",
		attributes: floatingIPAttributes, fixed: []string{"floating_network_id", "subnet_id", "floating_ip_address"},
		head:   func(f *fip) recordHead { return recordHead{string(f.ID), f.Project, f.Revision} },
		item:   func(v *cluster.View, _ *rest.Caller, f *fip) item { return floatingIPItem(v, f) },
		tags:   func(f *fip) *[]string { return &f.Tags },
		blank:  func(id string, p cluster.ProjectID) *fip { return &fip{ID: cluster.FloatingIPID(id), Project: p} },
		put:    putFloatingIP,
		delete: func(id string, _ uint64) cluster.Op { return &cluster.DeleteFloatingIP{ID: cluster.FloatingIPID(id)} },
		overrides: overrides[fip]{
			list: s.listFloatingIPs, lookUp: findFloatingIP, clone: (*fip).Clone,
			build: buildFloatingIP,
			prepare: func(_ *rest.Caller, a attributes) error {
				if len(a) == 0 { // Old clients disassociate with an empty object.
					a["port_id"] = []byte("null")
				}
				return nil
			},
			deletion: s.deleteFloatingIP,
		},
	}
	floatingIPs.routes(r)
	r.Get("/floatingip-pools", handle(http.StatusOK, s.listFloatingIPPools))
}

// floatingIPBody is what clients see.
type floatingIPBody struct {
	ID             cluster.FloatingIPID `json:"id"`
	TenantID       cluster.ProjectID    `json:"tenant_id"`
	Address        string               `json:"floating_ip_address"`
	Network        cluster.NetworkID    `json:"floating_network_id"`
	Router         *cluster.RouterID    `json:"router_id"`
	Port           *cluster.PortID      `json:"port_id"`
	FixedAddress   *string              `json:"fixed_ip_address"`
	Status         string               `json:"status"`
	Description    string               `json:"description"`
	PortDetails    map[string]any       `json:"port_details"`
	Forwardings    []forwardingBody     `json:"port_forwardings"`
	QosPolicy      *cluster.QoSPolicyID `json:"qos_policy_id"`
	NetworkQos     *cluster.QoSPolicyID `json:"qos_network_policy_id"`
	DNSName        string               `json:"dns_name"`
	DNSDomain      string               `json:"dns_domain"`
	Tags           []string             `json:"tags"`
	CreatedAt      string               `json:"created_at"`
	UpdatedAt      string               `json:"updated_at"`
	RevisionNumber uint64               `json:"revision_number"`
	ProjectID      cluster.ProjectID    `json:"project_id"`
}

func floatingIPItem(v *cluster.View, f *cluster.FloatingIP) item {
	b := floatingIPBody{
		ID: f.ID, TenantID: f.Project, ProjectID: f.Project, Address: f.Address, Network: f.Network, Router: orNull(f.Router),
		Port: orNull(f.Target), FixedAddress: orNull(f.FixedAddress), Status: "DOWN", Description: f.Description,
		Forwardings: []forwardingBody{}, Tags: orEmpty(f.Tags), QosPolicy: orNull(f.QoSPolicy), NetworkQos: qosOfNetwork(v, f.Network),
		CreatedAt: rest.Nova(f.Created), UpdatedAt: rest.Nova(f.Updated), RevisionNumber: f.Revision,
		DNSName: f.DNSName, DNSDomain: floatingDomain(v, f),
	}
	if r, ok := v.Router(f.Router); ok && !r.Down {
		b.Status = "ACTIVE"
	}
	if p, ok := v.Port(f.Target); ok {
		b.PortDetails = map[string]any{"name": p.Name, "network_id": p.Network, "mac_address": p.MAC, "admin_state_up": !p.Down,
			"status": "DOWN", "device_id": deviceID(p), "device_owner": p.DeviceOwner}
		if _, active := binding(v, p); active && !p.Down {
			b.PortDetails["status"] = "ACTIVE"
		}
	}
	for _, x := range f.Forwardings {
		b.Forwardings = append(b.Forwardings, forwardingOf(x))
	}
	return item{id: string(f.ID), body: b, tags: f.Tags, values: map[string][]string{
		"tenant_id": one(string(f.Project)), "project_id": one(string(f.Project)), "floating_ip_address": one(f.Address),
		"port_id": one(string(f.Target)), "router_id": one(string(f.Router)), "fixed_ip_address": one(f.FixedAddress),
	}}
}

func findFloatingIP(v *cluster.View, c *rest.Caller, id string) (*cluster.FloatingIP, error) {
	f, ok := v.FloatingIP(cluster.FloatingIPID(id))
	if !ok || !c.Sees(f.Project) {
		return nil, &rest.HTTPError{Status: http.StatusNotFound, Code: cluster.NotFound, Type: "FloatingIPNotFound",
			Message: "Floating IP " + clip(id) + " could not be found"}
	}
	return f, nil
}

// pathFloatingIP finds the floating IP that the request's path names.
func (s *server) pathFloatingIP(r *http.Request) (*cluster.View, *cluster.FloatingIP, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, nil, err
	}
	f, err := findFloatingIP(v, c, chi.URLParam(r, "id"))
	return v, f, err
}

func (s *server) listFloatingIPs(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	return listRecords(r, "floatingips", records[*cluster.FloatingIP]{
		all:  v.FloatingIPs(),
		id:   func(x *cluster.FloatingIP) string { return string(x.ID) },
		sees: func(x *cluster.FloatingIP) bool { return c.Sees(x.Project) },
		item: func(x *cluster.FloatingIP) item { return floatingIPItem(v, x) },
		quick: map[string]func(*cluster.FloatingIP) string{
			"floating_ip_address": func(x *cluster.FloatingIP) string { return x.Address },
			"port_id":             func(x *cluster.FloatingIP) string { return string(x.Target) },
			"project_id":          func(x *cluster.FloatingIP) string { return string(x.Project) },
			"tenant_id":           func(x *cluster.FloatingIP) string { return string(x.Project) },
		},
	})
}

// listFloatingIPPools lists the IPv4 subnets of the caller's external networks.
func (s *server) listFloatingIPPools(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	var items []item
	for n := range v.Networks() {
		if !mayUseExternal(v, c, n) {
			continue
		}
		for sub := range v.SubnetsOf(n.ID) {
			if !strings.Contains(sub.CIDR, ":") {
				items = append(items, item{id: string(sub.ID), values: map[string][]string{}, body: map[string]any{
					"subnet_id": sub.ID, "subnet_name": sub.Name, "network_id": n.ID, "cidr": sub.CIDR,
					"tenant_id": c.ProjectID(), "project_id": c.ProjectID(),
				}})
			}
		}
	}
	return list(r, "floatingip_pools", items)
}

// putFloatingIP returns the command that updates a floating IP. Port forwardings have their own commands.
func putFloatingIP(f *cluster.FloatingIP) cluster.Op {
	put := &cluster.PutFloatingIP{FloatingIP: *f}
	put.FloatingIP.Forwardings = nil
	return put
}

// buildFloatingIP reads the attributes of a request into a command.
func buildFloatingIP(_ *http.Request, v *cluster.View, c *rest.Caller, a attributes, f *cluster.FloatingIP) (cluster.Op, error) {
	if f.Revision != 0 {
		err := applyFloatingIP(v, c, a, f)
		return putFloatingIP(f), err
	}
	port := newPortIdentity()
	f.Port = port.ID
	var network, subnet string
	if err := firstError(a.required("floating_network_id"), a.text("floating_network_id", &network, maxName),
		a.text("subnet_id", &subnet, maxName), a.ipAddress("floating_ip_address", &f.Address)); err != nil {
		return nil, err
	}
	n, err := externalNetwork(v, c, network, "floatingip")
	if err != nil {
		return nil, err
	}
	if f.Address != "" && !c.Sees(n.Project) {
		return nil, deniedAttribute("create_floatingip", "floating_ip_address")
	}
	f.Network = n.ID
	if err := applyFloatingIP(v, c, a, f); err != nil {
		return nil, err
	}
	return &cluster.PutFloatingIP{FloatingIP: *f, Subnet: cluster.SubnetID(subnet), MAC: port.MAC}, nil
}

// applyFloatingIP reads the attributes that can be updated.
func applyFloatingIP(v *cluster.View, c *rest.Caller, a attributes, f *cluster.FloatingIP) error {
	target := string(f.Target)
	if err := firstError(a.text("description", &f.Description, maxDescription), read(a, "tags", &f.Tags),
		a.text("port_id", &target, maxName), applyFloatingDNS(v, a, f), readQoSPolicy(v, c, a, &f.QoSPolicy)); err != nil {
		return err
	}
	if target != string(f.Target) {
		f.Target, f.FixedAddress = cluster.PortID(target), ""
	}
	if target != "" && (a.has("port_id") || a.has("fixed_ip_address")) {
		if _, err := ownPort(v, c, target, "floatingip"); err != nil {
			return err
		}
	}
	return a.ipAddress("fixed_ip_address", &f.FixedAddress)
}

func (s *server) deleteFloatingIP(r *http.Request) (any, error) {
	return nil, s.remove(r, func(v *cluster.View, c *rest.Caller) (removal, error) {
		f, err := findFloatingIP(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return removal{}, err
		}
		op, err := f.DeleteCommand() // It carries the revision itself.
		return removal{revision: f.Revision, op: op}, cmp.Or(checkRevision(r, v, f.Revision), err)
	})
}
