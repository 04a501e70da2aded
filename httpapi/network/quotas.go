package network

import (
	"maps"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// quotaNames are the limits of this service.
var quotaNames = []cluster.QuotaName{cluster.QuotaNetworks, cluster.QuotaSubnets, cluster.QuotaPorts, cluster.QuotaSecurityGroup, cluster.QuotaSecurityGroupRule,
	cluster.QuotaSubnetPools, cluster.QuotaRouters, cluster.QuotaFloatingIP, cluster.QuotaRBACPolicies}

func (s *server) quotaRoutes(r chi.Router) {
	r.Get("/quotas", handle(http.StatusOK, s.listQuotas))
	r.Get("/quotas/tenant", handle(http.StatusOK, ownProject))
	r.Get("/quotas/{project}", handle(http.StatusOK, s.showQuota))
	r.Get("/quotas/{project}/default", handle(http.StatusOK, s.defaultQuota))
	r.Get("/quotas/{project}/details", handle(http.StatusOK, s.quotaDetails))
	r.Get("/quotas/{project}/details.json", handle(http.StatusOK, s.quotaDetails))
	r.Get("/quotas/{project}.json", handle(http.StatusOK, s.showQuota))
	r.Put("/quotas/{project}", handle(http.StatusOK, s.updateQuota))
	r.Delete("/quotas/{project}", handle(http.StatusNoContent, s.deleteQuota))
}

// ownProject tells clients which project their token is for.
func ownProject(r *http.Request) (any, error) {
	return map[string]any{"tenant": map[string]any{"tenant_id": rest.CallerFrom(r.Context()).ProjectID()}}, nil
}

// project is the project of the path, if the caller may see its quota.
func project(r *http.Request) (cluster.ProjectID, error) {
	c, id := rest.CallerFrom(r.Context()), cluster.ProjectID(chi.URLParam(r, "project"))
	if !c.Sees(id) {
		return "", denied("get_quota")
	}
	return id, nil
}

func limits(limit func(cluster.QuotaName) int64) map[string]any {
	out := map[string]any{}
	for _, name := range quotaNames {
		out[string(name)] = limit(name)
	}
	return map[string]any{"quota": out}
}

// used is how much a project uses of a limit.
func used(v *cluster.View, p cluster.ProjectID, name cluster.QuotaName) int64 {
	switch name {
	case cluster.QuotaSecurityGroup:
		groups, _ := v.SecurityGroupCount(p)
		return groups
	case cluster.QuotaSecurityGroupRule:
		_, rules := v.SecurityGroupCount(p)
		return rules
	case cluster.QuotaSubnetPools:
		return v.SubnetPoolCount(p)
	case cluster.QuotaRBACPolicies:
		return v.RBACPolicyCount(p)
	}
	u := v.Usage(p)
	return map[cluster.QuotaName]int64{cluster.QuotaNetworks: u.Networks, cluster.QuotaSubnets: u.Subnets, cluster.QuotaPorts: u.Ports,
		cluster.QuotaRouters: u.Routers, cluster.QuotaFloatingIP: u.FloatingIPs}[name]
}

func (s *server) listQuotas(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	out := []any{}
	for p := range v.Projects() {
		if q, set := v.Quota(p.ID); !set || !ofNetworks(q) || !c.Sees(p.ID) {
			continue
		}
		one := limits(func(n cluster.QuotaName) int64 { return v.Limit(p.ID, n) })["quota"].(map[string]any)
		one["tenant_id"], one["project_id"] = p.ID, p.ID
		out = append(out, one)
	}
	return map[string]any{"quotas": out}, nil
}

// ofNetworks tells whether a quota sets limits of this service, not only those of others.
func ofNetworks(q *cluster.Quota) bool {
	return slices.ContainsFunc(quotaNames, func(n cluster.QuotaName) bool { _, set := q.Limits[n]; return set })
}

func (s *server) showQuota(r *http.Request) (any, error) {
	v, _, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	p, err := project(r)
	if err != nil {
		return nil, err
	}
	return limits(func(n cluster.QuotaName) int64 { return v.Limit(p, n) }), nil
}

func (s *server) defaultQuota(r *http.Request) (any, error) {
	if _, err := project(r); err != nil {
		return nil, err
	}
	return limits(func(n cluster.QuotaName) int64 { return cluster.DefaultQuota[n] }), nil
}

type quotaDetail struct {
	Limit    int64 `json:"limit"`
	Used     int64 `json:"used"`
	Reserved int64 `json:"reserved"`
}

func (s *server) quotaDetails(r *http.Request) (any, error) {
	v, _, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	p, err := project(r)
	if err != nil {
		return nil, err
	}
	out := map[cluster.QuotaName]quotaDetail{}
	for _, name := range quotaNames {
		out[name] = quotaDetail{Limit: v.Limit(p, name), Used: used(v, p, name)}
	}
	return map[string]any{"quota": out}, nil
}

func (s *server) updateQuota(r *http.Request) (any, error) {
	c := rest.CallerFrom(r.Context())
	if !c.Admin() {
		return nil, denied("update_quota")
	}
	if err := refuseRevision(r, "quotas"); err != nil {
		return nil, err
	}
	body, err := rest.Decode[struct {
		Quota attributes `json:"quota"`
	}](r)
	if err != nil {
		return nil, err
	}
	strict := false
	if err := body.Quota.boolean("check_limit", &strict); err != nil {
		return nil, err
	}
	force := !strict // without either flag a limit may be below the usage
	if err := body.Quota.boolean("force", &force); err != nil {
		return nil, err
	}
	strict = strict || !force
	delete(body.Quota, "check_limit")
	delete(body.Quota, "force")
	id := cluster.ProjectID(chi.URLParam(r, "project"))
	_, err = rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		if _, ok := v.Project(id); !ok {
			return nil, missing("Project", string(id))
		}
		q := cluster.Quota{Project: id, Limits: map[cluster.QuotaName]int64{}}
		if old, ok := v.Quota(id); ok {
			q.Revision = old.Revision
			maps.Copy(q.Limits, old.Limits)
		}
		if err := setLimits(q.Limits, body.Quota); err != nil {
			return nil, err
		}
		if strict {
			if err := checkUsed(v, id, body.Quota, q.Limits); err != nil {
				return nil, err
			}
		}
		return &cluster.PutQuota{Quota: q}, nil
	})
	if err != nil {
		return nil, err
	}
	return s.showQuota(r)
}

