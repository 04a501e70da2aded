package network

import (
	"cmp"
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

// unmanagedKey is the attribute for cluster.Network.Unmanaged, which Neutron does not have.
const unmanagedKey = "kilonova:unmanaged"

// firstSubnet is the attribute that describes a subnet to create with its network.
const firstSubnet = "kilonova:subnet"

var networkAttributes = []string{
	"name", "description", "admin_state_up", "shared", "router:external", "mtu", "port_security_enabled",
	"provider:network_type", "provider:physical_network", "provider:segmentation_id", "segments", "is_default", "availability_zone_hints",
	"dns_domain", "qos_policy_id", unmanagedKey, firstSubnet,
}

var networkErrors = map[cluster.Code]string{cluster.Conflict: "NetworkInUse"}

func (s *server) networkRoutes(r chi.Router) {
	type network = cluster.Network
	networks := &collection[network]{
		server: s, path: "/networks", name: "network",
		attributes: networkAttributes, fixed: []string{"availability_zone_hints", unmanagedKey},
		head: func(x *network) recordHead { return recordHead{string(x.ID), x.Project, x.Revision} },
		item: func(v *cluster.View, c *rest.Caller, x *network) item { return networkItem(v, x, c) },
		tags: func(x *network) *[]string { return &x.Tags },
		blank: func(id string, p cluster.ProjectID) *network {
			return &network{ID: cluster.NetworkID(id), Project: p, PortSecurity: true}
		},
		put:    func(x *network) cluster.Op { return &cluster.PutNetwork{Network: *x} },
		delete: func(id string, _ uint64) cluster.Op { return &cluster.DeleteNetwork{ID: cluster.NetworkID(id)} },
		overrides: overrides[network]{
			list: s.listNetworks, lookUp: findNetwork, clone: (*network).Clone,
			deletion: s.deleteNetwork, build: buildNetwork, part: firstSubnet,
		},
	}
	networks.routes(r)
}

// networkBody is what clients see.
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
	Unmanaged      bool               `json:"kilonova:unmanaged,omitempty"`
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
		Description: n.Description, PortSecurity: n.PortSecurity, Tags: orEmpty(n.Tags), Unmanaged: n.Unmanaged,
		CreatedAt: rest.Nova(n.Created), UpdatedAt: rest.Nova(n.Updated), RevisionNumber: n.Revision,
		Scope4: scopeOf(v, n, 4), Scope6: scopeOf(v, n, 6), DNSDomain: n.DNSDomain, QosPolicy: rest.OrNull(string(n.QoSPolicy)),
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
		view: v,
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

func findNetwork(v *cluster.View, c *rest.Caller, id string) (*cluster.Network, error) {
	n, ok := v.Network(cluster.NetworkID(id))
	if !ok || !seesNetwork(v, c, n) {
		return nil, missing("Network", id)
	}
	return n, nil
}

// buildNetwork reads the attributes of a request into a command.
func buildNetwork(r *http.Request, v *cluster.View, c *rest.Caller, a attributes, n *cluster.Network) (cluster.Op, error) {
	var subnet attributes
	if err := cmp.Or(applyNetwork(v, c, a, n), read(a, firstSubnet, &subnet)); err != nil {
		return nil, err
	}
	put := &cluster.PutNetwork{Network: *n}
	if subnet == nil {
		return put, nil
	}
	if err := cmp.Or(subnet.checkKnown("subnet", subnetAttributes), subnet.checkCommon()); err != nil {
		return nil, err
	}
	if subnet.has("network_id") {
		return nil, invalid("%s cannot have a network_id", firstSubnet)
	}
	put.Subnet = &cluster.PutSubnet{Subnet: *blankSubnet(rest.NewUUID(), n.Project)}
	return put, readNewSubnet(r, v, c, subnet, n, put.Subnet)
}

// applyNetwork reads the attributes of a request into a network.
func applyNetwork(v *cluster.View, c *rest.Caller, a attributes, n *cluster.Network) error {
	rule := policyRule("network", n.Revision)
	if err := a.onlySegment(); err != nil {
		return err
	}
	err := a.adminOnly(c, rule, "shared", "router:external", "provider:network_type", "provider:physical_network", "provider:segmentation_id",
		"is_default", unmanagedKey)
	if err != nil {
		return err
	}
	up, enforced := !n.Down, n.EnforcesPortSecurity()
	for _, err := range []error{
		a.text("name", &n.Name, maxName), a.text("description", &n.Description, maxDescription),
		a.boolean("admin_state_up", &up), a.boolean("shared", &n.Shared), a.boolean("router:external", &n.External),
		a.boolean("port_security_enabled", &n.PortSecurity), readNumber(a, "mtu", &n.MTU),
		a.boolean("is_default", &n.Default), applyDNSDomain(a, n), readZoneHints(a, &n.ZoneHints),
		readQoSPolicy(v, c, a, &n.QoSPolicy), a.boolean(unmanagedKey, &n.Unmanaged),
	} {
		if err != nil {
			return err
		}
	}
	if enforced && !n.PortSecurity && !c.Admin() {
		return deniedAttribute(rule, "port_security_enabled")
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
		return cluster.InvalidInput("mtu", "'%d' is not between %d and %d.", n.MTU, minMTU, maxMTU)
	}
	return checkProviderMTU(v, n)
}

// readZoneHints reads availability_zone_hints, which are only stored. They may name the zones of
// another cloud.
func readZoneHints(a attributes, into *[]string) error {
	const key = "availability_zone_hints"
	if a.scalar(key) == "" {
		return nil
	}
	var zones []string
	if err := read(a, key, &zones); err != nil || len(zones) == 0 {
		return err
	}
	*into = zones
	return nil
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
		return removal{cluster.ResourceNetwork, string(n.ID), n.Revision, &cluster.DeleteNetwork{ID: n.ID}},
			usedByServers(v, c, "Network", cmp.Or(n.Name, string(n.ID)), v.PortsOf(n.ID))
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
