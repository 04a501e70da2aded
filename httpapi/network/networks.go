package network

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// The bounds of texts and of an MTU (RFC 791 asks every link for 68 bytes).
const (
	maxName        = 255
	maxDescription = 255
	defaultMTU     = 1500
	minMTU         = 68
	maxMTU         = 65535
)

var networkAttributes = []string{
	"name", "description", "admin_state_up", "shared", "router:external", "mtu", "port_security_enabled", "tenant_id", "project_id",
	"provider:network_type", "provider:physical_network", "provider:segmentation_id", "segments", "is_default", "availability_zone_hints",
	"dns_domain",
}

var networkErrors = map[cluster.Code]string{cluster.Conflict: "NetworkInUse"}

func (s *server) networkRoutes(r chi.Router) {
	r.Get("/networks", handle(http.StatusOK, s.listNetworks))
	r.Post("/networks", handle(http.StatusCreated, s.createNetworks))
	r.Get("/networks/{id}", handle(http.StatusOK, s.showNetwork))
	r.Put("/networks/{id}", handle(http.StatusOK, s.updateNetwork))
	r.Delete("/networks/{id}", handle(http.StatusNoContent, s.deleteNetwork))
	s.tagRoutes(r, "/networks", func(r *http.Request, c *rest.Caller) ([]string, error) {
		v, err := rest.View(r, s.Backend)
		if err != nil {
			return nil, err
		}
		n, err := findNetwork(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, err
		}
		return n.Tags, nil
	}, func(r *http.Request, c *rest.Caller, change func([]string) []string) error {
		_, err := s.changeNetwork(r, c, func(_ *cluster.View, n *cluster.Network) error { n.Tags = change(n.Tags); return nil })
		return err
	})
}

// networkBody is what clients see.
// tidy: as many fields as Neutron shows, in its order.
type networkBody struct {
	ID             cluster.NetworkID  `json:"id"`
	Name           string             `json:"name"`
	TenantID       cluster.ProjectID  `json:"tenant_id"`
	AdminStateUp   bool               `json:"admin_state_up"`
	MTU            int                `json:"mtu"`
	Status         string             `json:"status"`
	Subnets        []cluster.SubnetID `json:"subnets"`
	Shared         bool               `json:"shared"`
	ZoneHints      []string           `json:"availability_zone_hints"`
	Zones          []string           `json:"availability_zones"`
	Scope4         *string            `json:"ipv4_address_scope"`
	Scope6         *string            `json:"ipv6_address_scope"`
	External       bool               `json:"router:external"`
	Description    string             `json:"description"`
	PortSecurity   bool               `json:"port_security_enabled"`
	QosPolicy      *string            `json:"qos_policy_id"`
	Tags           []string           `json:"tags"`
	CreatedAt      string             `json:"created_at"`
	UpdatedAt      string             `json:"updated_at"`
	RevisionNumber uint64             `json:"revision_number"`
	ProjectID      cluster.ProjectID  `json:"project_id"`
	DNSDomain      string             `json:"dns_domain"`
	Default        *bool              `json:"is_default,omitempty"` // only of external networks
	*providerBody
}

func networkItem(v *cluster.View, n *cluster.Network, c *rest.Caller) item {
	return networkItemIn(v, n, c, zones(v))
}

// networkItemIn is networkItem for lists, which find the availability zones once.
func networkItemIn(v *cluster.View, n *cluster.Network, c *rest.Caller, zones []string) item {
	b := networkBody{
		ID: n.ID, Name: n.Name, TenantID: n.Project, ProjectID: n.Project, AdminStateUp: !n.Down, MTU: n.MTU, Status: "ACTIVE",
		Subnets: []cluster.SubnetID{}, Shared: v.IsSharedWith(c.ProjectID(), n), ZoneHints: orEmpty(n.ZoneHints), Zones: zones, External: n.External,
		Description: n.Description, PortSecurity: n.PortSecurity, Tags: orEmpty(n.Tags),
		CreatedAt: rest.Nova(n.Created), UpdatedAt: rest.Nova(n.Updated), RevisionNumber: n.Revision,
		Scope4: scopeOf(v, n, 4), Scope6: scopeOf(v, n, 6), DNSDomain: n.DNSDomain,
	}
	if n.External {
		b.Default = &n.Default
	}
	if n.Down {
		b.Status = "DOWN"
	}
	for sub := range v.SubnetsOf(n.ID) {
		b.Subnets = append(b.Subnets, sub.ID)
	}
	values := map[string][]string{
		"id": one(string(n.ID)), "name": one(n.Name), "tenant_id": one(string(n.Project)), "project_id": one(string(n.Project)),
		"admin_state_up": flag(!n.Down), "status": one(b.Status), "shared": flag(b.Shared), "router:external": flag(n.External),
		"description": one(n.Description), "port_security_enabled": flag(n.PortSecurity), "mtu": one(strconv.Itoa(n.MTU)),
		"is_default": flag(n.Default),
	}
	if c.Admin() { // others must not find it out by filters either
		b.providerBody = providerOf(n, values)
	}
	return item{id: string(n.ID), body: b, tags: n.Tags, values: values}
}

