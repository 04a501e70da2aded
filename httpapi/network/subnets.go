package network

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var subnetAttributes = []string{
	"name", "description", "network_id", "cidr", "ip_version", "gateway_ip", "enable_dhcp", "allocation_pools", "dns_nameservers",
	"host_routes", "tenant_id", "project_id", "ipv6_ra_mode", "ipv6_address_mode", "subnetpool_id", "service_types", "prefixlen",
	"use_default_subnetpool",
}

// fixedUnlessNull are the attributes of a subnet that cannot change, and that an update may send as null.
var fixedUnlessNull = []string{"ipv6_ra_mode", "ipv6_address_mode", "subnetpool_id", "prefixlen"}

var subnetErrors = map[cluster.Code]string{cluster.Conflict: "SubnetInUse"}

func (s *server) subnetRoutes(r chi.Router) {
	r.Get("/subnets", handle(http.StatusOK, s.listSubnets))
	r.Post("/subnets", handle(http.StatusCreated, s.createSubnets))
	r.Get("/subnets/{id}", handle(http.StatusOK, s.showSubnet))
	r.Put("/subnets/{id}", handle(http.StatusOK, s.updateSubnet))
	r.Delete("/subnets/{id}", handle(http.StatusNoContent, s.deleteSubnet))
	s.tagRoutes(r, "/subnets", func(r *http.Request, c *rest.Caller) ([]string, error) {
		v, err := rest.View(r, s.Backend)
		if err != nil {
			return nil, err
		}
		n, err := findSubnet(v, c, chi.URLParam(r, "id"))
		if err != nil {
			return nil, err
		}
		return n.Tags, nil
	}, func(r *http.Request, c *rest.Caller, change func([]string) []string) error {
		_, err := s.changeSubnet(r, c, func(n *cluster.Subnet) error { n.Tags = change(n.Tags); return nil })
		return err
	})
}

// subnetBody is what clients see.
// tidy: as many fields as Neutron shows, in its order.
type subnetBody struct {
	ID             cluster.SubnetID      `json:"id"`
	Name           string                `json:"name"`
	TenantID       cluster.ProjectID     `json:"tenant_id"`
	NetworkID      cluster.NetworkID     `json:"network_id"`
	IPVersion      int                   `json:"ip_version"`
	Pool           *string               `json:"subnetpool_id"`
	DHCP           bool                  `json:"enable_dhcp"`
	RAMode         *string               `json:"ipv6_ra_mode"`
	AddressMode    *string               `json:"ipv6_address_mode"`
	Gateway        *string               `json:"gateway_ip"`
	CIDR           string                `json:"cidr"`
	Pools          []cluster.AddressPool `json:"allocation_pools"`
	Routes         []cluster.Route       `json:"host_routes"`
	DNS            []string              `json:"dns_nameservers"`
	Description    string                `json:"description"`
	ServiceTypes   []string              `json:"service_types"`
	Tags           []string              `json:"tags"`
	CreatedAt      string                `json:"created_at"`
	UpdatedAt      string                `json:"updated_at"`
	RevisionNumber uint64                `json:"revision_number"`
	ProjectID      cluster.ProjectID     `json:"project_id"`
	External       bool                  `json:"router:external"` // of its network
}

func subnetItem(v *cluster.View, n *cluster.Subnet) item {
	b := subnetBody{
		ID: n.ID, Name: n.Name, TenantID: n.Project, ProjectID: n.Project, NetworkID: n.Network, IPVersion: ipVersion(n.CIDR),
		DHCP: n.DHCP, Gateway: rest.OrNull(n.Gateway), CIDR: n.CIDR, Pools: n.Pools, Routes: n.Routes, DNS: orEmpty(n.DNS),
		Pool: rest.OrNull(string(n.Pool)), RAMode: rest.OrNull(string(n.RAMode)), AddressMode: rest.OrNull(string(n.AddressMode)),
		Description: n.Description, ServiceTypes: []string{}, Tags: orEmpty(n.Tags),
		CreatedAt: rest.Nova(n.Created), UpdatedAt: rest.Nova(n.Updated), RevisionNumber: n.Revision,
	}
	if network, ok := v.Network(n.Network); ok {
		b.External = network.External
	}
	if len(n.WrittenDNS) > 0 {
		b.DNS = n.WrittenDNS
	}
	if b.Pools == nil {
		b.Pools = []cluster.AddressPool{}
	}
	if b.Routes == nil {
		b.Routes = []cluster.Route{}
	}
	version := "4"
	if b.IPVersion == 6 {
		version = "6"
	}
	return item{id: string(n.ID), body: b, tags: n.Tags, values: map[string][]string{
		"id": one(string(n.ID)), "name": one(n.Name), "tenant_id": one(string(n.Project)), "project_id": one(string(n.Project)),
		"network_id": one(string(n.Network)), "ip_version": one(version), "cidr": one(n.CIDR), "gateway_ip": one(n.Gateway),
		"enable_dhcp": flag(n.DHCP), "description": one(n.Description),
	}}
}

