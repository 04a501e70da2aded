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
	"host_routes", "ipv6_ra_mode", "ipv6_address_mode", "subnetpool_id", "service_types", "prefixlen",
	"use_default_subnetpool", routable,
}

// fixedUnlessNull are the attributes of a subnet that cannot change, and that an update may send as null.
var fixedUnlessNull = []string{"ipv6_ra_mode", "ipv6_address_mode", "subnetpool_id", "prefixlen"}

var subnetErrors = map[cluster.Code]string{cluster.Conflict: "SubnetInUse"}

func (s *server) subnetRoutes(r chi.Router) {
	type subnet = cluster.Subnet
	subnets := &collection[subnet]{
		server: s, path: "/subnets", name: "subnet",
		attributes: subnetAttributes, fixed: []string{"cidr", "network_id", "ip_version", "use_default_subnetpool"},
		head:   func(x *subnet) recordHead { return recordHead{string(x.ID), x.Project, x.Revision} },
		item:   func(v *cluster.View, _ *rest.Caller, x *subnet) item { return subnetItem(v, x) },
		tags:   func(x *subnet) *[]string { return &x.Tags },
		blank:  blankSubnet,
		put:    func(x *subnet) cluster.Op { return &cluster.PutSubnet{Subnet: *x} },
		delete: func(id string, _ uint64) cluster.Op { return &cluster.DeleteSubnet{ID: cluster.SubnetID(id)} },
		overrides: overrides[subnet]{
			list: s.listSubnets, lookUp: findSubnet, clone: (*subnet).Clone, refusal: subnetRefusal,
			deletion: s.deleteSubnet, build: buildSubnet,
			prepare: func(_ *rest.Caller, a attributes) error {
				for _, key := range fixedUnlessNull {
					if a.has(key) && !a.null(key) {
						return a.readOnly(key)
					}
				}
				return nil
			},
		},
	}
	subnets.routes(r)
}

func blankSubnet(id string, p cluster.ProjectID) *cluster.Subnet {
	return &cluster.Subnet{ID: cluster.SubnetID(id), Project: p, DHCP: true}
}

// subnetBody is what clients see.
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
	Routable       bool                  `json:"kilonova:routable,omitempty"`
}

func subnetItem(v *cluster.View, n *cluster.Subnet) item {
	b := subnetBody{
		ID: n.ID, Name: n.Name, TenantID: n.Project, ProjectID: n.Project, NetworkID: n.Network, IPVersion: ipVersion(n.CIDR),
		DHCP: n.DHCP, Gateway: rest.OrNull(n.Gateway), CIDR: n.CIDR, Pools: n.Pools, Routes: n.Routes, DNS: orEmpty(n.DNS),
		Pool: rest.OrNull(string(n.Pool)), RAMode: rest.OrNull(string(n.RAMode)), AddressMode: rest.OrNull(string(n.AddressMode)),
		Description: n.Description, ServiceTypes: []string{}, Tags: orEmpty(n.Tags),
		CreatedAt: rest.Nova(n.Created), UpdatedAt: rest.Nova(n.Updated), RevisionNumber: n.Revision,
		Routable: v.HasGrant(cluster.GrantRoutable, string(n.ID)),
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
		view: v,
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

// subnetRefusal gives Neutron's names. What conflicts is a pool with another, or a range with another that came between.
func subnetRefusal(err error) error {
	return typed(err, map[cluster.Code]string{cluster.Conflict: "OverlappingAllocationPools", cluster.Invalid: "InvalidInput"})
}

// buildSubnet reads a request into a command.
func buildSubnet(r *http.Request, v *cluster.View, c *rest.Caller, a attributes, subnet *cluster.Subnet) (cluster.Op, error) {
	put := &cluster.PutSubnet{Subnet: *subnet}
	n := &put.Subnet
	if n.Revision != 0 {
		var err error
		old := subnet.Clone()
		put.Grants, err = readGrants(v, c, a, string(n.ID), n.Project)
		if err := cmp.Or(err, applySubnet(a, n)); err != nil {
			return nil, err
		}
		return put, checkSubnetValues(old, n, netip.MustParsePrefix(n.CIDR))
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
	return put, readNewSubnet(r, v, c, a, network, put)
}

// readNewSubnet completes the command for a new subnet of a network. It fills in what Neutron
// would: the first address is the gateway, and all others are for guests.
func readNewSubnet(r *http.Request, v *cluster.View, c *rest.Caller, a attributes, network *cluster.Network, put *cluster.PutSubnet) (err error) {
	n := &put.Subnet
	n.Network = network.ID
	put.Grants, err = readGrants(v, c, a, string(n.ID), n.Project)
	if err := cmp.Or(err, chooseRange(v, c, a, put), applyIPv6Modes(a, n), applySubnet(a, n)); err != nil {
		return err
	}
	if c.Admin() && !a.has(routable) && n.Pool == "" && ipVersion(n.CIDR) == 6 {
		put.Grants[cluster.GrantRoutable] = true
	}
	if n.CIDR == "" {
		if n.Gateway != "" || len(n.Pools) > 0 {
			return invalid("gateway_ip and allocation_pools are allowed only together with a cidr")
		}
		// Apply chooses the range, so only its IP version is known.
		pool, _ := v.SubnetPool(n.Pool)
		anywhere := map[int]string{4: "0.0.0.0/0", 6: "::/0"}[pool.IPVersion()]
		return checkSubnetValues(&cluster.Subnet{}, n, netip.MustParsePrefix(anywhere))
	}
	cidr := netip.MustParsePrefix(n.CIDR)
	if err := cmp.Or(checkRange(cidr, network), checkSubnetValues(&cluster.Subnet{}, n, cidr)); err != nil {
		return err
	}
	if err := checkOverlap(v, n); err != nil && !rest.Repeats(r, v) { // else it is the one that the first attempt made
		return err
	}
	if len(n.Pools) == 0 {
		n.Pools = cluster.DefaultPools(cidr, n.Gateway)
	}
	return nil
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