func seesNetwork(v *cluster.View, c *rest.Caller, n *cluster.Network) bool {
	return c.Sees(n.Project) || v.IsSharedWith(c.ProjectID(), n) || v.IsExternalFor(c.ProjectID(), n)
}

func (s *server) listNetworks(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	return replyNetworks(r, v, c, func(x *cluster.Network) bool { return seesNetwork(v, c, x) })
}

// replyNetworks lists those of the networks that sees selects.
func replyNetworks(r *http.Request, v *cluster.View, c *rest.Caller, sees func(*cluster.Network) bool) (any, error) {
	allZones := zones(v)
	return listRecords(r, "networks", records[*cluster.Network]{
		all:  v.Networks(),
		id:   func(x *cluster.Network) string { return string(x.ID) },
		sees: sees,
		item: func(x *cluster.Network) item { return networkItemIn(v, x, c, allZones) },
		quick: map[string]func(*cluster.Network) string{
			"name":       func(x *cluster.Network) string { return x.Name },
			"project_id": func(x *cluster.Network) string { return string(x.Project) },
			"tenant_id":  func(x *cluster.Network) string { return string(x.Project) },
		},
	})
}

func (s *server) showNetwork(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	n, err := findNetwork(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	return show(r, "network", networkItem(v, n, c))
}

func findNetwork(v *cluster.View, c *rest.Caller, id string) (*cluster.Network, error) {
	n, ok := v.Network(cluster.NetworkID(id))
	if !ok || !seesNetwork(v, c, n) {
		return nil, missing("Network", id)
	}
	return n, nil
}

func (s *server) createNetworks(r *http.Request) (any, error) {
	v, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	all, many, err := objects(r, "network", networkAttributes)
	if err != nil {
		return nil, err
	}
	var puts []cluster.Op
	for _, a := range all {
		n := cluster.Network{ID: cluster.NetworkID(rest.NewUUID()), PortSecurity: true}
		if n.Project, err = a.owner(c); err != nil {
			return nil, err
		}
		if err := applyNetwork(v, c, a, &n, "create_network"); err != nil {
			return nil, err
		}
		puts = append(puts, &cluster.PutNetwork{Network: n})
	}
	return s.create(r, creation{
		name: "network", many: many, puts: puts, fail: networkRefusal,
		undo: func(id string) cluster.Op { return &cluster.DeleteNetwork{ID: cluster.NetworkID(id)} },
		show: func(id string) (any, error) { return s.networkNow(r, c, id) },
	})
}

// networkNow renders the network that a change made.
func (s *server) networkNow(r *http.Request, c *rest.Caller, id string) (any, error) {
	v, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	n, err := findNetwork(v, c, id)
	if err != nil {
		return nil, err
	}
	return networkItem(v, n, c).body, nil
}

// applyNetwork reads the attributes of a request into a network.
func applyNetwork(v *cluster.View, c *rest.Caller, a attributes, n *cluster.Network, rule string) error {
	if err := a.onlySegment(); err != nil {
		return err
	}
	err := a.adminOnly(c, rule, "shared", "router:external", "provider:network_type", "provider:physical_network", "provider:segmentation_id", "is_default")
	if err != nil {
		return err
	}
	up := !n.Down
	for _, err := range []error{
		a.text("name", &n.Name, maxName), a.text("description", &n.Description, maxDescription),
		a.boolean("admin_state_up", &up), a.boolean("shared", &n.Shared), a.boolean("router:external", &n.External),
		a.boolean("port_security_enabled", &n.PortSecurity), readNumber(a, "mtu", &n.MTU),
		a.boolean("is_default", &n.Default), applyDNSDomain(v, a, n), readZoneHints(v, a, &n.ZoneHints),
	} {
		if err != nil {
			return err
		}
	}
	n.Down = !up
	n.Default = n.Default && (n.External || a.has("is_default"))
	if n.Revision == 0 {
		err = chooseSegment(v, c, a, n)
	} else {
		err = keepSegment(a, n)
	}
	if n.MTU == 0 {
		n.MTU = defaultMTUOf(v, n)
	}
	switch {
	case err != nil:
		return err
	case n.MTU < minMTU || n.MTU > maxMTU:
		return cluster.Errorf(cluster.Invalid, "Invalid input for mtu. Reason: '%d' is not between %d and %d.", n.MTU, minMTU, maxMTU)
	case n.Default && !v.AllKnow(cluster.NetworkingCommands):
		return requireNetworking(v, "is_default")
	}
	return checkProviderMTU(v, n)
}

// readZoneHints reads availability_zone_hints, which are only stored. They may name the zones of
// another cloud.
func readZoneHints(v *cluster.View, a attributes, into *[]string) error {
	const key = "availability_zone_hints"
	if a.scalar(key) == "" {
		return nil
	}
	var zones []string
	if err := read(a, key, &zones); err != nil || len(zones) == 0 {
		return err
	}
	*into = zones
	return requireCommands(v, cluster.NetworkCheckCommands, key)
}

func (s *server) updateNetwork(r *http.Request) (any, error) {
	_, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, "network", networkAttributes)
	if err != nil {
		return nil, err
	}
	if err := a.readOnly("tenant_id", "project_id", "availability_zone_hints"); err != nil {
		return nil, err
	}
	return s.changeNetwork(r, c, func(v *cluster.View, n *cluster.Network) error {
		return applyNetwork(v, c, a, n, "update_network")
	})
}