func seesSubnet(v *cluster.View, c *rest.Caller, n *cluster.Subnet) bool {
	network, ok := v.Network(n.Network)
	return c.Sees(n.Project) || ok && seesNetwork(v, c, network)
}

func findSubnet(v *cluster.View, c *rest.Caller, id string) (*cluster.Subnet, error) {
	n, ok := v.Subnet(cluster.SubnetID(id))
	if !ok || !seesSubnet(v, c, n) {
		return nil, missing("Subnet", id)
	}
	return n, nil
}

func (s *server) listSubnets(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	return listRecords(r, "subnets", records[*cluster.Subnet]{
		all:  v.Subnets(),
		id:   func(x *cluster.Subnet) string { return string(x.ID) },
		sees: func(x *cluster.Subnet) bool { return seesSubnet(v, c, x) },
		item: func(x *cluster.Subnet) item {
			i := subnetItem(v, x)
			if network, ok := v.Network(x.Network); ok { // a filter that is not an attribute of the subnet itself
				i.values["shared"] = flag(v.IsSharedWith(c.ProjectID(), network))
			}
			return i
		},
		quick: map[string]func(*cluster.Subnet) string{
			"name":       func(x *cluster.Subnet) string { return x.Name },
			"network_id": func(x *cluster.Subnet) string { return string(x.Network) },
			"project_id": func(x *cluster.Subnet) string { return string(x.Project) },
			"tenant_id":  func(x *cluster.Subnet) string { return string(x.Project) },
		},
	})
}

func (s *server) showSubnet(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	n, err := findSubnet(v, c, chi.URLParam(r, "id"))
	if err != nil {
		return nil, err
	}
	return show(r, "subnet", subnetItem(v, n))
}

func (s *server) createSubnets(r *http.Request) (any, error) {
	v, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	all, many, err := objects(r, "subnet", subnetAttributes)
	if err != nil {
		return nil, err
	}
	var puts []cluster.Op
	for _, a := range all {
		put, err := newSubnet(r, v, c, a)
		if err != nil {
			return nil, err
		}
		puts = append(puts, put)
	}
	return s.create(r, creation{
		name: "subnet", many: many, puts: puts, fail: subnetRefusal,
		undo: func(id string) cluster.Op { return &cluster.DeleteSubnet{ID: cluster.SubnetID(id)} },
		show: func(id string) (any, error) { return s.subnetNow(r, c, id) },
	})
}

// subnetRefusal gives Neutron's names. What conflicts is a pool with another, or a range with another that came between.
func subnetRefusal(err error) error {
	for _, names := range [][]wording{networkWords, subnetPoolWords} {
		if named := worded(err, names); named != err {
			return named
		}
	}
	return typed(l3Refusal(err), map[cluster.Code]string{cluster.Conflict: "OverlappingAllocationPools", cluster.Invalid: "InvalidInput"})
}

func (s *server) subnetNow(r *http.Request, c *rest.Caller, id string) (any, error) {
	v, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	n, err := findSubnet(v, c, id)
	if err != nil {
		return nil, err
	}
	return subnetItem(v, n).body, nil
}

