package network

import (
	"net/http"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// interfaceRequest is a request to add or remove an interface of a router.
type interfaceRequest struct {
	view         *cluster.View
	caller       *rest.Caller
	router       *cluster.Router
	subnet, port string
}

func (s *server) readInterfaceRequest(r *http.Request) (q interfaceRequest, err error) {
	if q.caller, err = mayAct(r); err != nil {
		return q, err
	}
	if q.view, q.router, err = s.pathRouter(r); err != nil {
		return q, err
	}
	a, err := rest.Decode[attributes](r)
	if err := firstError(err, a.text("subnet_id", &q.subnet, maxName), a.text("port_id", &q.port, maxName), a.checkIDs()); err != nil {
		return q, err
	}
	if q.subnet == "" && q.port == "" {
		return q, badRequest("router", "Either subnet_id or port_id must be specified")
	}
	return q, checkRevision(r, q.view, q.router.Revision)
}

func (s *server) addRouterInterface(r *http.Request) (any, error) {
	q, err := s.readInterfaceRequest(r)
	switch {
	case err != nil:
	case q.subnet != "" && q.port != "":
		err = badRequest("router", "Cannot specify both subnet-id and port-id")
	case q.port != "":
		err = mayAttachPort(q.view, q.caller, q.port)
	default:
		err = mayAttachSubnet(q.view, q.caller, q.subnet)
	}
	if err != nil {
		return nil, err
	}
	return s.changeInterface(r, q.router, &cluster.AddRouterInterface{
		Router: q.router.ID, Subnet: cluster.SubnetID(q.subnet), Port: cluster.PortID(q.port), NewPort: newPortIdentity(),
	})
}

// mayAttachSubnet lets a subnet's gateway address be taken by its owner, and by a project with
// which its private network is shared by name. On a provider network it is a physical router's.
func mayAttachSubnet(v *cluster.View, c *rest.Caller, id string) error {
	sub, err := findSubnet(v, c, id)
	if err != nil || c.Sees(sub.Project) {
		return err
	}
	if n, ok := v.Network(sub.Network); ok && n.Type == cluster.NetworkVXLAN && !n.Shared && v.MayUseNetwork(c.ProjectID(), n) {
		return nil
	}
	return badRequest("router", "Cannot add interface to router because subnet %s is not owned by project making the request", sub.ID)
}

// mayAttachPort requires the caller's own port. On another project's subnet, its address must be
// from the allocation pools. A router's interface is not filtered, so another project's provider
// network is closed to it.
func mayAttachPort(v *cluster.View, c *rest.Caller, id string) error {
	p, err := ownPort(v, c, id, "router")
	if err != nil {
		return err
	}
	if n, ok := v.Network(p.Network); ok && n.Type != cluster.NetworkVXLAN && !c.Sees(n.Project) {
		return badRequest("router", "Cannot add interface to router because port %s is on a provider network of another project", p.ID)
	}
	for _, ip := range p.FixedIPs {
		address := netip.MustParseAddr(ip.Address)
		contains := func(pool cluster.AddressPool) bool {
			return !address.Less(netip.MustParseAddr(pool.Start)) && !netip.MustParseAddr(pool.End).Less(address)
		}
		if sub, ok := v.Subnet(ip.Subnet); ok && !c.Sees(sub.Project) && !slices.ContainsFunc(sub.Pools, contains) {
			return badRequest("router", "Cannot add interface to router because specified port %s has an IP address out of the "+
				"allocation pool of subnet %s, which is not owned by the project making the request", p.ID, sub.ID)
		}
	}
	return nil
}

func (s *server) removeRouterInterface(r *http.Request) (any, error) {
	q, err := s.readInterfaceRequest(r)
	if err != nil {
		return nil, err
	}
	return s.changeInterface(r, q.router,
		&cluster.RemoveRouterInterface{Router: q.router.ID, Subnet: cluster.SubnetID(q.subnet), Port: cluster.PortID(q.port)})
}

func (s *server) changeInterface(r *http.Request, router *cluster.Router, op cluster.Op) (any, error) {
	res, err := rest.Change(r, s.Backend, op)
	if err != nil {
		return nil, err
	}
	port, project, network, subnets := res.IDs[0], res.IDs[1], res.IDs[2], res.IDs[3:]
	return map[string]any{
		"id": router.ID, "tenant_id": project, "project_id": project, "port_id": port, "network_id": network,
		"subnet_id": subnets[0], "subnet_ids": subnets,
	}, nil
}

// routerBinding is binding for the port of a router, which is bound to the router's gateway node.
// As in Neutron, the port stays active while the router is disabled.
func routerBinding(v *cluster.View, p *cluster.Port) (host string, active bool) {
	r, ok := v.RouterOfPort(p)
	if !ok {
		return "", false
	}
	if n, ok := v.Node(r.Node); ok {
		host = n.Name
	}
	return host, true
}