// changeNetwork changes the network of the path, and replies with it.
func (s *server) changeNetwork(r *http.Request, c *rest.Caller, change func(*cluster.View, *cluster.Network) error) (any, error) {
	res, err := rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		n, err := ownNetwork(r, v, c)
		if err != nil {
			return nil, err
		}
		if err := checkRevision(r, v, n.Revision); err != nil {
			return nil, err
		}
		next := n.Clone()
		if err := change(v, next); err != nil {
			return nil, err
		}
		return &cluster.PutNetwork{Network: *next}, nil
	})
	if err != nil {
		return nil, networkRefusal(err)
	}
	body, err := s.networkNow(r, c, res.IDs[0])
	return map[string]any{"network": body}, err
}

// ownNetwork finds the network of the path, if the caller may change it.
func ownNetwork(r *http.Request, v *cluster.View, c *rest.Caller) (*cluster.Network, error) {
	n, err := findNetwork(v, c, chi.URLParam(r, "id"))
	if err == nil && !c.Sees(n.Project) {
		err = notOwner(r, "network")
	}
	return n, err
}

func (s *server) deleteNetwork(r *http.Request) (any, error) {
	return nil, typed(s.remove(r, func(v *cluster.View, c *rest.Caller) (removal, error) {
		n, err := ownNetwork(r, v, c)
		if err != nil {
			return removal{}, err
		}
		return removal{cluster.ResourceNetwork, string(n.ID), n.Revision, &cluster.DeleteNetwork{ID: n.ID}}, nil
	}), networkErrors)
}

// reader gives what a caller who may read needs.
func (s *server) reader(r *http.Request) (*cluster.View, *rest.Caller, error) {
	c := rest.CallerFrom(r.Context())
	if err := c.RequireReader(); err != nil {
		return nil, nil, err
	}
	v, err := rest.View(r, s.Backend)
	return v, c, err
}

// member gives what a caller who may act needs.
func (s *server) member(r *http.Request) (*cluster.View, *rest.Caller, error) {
	c := rest.CallerFrom(r.Context())
	if err := c.RequireMember(); err != nil {
		return nil, nil, err
	}
	v, err := rest.View(r, s.Backend)
	return v, c, err
}

// zones are the availability zones of the nodes.
func zones(v *cluster.View) []string {
	out := []string{}
	for n := range v.Hypervisors() {
		if zone := v.ZoneOf(n); !slices.Contains(out, zone) {
			out = append(out, zone)
		}
	}
	slices.Sort(out)
	return out
}

func orEmpty(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}
