package network

import (
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var floatingIPAttributes = []string{
	"floating_network_id", "subnet_id", "floating_ip_address", "port_id", "fixed_ip_address", "description", "tags", "tenant_id", "project_id",
	"dns_name", "dns_domain", "qos_policy_id",
}

func (s *server) floatingIPRoutes(r chi.Router) {
	r.Get("/floatingips", handle(http.StatusOK, s.listFloatingIPs))
	r.Post("/floatingips", handle(http.StatusCreated, s.createFloatingIPs))
	r.Get("/floatingips/{id}", handle(http.StatusOK, s.showFloatingIP))
	r.Put("/floatingips/{id}", handle(http.StatusOK, s.updateFloatingIP))
	r.Delete("/floatingips/{id}", handle(http.StatusNoContent, s.deleteFloatingIP))
	r.Get("/floatingip-pools", handle(http.StatusOK, s.listFloatingIPPools))
	s.tagRoutes(r, "/floatingips", func(r *http.Request, _ *rest.Caller) ([]string, error) {
		_, f, err := s.pathFloatingIP(r)
		if err != nil {
			return nil, err
		}
		return f.Tags, nil
	}, func(r *http.Request, c *rest.Caller, change func([]string) []string) error {
		_, err := s.changeFloatingIP(r, c, func(_ *cluster.View, f *cluster.FloatingIP) error { f.Tags = change(f.Tags); return nil })
		return err
	})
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
		Forwardings: []forwardingBody{}, Tags: orEmpty(f.Tags),
		CreatedAt: rest.Nova(f.Created), UpdatedAt: rest.Nova(f.Updated), RevisionNumber: f.Revision,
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

func (s *server) showFloatingIP(r *http.Request) (any, error) {
	v, f, err := s.pathFloatingIP(r)
	if err != nil {
		return nil, err
	}
	return show(r, "floatingip", floatingIPItem(v, f))
}

func (s *server) createFloatingIPs(r *http.Request) (any, error) {
	v, c, err := s.l3Member(r)
	if err != nil {
		return nil, err
	}
	all, many, err := objects(r, "floatingip", floatingIPAttributes)
	if err != nil {
		return nil, err
	}
	var puts []cluster.Op
	for _, a := range all {
		put, err := newFloatingIP(v, c, a)
		if err != nil {
			return nil, err
		}
		puts = append(puts, put)
	}
	return s.create(r, creation{
		name: "floatingip", many: many, puts: puts, fail: l3Refusal,
		undo: func(id string) cluster.Op { return &cluster.DeleteFloatingIP{ID: cluster.FloatingIPID(id)} },
		show: func(id string) (any, error) {
			v, err := rest.View(r, s.Backend)
			if err != nil {
				return nil, err
			}
			f, err := findFloatingIP(v, c, id)
			if err != nil {
				return nil, err
			}
			return floatingIPItem(v, f).body, nil
		},
	})
}

func newFloatingIP(v *cluster.View, c *rest.Caller, a attributes) (*cluster.PutFloatingIP, error) {
	port := newPortIdentity()
	f := cluster.FloatingIP{ID: cluster.FloatingIPID(rest.NewUUID()), Port: port.ID}
	var network, subnet string
	var err error
	f.Project, err = a.owner(c)
	if err := firstError(err, a.required("floating_network_id"), a.text("floating_network_id", &network, maxName),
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
	if err := applyFloatingIP(v, c, a, &f); err != nil {
		return nil, err
	}
	return &cluster.PutFloatingIP{FloatingIP: f, Subnet: cluster.SubnetID(subnet), MAC: port.MAC}, nil
}

// applyFloatingIP reads the attributes that can be updated.
func applyFloatingIP(v *cluster.View, c *rest.Caller, a attributes, f *cluster.FloatingIP) error {
	target := string(f.Target)
	if err := firstError(a.text("description", &f.Description, maxDescription), read(a, "tags", &f.Tags),
		a.text("port_id", &target, maxName), a.onlyUnset("dns_name", "dns_domain", "qos_policy_id")); err != nil {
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

func (s *server) updateFloatingIP(r *http.Request) (any, error) {
	_, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, "floatingip", floatingIPAttributes)
	if err != nil {
		return nil, err
	}
	if err := a.readOnly("floating_network_id", "subnet_id", "floating_ip_address", "tenant_id", "project_id"); err != nil {
		return nil, err
	}
	if len(a) == 0 { // old clients disassociate with an empty object
		a["port_id"] = []byte("null")
	}
	return s.changeFloatingIP(r, c, func(v *cluster.View, f *cluster.FloatingIP) error { return applyFloatingIP(v, c, a, f) })
}

// changeFloatingIP changes the floating IP of the path, and replies with it.
func (s *server) changeFloatingIP(r *http.Request, c *rest.Caller, change func(*cluster.View, *cluster.FloatingIP) error) (any, error) {
	_, err := rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		f, err := findFloatingIP(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, err
		}
		put := &cluster.PutFloatingIP{FloatingIP: *f.Clone()}
		put.FloatingIP.Forwardings = nil
		return put, firstError(checkRevision(r, v, f.Revision), change(v, &put.FloatingIP))
	})
	if err != nil {
		return nil, l3Refusal(err)
	}
	return s.showFloatingIP(r)
}

func (s *server) deleteFloatingIP(r *http.Request) (any, error) {
	c, err := mayAct(r)
	if err != nil {
		return nil, err
	}
	_, err = rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		f, err := findFloatingIP(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, unlessRepeated(r, v, err)
		}
		op, err := f.DeleteCommand()
		return op, firstError(checkRevision(r, v, f.Revision), err)
	})
	return nil, l3Refusal(err)
}