// setLimits takes over what a request says.
func setLimits(into map[cluster.QuotaName]int64, asked attributes) error {
	for key := range asked {
		name := cluster.QuotaName(key)
		if !slices.Contains(quotaNames, name) {
			return cluster.Errorf(cluster.Invalid, "Unrecognized attribute(s) '%s'", clip(key))
		}
		if asked.null(key) { // The default applies again.
			delete(into, name)
			continue
		}
		var n int64
		if err := readNumber(asked, key, &n); err != nil {
			return err
		}
		if n < cluster.Unlimited {
			return cluster.InvalidInput(key, "'%s' should be -1 or greater.", clip(string(asked[key])))
		}
		into[name] = n
	}
	return nil
}

// checkUsed refuses limits below what is used already.
func checkUsed(v *cluster.View, p cluster.ProjectID, asked attributes, limits map[cluster.QuotaName]int64) error {
	for _, name := range quotaNames {
		if n := used(v, p, name); asked.has(string(name)) && !asked.null(string(name)) && limits[name] != cluster.Unlimited && limits[name] < n {
			return cluster.Errorf(cluster.Invalid, "Quota limit %d for %s must be greater than or equal to already used %d", limits[name], name, n)
		}
	}
	return nil
}

// deleteQuota sets this service's limits back; those of other services stay.
func (s *server) deleteQuota(r *http.Request) (any, error) {
	if !rest.CallerFrom(r.Context()).Admin() {
		return nil, denied("delete_quota")
	}
	if err := refuseRevision(r, "quotas"); err != nil {
		return nil, err
	}
	id := cluster.ProjectID(chi.URLParam(r, "project"))
	_, err := rest.Update(r, s.Backend, func(v *cluster.View) (cluster.Op, error) {
		old, ok := v.Quota(id)
		if !ok {
			return nil, nil
		}
		q := cluster.Quota{Project: id, Revision: old.Revision, Limits: maps.Clone(old.Limits)}
		for _, name := range quotaNames {
			delete(q.Limits, name)
		}
		return &cluster.PutQuota{Quota: q}, nil
	})
	return nil, err
}
