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

// subnetPoolBody is what clients see. Neutron writes the prefix lengths as strings.
type subnetPoolBody struct {
	ownerBody
	standardBody
	Name          string   `json:"name"`
	Prefixes      []string `json:"prefixes"`
	IPVersion     int      `json:"ip_version"`
	DefaultLength string   `json:"default_prefixlen"`
	MinLength     string   `json:"min_prefixlen"`
	MaxLength     string   `json:"max_prefixlen"`
	Quota         *int64   `json:"default_quota"`
	Shared        bool     `json:"shared"`
	Default       bool     `json:"is_default"`
	Scope         *string  `json:"address_scope_id"`
}

func (s *server) subnetPoolRoutes(r chi.Router) {
	type pool = cluster.SubnetPool
	pools := &collection[pool]{
		server: s, path: "/subnetpools", name: "subnetpool", kind: "SubnetPool",
		attributes: []string{"name", "description", "prefixes", "default_prefixlen", "min_prefixlen", "max_prefixlen",
			"default_quota", "shared", "is_default", "address_scope_id"},
		fixed:  []string{"shared"},
		all:    (*cluster.View).SubnetPools,
		get:    func(v *cluster.View, id string) (*pool, bool) { return v.SubnetPool(cluster.SubnetPoolID(id)) },
		head:   func(p *pool) recordHead { return recordHead{string(p.ID), p.Project, p.Revision} },
		shared: func(_ *cluster.View, _ cluster.ProjectID, p *pool) bool { return p.Shared },
		item:   subnetPoolItem,
		tags:   func(p *pool) *[]string { return &p.Tags },
		blank:  func(id string, p cluster.ProjectID) *pool { return &pool{ID: cluster.SubnetPoolID(id), Project: p} },
		apply:  applySubnetPool,
		put:    func(p *pool) cluster.Op { return &cluster.PutSubnetPool{Pool: *p} },
		delete: func(id string, revision uint64) cluster.Op {
			return &cluster.DeleteSubnetPool{ID: cluster.SubnetPoolID(id), Revision: revision}
		},
	}
	pools.routes(r)
	for action, edit := range map[string]func(have, given []string) []string{"add_prefixes": addPrefixes, "remove_prefixes": removePrefixes} {
		r.Put(pools.path+"/{id}/"+action, handle(http.StatusOK, func(r *http.Request) (any, error) {
			c, given, err := prefixAction(r, "prefixes")
			if err != nil {
				return nil, err
			}
			_, err = pools.change(r, c, func(_ *cluster.View, p *pool) error { p.Prefixes = edit(p.Prefixes, given); return nil })
			if err != nil {
				return nil, err
			}
			_, p, err := pools.current(r, c, chi.URLParam(r, "id"))
			if err != nil {
				return nil, err
			}
			return map[string]any{"prefixes": p.Prefixes}, nil
		}))
	}
}

func addPrefixes(have, given []string) []string { return slices.Concat(have, given) }

func removePrefixes(have, given []string) []string {
	var rest []string
	for _, p := range cluster.SubtractPrefixes(mustParsePrefixes(have), mustParsePrefixes(given)) {
		rest = append(rest, p.String())
	}
	return rest
}

func subnetPoolItem(_ *cluster.View, _ *rest.Caller, p *cluster.SubnetPool) item {
	return plainItem(p.ID, subnetPoolBody{
		ownerBody:    ownerOf(p.ID, p.Project),
		standardBody: standardBody{p.Description, orEmpty(p.Tags), rest.Nova(p.Created), rest.Nova(p.Updated), p.Revision},
		Name:         p.Name, Prefixes: p.Prefixes, IPVersion: p.IPVersion(),
		DefaultLength: strconv.Itoa(p.DefaultBits), MinLength: strconv.Itoa(p.MinBits), MaxLength: strconv.Itoa(p.MaxBits),
		Quota: p.Quota, Shared: p.Shared, Default: p.Default, Scope: rest.OrNull(string(p.Scope)),
	}, p.Tags)
}

