package clusterapi

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// NetworkGrant allows a port, a subnet or a router something that is closed by default.
type NetworkGrant struct {
	Kind    cluster.GrantKind `json:"kind"`             // open-ingress, reach-hosts, host-dns, routable or routed-prefixes
	Kept    bool              `json:"kept"`             // the upgrade to 0.7.0 has kept it, and no administrator has given it
	Type    string            `json:"type"`             // port, subnet or router
	Object  Ref               `json:"object"`           // the port, subnet or router
	Project Ref               `json:"project"`          // that owns it
	Server  *Ref              `json:"server,omitempty"` // that has the port
}

// RevokeRequest names the kinds of kept grants to revoke.
type RevokeRequest struct {
	Kinds []cluster.GrantKind `json:"kinds"` // empty: all
}

func renderGrant(view *cluster.View, g *cluster.NetworkGrant) NetworkGrant {
	out := NetworkGrant{Kind: g.Kind, Kept: g.Kept, Type: g.Kind.ObjectType(), Object: Ref{ID: g.Object}}
	var owner cluster.ProjectID
	if p, ok := view.Port(cluster.PortID(g.Object)); ok {
		owner, out.Object.Name = p.Project, p.Name
		if in, ok := view.InstanceBehind(p); ok {
			out.Server = &Ref{ID: string(in.ID), Name: in.Spec.Name}
		}
	} else if s, ok := view.Subnet(cluster.SubnetID(g.Object)); ok {
		owner, out.Object.Name = s.Project, s.Name
	} else if r, ok := view.Router(cluster.RouterID(g.Object)); ok {
		owner, out.Object.Name = r.Project, r.Name
	}
	out.Project.ID = string(owner)
	if p, ok := view.Project(owner); ok {
		out.Project.Name = p.Name
	}
	return out
}

var ListNetworkGrants = route("GET /network-grants", forAdmins, classRead, (*call).listNetworkGrants,
	spec{reply: "network_grants", summary: "List the network grants", doc: "#network-grants"})

func (c *call) listNetworkGrants() ([]NetworkGrant, error) {
	grants := []NetworkGrant{}
	for g := range c.view.NetworkGrants() {
		grants = append(grants, renderGrant(c.view, g))
	}
	return grants, nil
}

var RevokeKeptGrants = bodyRoute("POST /network-grants/revoke-kept", forAdmins, classWrite, (*call).revokeKeptGrants,
	spec{reply: "revoked", noBarrier: true, summary: "Revoke the grants that an upgrade has kept", doc: "#network-grants"})

func (c *call) revokeKeptGrants(req RevokeRequest) (int, error) {
	for _, kind := range req.Kinds {
		if !slices.Contains(cluster.GrantKinds, kind) {
			return 0, cluster.Errorf(cluster.Invalid, "There is no kind of grant %.40q. The kinds are %v.", kind, cluster.GrantKinds)
		}
	}
	if len(req.Kinds) == 0 {
		req.Kinds = cluster.GrantKinds
	}
	var revoked int
	_, err := rest.Update(c.r, c.Backend, func(v *cluster.View) (cluster.Op, error) {
		revoked = 0
		for g := range v.NetworkGrants() {
			if g.Kept && slices.Contains(req.Kinds, g.Kind) {
				revoked++
			}
		}
		return &cluster.RevokeKeptGrants{Kinds: req.Kinds}, nil
	})
	return revoked, err
}

// keptGrantTexts say what is open because of each kind of kept grant.
var keptGrantTexts = map[cluster.GrantKind]struct{ code, text string }{
	cluster.GrantOpenIngress:    {"open_ingress", "Ports from before the upgrade admit all incoming traffic: "},
	cluster.GrantReachHosts:     {"reach_hosts", "Ports from before the upgrade can reach the hosts' own services: "},
	cluster.GrantHostDNS:        {"host_dns", "Guests ask the hosts' DNS servers, because these subnets name none: "},
	cluster.GrantRoutable:       {"routable", "Routers let out IPv6 subnets that no administrator has made routable: "},
	cluster.GrantRoutedPrefixes: {"routed_prefixes", "Routers let out the IPv6 prefixes of their extra routes: "},
}

// checkKeptGrants reports what the upgrade has left open.
func (r *statusReport) checkKeptGrants() {
	objects := map[cluster.GrantKind][]Ref{}
	for g := range r.view.NetworkGrants() {
		if !g.Kept {
			continue
		}
		shown := renderGrant(r.view, g)
		if shown.Server != nil {
			shown.Object.Name = shown.Server.Name
		}
		objects[g.Kind] = append(objects[g.Kind], shown.Object)
	}
	for _, kind := range cluster.GrantKinds {
		if finding := keptGrantTexts[kind]; len(objects[kind]) > 0 {
			r.add("networks", levelProblem, "kilonova cluster grants revoke-kept "+string(kind), "").
				naming(finding.code, kind.ObjectType(), finding.text, ".", objects[kind])
		}
	}
}
