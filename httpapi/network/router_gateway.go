package network

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// gatewayBody is a router's external_gateway_info.
type gatewayBody struct {
	Network  cluster.NetworkID `json:"network_id"`
	FixedIPs []fixedIPBody     `json:"external_fixed_ips"`
	SNAT     bool              `json:"enable_snat"`
}

func gatewayOf(v *cluster.View, r *cluster.Router) *gatewayBody {
	p, ok := v.Port(r.Gateway.Port)
	if !ok {
		return nil
	}
	b := &gatewayBody{Network: p.Network, FixedIPs: []fixedIPBody{}, SNAT: r.Gateway.SNAT}
	for _, ip := range rest.ShownAddresses(p) {
		b.FixedIPs = append(b.FixedIPs, fixedIPBody{Subnet: string(ip.Subnet), Address: ip.Address})
	}
	return b
}

// readGateway reads external_gateway_info. Only administrators and the owner of the external
// network may change enable_snat or choose an address; anybody may repeat the present values.
func readGateway(v *cluster.View, c *rest.Caller, a attributes, r *cluster.Router, rule string) (*cluster.GatewayChange, error) {
	const key = "external_gateway_info"
	var info attributes
	if err := read(a, key, &info); err != nil || !a.has(key) {
		return nil, err
	}
	if len(info) == 0 {
		return &cluster.GatewayChange{}, nil
	}
	for _, name := range slices.Sorted(maps.Keys(info)) {
		if !slices.Contains([]string{"network_id", "enable_snat", "external_fixed_ips", "qos_policy_id"}, name) {
			return nil, cluster.InvalidInput(key, "Unexpected key '%s'.", clip(name))
		}
	}
	id, err := info.network()
	if err := firstError(err, info.onlyUnset("qos_policy_id")); err != nil {
		return nil, err
	}
	n, err := externalNetwork(v, c, id, "router")
	if err != nil {
		return nil, err
	}
	g := &cluster.GatewayChange{Network: n.ID, SNAT: true, NewPort: newPortIdentity()}
	var held []cluster.FixedIP
	if p, ok := v.Port(r.Gateway.Port); ok && p.Network == n.ID {
		g.SNAT, held = r.Gateway.SNAT, p.FixedIPs
	}
	snat, port := g.SNAT, cluster.Port{Network: n.ID, FixedIPs: held}
	if err := info.boolean("enable_snat", &g.SNAT); err != nil {
		return nil, err
	}
	if g.SNAT != snat && !c.Sees(n.Project) {
		return nil, deniedAttribute(rule, key+":enable_snat")
	}
	if !info.has("external_fixed_ips") {
		return g, nil
	}
	if err := applyFixedIPs(v, attributes{"fixed_ips": info["external_fixed_ips"]}, &port); err != nil {
		return nil, err
	}
	g.FixedIPs = port.FixedIPs
	chosen := func(ip cluster.FixedIP) bool { return ip.Address != "" && !slices.Contains(held, ip) }
	if !c.Sees(n.Project) && (slices.ContainsFunc(g.FixedIPs, chosen) || len(g.FixedIPs) > max(len(held), 2)) {
		return nil, deniedAttribute(rule, key+":external_fixed_ips")
	}
	return g, nil
}

// readRouterRoutes reads the attribute routes in canonical form.
func readRouterRoutes(a attributes, into *[]cluster.Route) error {
	if !a.has("routes") {
		return nil
	}
	var asked []cluster.Route
	if err := firstError(a.onlyMembers("routes", "destination", "nexthop"), read(a, "routes", &asked)); err != nil {
		return err
	}
	for i, route := range asked {
		destination, badDestination := usertext.CIDR(route.Destination)
		hop, badHop := usertext.Addr(route.NextHop)
		if badDestination != nil || badHop != nil {
			text, _ := json.Marshal(route) // two strings always encode
			return cluster.InvalidInput("routes", "%s needs a CIDR as destination and an IP address as nexthop.",
				clip(string(text))).Plainly("Give a range as the destination, and an address as the next hop.")
		}
		asked[i] = cluster.Route{Destination: destination.String(), NextHop: hop.String()}
	}
	*into = asked
	return nil
}

// changeRoutes serves add_extraroutes and remove_extraroutes.
func (s *server) changeRoutes(r *http.Request, add bool) (any, error) {
	if _, err := mayAct(r); err != nil {
		return nil, err
	}
	v, router, err := s.pathRouter(r)
	if err != nil {
		return nil, err
	}
	a, err := single(r, "router", []string{"routes"})
	if err != nil {
		return nil, err
	}
	op := &cluster.ChangeRoutes{Router: router.ID}
	routes := &op.Remove
	if add {
		routes = &op.Add
	}
	if err := firstError(checkRevision(r, v, router.Revision), readRouterRoutes(a, routes)); err != nil {
		return nil, err
	}
	if _, err := rest.Change(r, s.Backend, op); err != nil {
		return nil, err
	}
	return s.showRouter(r)
}
