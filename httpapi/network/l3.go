package network

import (
	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// l3Routes serves routers, floating IPs and what belongs to them.
func (s *server) l3Routes(r chi.Router) {
	s.routerRoutes(r)
	s.routerAgentRoutes(r)
	s.floatingIPRoutes(r)
	s.forwardingRoutes(r)
	s.topologyRoutes(r)
}

// l3Extensions are the extensions that l3Routes serves.
var l3Extensions = []extension{
	{"Neutron L3 Router", "router", "Routers and floating IPs.", "2012-07-20T10:00:00-00:00", []string{}},
	{"Neutron L3 Configurable external gateway mode", "ext-gw-mode", "Source NAT can be turned off.", "2013-03-28T10:00:00-00:00", []string{}},
	{"Neutron Extra Route", "extraroute", "Static routes of a router.", "2013-02-01T10:00:00-00:00", []string{}},
	{"Atomically add/remove extra routes", "extraroute-atomic", "Routes can be added and removed one by one.", "2019-07-10T00:00:00+00:00", []string{}},
	{"L3 Agent Scheduler", "l3_agent_scheduler", "The gateway node of a router can be shown and changed.", "2013-02-07T10:00:00-00:00", []string{}},
	{"Auto Allocated Topology Services", "auto-allocated-topology", "A project gets a network and a router on demand.",
		"2016-01-01T00:00:00-00:00", []string{}},
	{"Floating IP Port Details Extension", "fip-port-details", "A floating IP shows details of its port.", "2018-04-09T10:00:00-00:00", []string{}},
	{"Floating IP Pools Extension", "floatingip-pools", "The subnets that floating IPs come from.", "2018-03-21T10:00:00-00:00", []string{}},
	{"Floating IP Port Forwarding", "floating-ip-port-forwarding", "Ports of a floating IP can be forwarded.", "2018-05-07T10:00:00-00:00", []string{}},
	{"Floating IP Port Forwarding new attribute description", "floating-ip-port-forwarding-description", "A port forwarding has a description.",
		"2019-11-01T10:00:00-00:00", []string{}},
	{"Floating IP port forwarding with port ranges", "floating-ip-port-forwarding-port-ranges", "Ranges of ports can be forwarded.",
		"2020-07-01T10:00:00-00:00", []string{}},
	{"Floating IP Port Forwarding Detail", "floating-ip-port-forwarding-detail", "A floating IP shows the IDs and ports of its port forwardings.",
		"2021-01-04T10:00:00-00:00", []string{}},
	{"Expose Port Forwarding in Floating IP", "expose-port-forwarding-in-fip", "A floating IP shows its port forwardings.",
		"2018-07-23T10:00:00-00:00", []string{}},
}

// badRequest is Neutron's general refusal of a request about a resource.
func badRequest(resource, format string, args ...any) error {
	return typed(cluster.Errorf(cluster.Invalid, "Bad "+resource+" request: "+format+".", args...), map[cluster.Code]string{cluster.Invalid: "BadRequest"})
}

// externalNetwork finds a network on which the caller may have gateways and floating IPs.
func externalNetwork(v *cluster.View, c *rest.Caller, id, resource string) (*cluster.Network, error) {
	n, err := findNetwork(v, c, id)
	if err == nil && !mayUseExternal(v, c, n) {
		err = badRequest(resource, "Network %s is not an external network", n.ID)
	}
	return n, err
}

func mayUseExternal(v *cluster.View, c *rest.Caller, n *cluster.Network) bool {
	return v.IsExternalFor(c.ProjectID(), n) || n.External && c.Sees(n.Project)
}

// ownPort finds a port of the caller's project.
func ownPort(v *cluster.View, c *rest.Caller, id, resource string) (*cluster.Port, error) {
	p, err := findPort(v, c, id)
	if err == nil && !c.Sees(p.Project) {
		err = badRequest(resource, "Port %s is owned by a different project", p.ID)
	}
	return p, err
}

func newPortIdentity() cluster.PortIdentity {
	return cluster.PortIdentity{ID: cluster.PortID(rest.NewUUID()), MAC: NewMAC()}
}

// ipAddress reads an IP address in canonical form. Null and "" give "".
func (a attributes) ipAddress(key string, into *string) error {
	if err := a.text(key, into, maxName); err != nil || *into == "" {
		return err
	}
	addr, err := usertext.Addr(*into)
	if err != nil {
		return cluster.InvalidInput(key, "'%s' is not a valid IP address.", clip(*into))
	}
	*into = addr.String()
	return nil
}

// onlyUnset refuses attributes that clients send with empty values and that would have no effect.
func (a attributes) onlyUnset(keys ...string) error {
	for _, key := range keys {
		if a.has(key) && !a.null(key) && a.scalar(key) != "" && a.scalar(key) != "[]" {
			return invalid("%s is not supported", key)
		}
	}
	return nil
}

// required refuses a request that lacks one of the attributes.
func (a attributes) required(keys ...string) error {
	for _, key := range keys {
		if !a.has(key) || a.null(key) || a.scalar(key) == "" {
			return cluster.Errorf(cluster.Invalid, "Failed to parse request. Required attribute '%s' not specified", key)
		}
	}
	return nil
}

// orNull shows an empty value as null.
func orNull[T ~string](value T) *T {
	if value == "" {
		return nil
	}
	return &value
}

// firstError returns the first error that is not nil.
func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
