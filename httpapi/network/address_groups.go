package network

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

type addressGroupBody struct {
	ownerBody
	standardBody
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"`
}

func (s *server) addressGroupRoutes(r chi.Router) {
	type group = cluster.AddressGroup
	groups := &collection[group]{
		server: s, path: "/address-groups", name: "address_group", kind: "AddressGroup",
		attributes: []string{"name", "description", "addresses"}, fixed: []string{"addresses"},
		all:  (*cluster.View).AddressGroups,
		get:  func(v *cluster.View, id string) (*group, bool) { return v.AddressGroup(cluster.AddressGroupID(id)) },
		head: func(g *group) recordHead { return recordHead{string(g.ID), g.Project, g.Revision} },
		shared: func(v *cluster.View, p cluster.ProjectID, g *group) bool {
			return v.SharedByPolicy(p, string(g.ID))
		},
		item:  addressGroupItem,
		tags:  func(g *group) *[]string { return &g.Tags },
		blank: func(id string, p cluster.ProjectID) *group { return &group{ID: cluster.AddressGroupID(id), Project: p} },
		apply: applyAddressGroup,
		put:   func(g *group) cluster.Op { return &cluster.PutAddressGroup{Group: *g} },
		delete: func(id string, revision uint64) cluster.Op {
			return &cluster.DeleteAddressGroup{ID: cluster.AddressGroupID(id), Revision: revision}
		},
		overrides: overrides[group]{hiddenFromWrites: true},
	}
	groups.routes(r)
	for action, edit := range map[string]func(*group, []string) error{"add_addresses": addAddresses, "remove_addresses": removeAddresses} {
		r.Put(groups.path+"/{id}/"+action, handle(http.StatusOK, func(r *http.Request) (any, error) {
			c, addresses, err := prefixAction(r, "addresses")
			if err != nil {
				return nil, err
			}
			return groups.change(r, c, func(_ *cluster.View, g *group) error { return edit(g, addresses) })
		}))
	}
}

func addressGroupItem(_ *cluster.View, _ *rest.Caller, g *cluster.AddressGroup) item {
	return plainItem(g.ID, addressGroupBody{
		ownerBody:    ownerOf(g.ID, g.Project),
		standardBody: standardBody{g.Description, orEmpty(g.Tags), rest.Nova(g.Created), rest.Nova(g.Updated), g.Revision},
		Name:         g.Name, Addresses: orEmpty(g.Addresses),
	}, g.Tags)
}

func applyAddressGroup(_ *cluster.View, _ *rest.Caller, a attributes, g *cluster.AddressGroup) error {
	return cmp.Or(a.text("name", &g.Name, maxName), a.text("description", &g.Description, maxDescription),
		a.prefixes("addresses", &g.Addresses))
}

func addAddresses(g *cluster.AddressGroup, addresses []string) error {
	for _, address := range addresses {
		if slices.Contains(g.Addresses, address) {
			return &rest.HTTPError{Status: http.StatusBadRequest, Code: cluster.Invalid, Type: "AddressesAlreadyExist",
				Message: "Addresses " + address + " already exist in the address group " + string(g.ID) + "."}
		}
	}
	g.Addresses = slices.Concat(g.Addresses, addresses)
	return nil
}

func removeAddresses(g *cluster.AddressGroup, addresses []string) error {
	for _, address := range addresses {
		if !slices.Contains(g.Addresses, address) {
			return &rest.HTTPError{Status: http.StatusNotFound, Code: cluster.NotFound, Type: "AddressesNotFound",
				Message: "Addresses " + address + " not found in the address group " + string(g.ID) + "."}
		}
	}
	g.Addresses = slices.DeleteFunc(slices.Clone(g.Addresses), func(a string) bool { return slices.Contains(addresses, a) })
	return nil
}
