package network

import (
	"cmp"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

type addressScopeBody struct {
	ownerBody
	Name      string `json:"name"`
	IPVersion int    `json:"ip_version"`
	Shared    bool   `json:"shared"`
}

func (s *server) addressScopeRoutes(r chi.Router) {
	type scope = cluster.AddressScope
	scopes := &collection[scope]{
		server: s, path: "/address-scopes", name: "address_scope", kind: "AddressScope",
		attributes: []string{"name", "ip_version", "shared"}, fixed: []string{"ip_version"},
		all:    (*cluster.View).AddressScopes,
		get:    func(v *cluster.View, id string) (*scope, bool) { return v.AddressScope(cluster.AddressScopeID(id)) },
		head:   func(x *scope) recordHead { return recordHead{string(x.ID), x.Project, x.Revision} },
		shared: func(_ *cluster.View, _ cluster.ProjectID, x *scope) bool { return x.Shared },
		item: func(_ *cluster.View, _ *rest.Caller, x *scope) item {
			return plainItem(x.ID, addressScopeBody{ownerOf(x.ID, x.Project), x.Name, x.IPVersion, x.Shared}, nil)
		},
		blank: func(id string, p cluster.ProjectID) *scope { return &scope{ID: cluster.AddressScopeID(id), Project: p} },
		apply: applyAddressScope,
		put:   func(x *scope) cluster.Op { return &cluster.PutAddressScope{Scope: *x} },
		delete: func(id string, _ uint64) cluster.Op {
			return &cluster.DeleteAddressScope{ID: cluster.AddressScopeID(id)}
		},
	}
	scopes.routes(r)
}

func applyAddressScope(_ *cluster.View, c *rest.Caller, a attributes, x *cluster.AddressScope) error {
	rule := "update_address_scope"
	if x.Revision == 0 {
		rule = "create_address_scope"
		if err := a.required("ip_version"); err != nil {
			return err
		}
	}
	return cmp.Or(a.adminOnly(c, rule, "shared"), a.text("name", &x.Name, maxName), a.boolean("shared", &x.Shared),
		readNumber(a, "ip_version", &x.IPVersion))
}

// scopeOf returns the address scope of a network's subnets of one IP version, or nil.
func scopeOf(v *cluster.View, n *cluster.Network, ipVersion int) *string {
	for sub := range v.SubnetsOf(n.ID) {
		if p, ok := v.SubnetPool(sub.Pool); ok && p.IPVersion() == ipVersion {
			return rest.OrNull(string(p.Scope))
		}
	}
	return nil
}