// newSubnet reads the request for a subnet, and fills in what Neutron would: the first address is the gateway, and all
// others are for guests.
func newSubnet(r *http.Request, v *cluster.View, c *rest.Caller, a attributes) (*cluster.PutSubnet, error) {
	put := &cluster.PutSubnet{Subnet: cluster.Subnet{ID: cluster.SubnetID(rest.NewUUID()), DHCP: true}}
	n := &put.Subnet
	var err error
	if n.Project, err = a.owner(c); err != nil {
		return nil, err
	}
	id, err := a.network()
	if err != nil {
		return nil, err
	}
	network, err := findNetwork(v, c, id)
	if err != nil {
		return nil, err
	}
	if !c.Sees(network.Project) {
		return nil, denied("create_subnet")
	}
	n.Network = network.ID
	if err := cmp.Or(chooseRange(v, c, a, put), applyIPv6Modes(v, a, n), applySubnet(a, n)); err != nil {
		return nil, err
	}
	if n.CIDR == "" {
		if n.Gateway != "" || len(n.Pools) > 0 {
			return nil, invalid("gateway_ip and allocation_pools are allowed only together with a cidr")
		}
		return put, nil
	}
	if err := checkOverlap(v, n); err != nil && !rest.Repeats(r, v) { // else it is the one that the first attempt made
		return nil, err
	}
	if len(n.Pools) == 0 {
		n.Pools = cluster.DefaultPools(netip.MustParsePrefix(n.CIDR), n.Gateway)
	}
	return put, nil
}

// applySubnet reads the attributes of a request that may change later, too.
func applySubnet(a attributes, n *cluster.Subnet) error {
	if a.has("service_types") {
		var types []string
		if err := read(a, "service_types", &types); err != nil {
			return err
		}
		if len(types) > 0 {
			return invalid("service_types are not supported")
		}
	}
	for _, err := range []error{
		a.notEmpty("gateway_ip"), a.onlyMembers("allocation_pools", "start", "end"), a.onlyMembers("host_routes", "destination", "nexthop"),
		a.text("name", &n.Name, maxName), a.text("description", &n.Description, maxDescription), a.boolean("enable_dhcp", &n.DHCP),
		a.text("gateway_ip", &n.Gateway, maxName), read(a, "allocation_pools", &n.Pools),
		read(a, "dns_nameservers", &n.DNS), read(a, "host_routes", &n.Routes),
	} {
		if err != nil {
			return err
		}
	}
	written := slices.Clone(n.DNS)
	err := canonicalSubnet(n)
	if a.has("dns_nameservers") {
		n.WrittenDNS = spellingsOf(written, n.DNS)
	}
	return err
}

func (s *server) updateSubnet(r *http.Request) (any, error) {
	_, c, err := s.member(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, "subnet", subnetAttributes)
	if err != nil {
		return nil, err
	}
	if err := a.readOnly("cidr", "network_id", "ip_version", "tenant_id", "project_id", "use_default_subnetpool"); err != nil {
		return nil, err
	}
	for _, key := range fixedUnlessNull {
		if a.has(key) && !a.null(key) {
			return nil, a.readOnly(key)
		}
	}
	return s.changeSubnet(r, c, func(n *cluster.Subnet) error { return applySubnet(a, n) })
}

func (s *server) changeSubnet(r *http.Request, c *rest.Caller, change func(*cluster.Subnet) error) (any, error) {
	res, err := rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		n, err := ownSubnet(r, v, c)
		if err != nil {
			return nil, err
		}
		if err := checkRevision(r, v, n.Revision); err != nil {
			return nil, err
		}
		next := n.Clone()
		if err := change(next); err != nil {
			return nil, err
		}
		return &cluster.PutSubnet{Subnet: *next}, nil
	})
	if err != nil {
		return nil, subnetRefusal(err)
	}
	body, err := s.subnetNow(r, c, res.IDs[0])
	return map[string]any{"subnet": body}, err
}

// ownSubnet is to subnets what ownNetwork is to networks.
func ownSubnet(r *http.Request, v *cluster.View, c *rest.Caller) (*cluster.Subnet, error) {
	n, err := findSubnet(v, c, chi.URLParam(r, "id"))
	if err == nil && !c.Sees(n.Project) {
		err = notOwner(r, "subnet")
	}
	return n, err
}

func (s *server) deleteSubnet(r *http.Request) (any, error) {
	return nil, typed(s.remove(r, func(v *cluster.View, c *rest.Caller) (removal, error) {
		n, err := ownSubnet(r, v, c)
		if err != nil {
			return removal{}, err
		}
		return removal{cluster.ResourceSubnet, string(n.ID), n.Revision, &cluster.DeleteSubnet{ID: n.ID}}, nil
	}), subnetErrors)
}