func applySubnetPool(v *cluster.View, c *rest.Caller, a attributes, p *cluster.SubnetPool) error {
	before, rule := *p, "update_subnetpool"
	if p.Revision == 0 {
		rule = "create_subnetpool"
		if err := a.required("name", "prefixes"); err != nil {
			return err
		}
	}
	if err := cmp.Or(
		a.adminOnly(c, rule, "shared", "is_default"),
		a.text("name", &p.Name, maxName), a.text("description", &p.Description, maxDescription), a.prefixes("prefixes", &p.Prefixes),
		a.boolean("shared", &p.Shared), a.boolean("is_default", &p.Default), read(a, "address_scope_id", &p.Scope),
		readPoolLimits(a, p),
	); err != nil {
		return err
	}
	if len(removePrefixes(before.Prefixes, p.Prefixes)) > 0 {
		return cluster.Errorf(cluster.Invalid,
			"Illegal update to prefixes: Existing prefixes must be a subset of the new prefixes.").WithReason("IllegalSubnetPoolPrefixUpdate")
	}
	if scope, ok := v.AddressScope(p.Scope); p.Scope != before.Scope && p.Scope != "" && (!ok || !scope.Shared && !c.Sees(scope.Project)) {
		return missing("AddressScope", clip(string(p.Scope)))
	}
	return nil
}

// readPoolLimits reads the prefix lengths and the quota of a pool. A new pool has Neutron's defaults.
func readPoolLimits(a attributes, p *cluster.SubnetPool) error {
	if p.Revision == 0 {
		p.MinBits, p.MaxBits = 8, 32
		if p.IPVersion() == 6 {
			p.MinBits, p.MaxBits = 64, 128
		}
	}
	var quota int64
	err := cmp.Or(readNumber(a, "min_prefixlen", &p.MinBits), readNumber(a, "max_prefixlen", &p.MaxBits),
		readNumber(a, "default_prefixlen", &p.DefaultBits), readNumber(a, "default_quota", &quota))
	p.DefaultBits = cmp.Or(p.DefaultBits, p.MinBits)
	if a.null("default_quota") {
		p.Quota = nil
	} else if a.has("default_quota") {
		p.Quota = &quota
	}
	return err
}

// prefixDelegation is the subnetpool_id that asks Neutron for IPv6 prefix delegation.
const prefixDelegation = "prefix_delegation"

// choosePool finds the subnet pool that the request for a subnet names, or nil if it names none.
func choosePool(v *cluster.View, c *rest.Caller, a attributes, ipVersion int) (*cluster.SubnetPool, error) {
	var id cluster.SubnetPoolID
	var byDefault bool
	if err := cmp.Or(read(a, "subnetpool_id", &id), a.boolean("use_default_subnetpool", &byDefault)); err != nil {
		return nil, err
	}
	if id == "" && !byDefault {
		return nil, nil
	}
	p, ok := v.SubnetPool(id)
	if byDefault {
		p, ok = v.DefaultSubnetPool(cmp.Or(ipVersion, 4))
	}
	ok = ok && (p.Shared || c.Sees(p.Project))
	switch {
	case byDefault && id != "":
		return nil, invalid("subnetpool_id and use_default_subnetpool cannot both be specified")
	case id == prefixDelegation:
		return nil, invalid("IPv6 prefix delegation is not supported")
	case !ok && byDefault:
		return nil, invalid("No default subnetpool found for IPv%d", cmp.Or(ipVersion, 4))
	case !ok:
		return nil, missing("SubnetPool", clip(string(id)))
	case ipVersion != 0 && ipVersion != p.IPVersion():
		return nil, invalid("Cannot allocate IPv%d subnet from IPv%d subnet pool", ipVersion, p.IPVersion())
	}
	return p, nil
}
