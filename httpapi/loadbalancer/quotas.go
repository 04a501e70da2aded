package loadbalancer

import (
	"maps"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
)

// quotaNames maps the attributes of a quota to limits. Octavia has two spellings of two of them.
var quotaNames = map[string]cluster.QuotaName{
	"loadbalancer": cluster.QuotaLoadBalancers, "load_balancer": cluster.QuotaLoadBalancers,
	"healthmonitor": cluster.QuotaHealthMonitors, "health_monitor": cluster.QuotaHealthMonitors,
	"listener": cluster.QuotaListeners, "pool": cluster.QuotaPools, "member": cluster.QuotaMembers,
	"l7policy": cluster.QuotaL7Policies, "l7rule": cluster.QuotaL7Rules,
}

func quotaRoutes() []route {
	return []route{
		{http.MethodGet, "/quotas", http.StatusOK, listQuotas},
		{http.MethodGet, "/quotas/defaults", http.StatusOK, showDefaultQuota},
		{http.MethodGet, "/quotas/{project}", http.StatusOK, showQuota},
		{http.MethodGet, "/quotas/{project}/default", http.StatusOK, showDefaultQuota},
		{http.MethodPut, "/quotas/{project}", http.StatusAccepted, updateQuota},
		{http.MethodDelete, "/quotas/{project}", http.StatusAccepted, resetQuota},
	}
}

func (c *call) limits(p cluster.ProjectID) object {
	limits := object{}
	for attribute, name := range quotaNames {
		limits[attribute] = int(c.view.Limit(p, name))
	}
	return limits
}

// listQuotas lists the projects for which a limit of this service is set.
func listQuotas(c *call) (object, error) {
	var list []object
	for p := range c.view.Projects() {
		q, ok := c.view.Quota(p.ID)
		if !ok || !c.caller.Sees(p.ID) {
			continue
		}
		for _, name := range quotaNames {
			if _, set := q.Limits[name]; set {
				limits := c.limits(p.ID)
				limits["id"], limits["project_id"] = p.ID, p.ID
				list = append(list, limits)
				break
			}
		}
	}
	return c.list("quotas", list)
}

func showDefaultQuota(c *call) (object, error) {
	if p := cluster.ProjectID(c.param("project")); p != "" && !c.caller.Sees(p) {
		return nil, errForbidden
	}
	return object{"quota": c.limits("")}, nil
}

func showQuota(c *call) (object, error) {
	p := cluster.ProjectID(c.param("project"))
	if !c.caller.Sees(p) {
		return nil, errForbidden
	}
	return object{"quota": c.limits(p)}, nil
}

func updateQuota(c *call) (object, error) {
	if !c.caller.Admin() {
		return nil, errForbidden
	}
	a, err := body[attributes](c, "quota")
	if err != nil {
		return nil, err
	}
	if err := c.changeQuota(func(limits map[cluster.QuotaName]int64) error {
		in := newInput(a)
		for attribute, name := range quotaNames {
			reset, limit := !in.has(attribute), 0
			if _, given := in.unread[attribute]; given {
				in.number(attribute, &limit, 0)
				if limits[name] = int64(limit); reset {
					delete(limits, name)
				}
			}
		}
		return in.done()
	}); err != nil {
		return nil, err
	}
	return showQuota(c)
}

func resetQuota(c *call) (object, error) {
	if !c.caller.Admin() {
		return nil, errForbidden
	}
	return nil, c.changeQuota(func(limits map[cluster.QuotaName]int64) error {
		for _, name := range quotaNames {
			delete(limits, name)
		}
		return nil
	})
}

// changeQuota edits the limits of the project in the path. They include those of other services.
func (c *call) changeQuota(edit func(map[cluster.QuotaName]int64) error) error {
	_, err := c.change(func() (cluster.Op, error) {
		q := cluster.Quota{Project: cluster.ProjectID(c.param("project")), Limits: map[cluster.QuotaName]int64{}}
		if old, ok := c.view.Quota(q.Project); ok {
			q.Revision = old.Revision
			maps.Copy(q.Limits, old.Limits)
		}
		return &cluster.PutQuota{Quota: q}, edit(q.Limits)
	})
	return err
}
