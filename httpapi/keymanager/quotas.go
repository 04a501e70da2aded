package keymanager

import (
	"maps"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var quotaNames = []cluster.QuotaName{cluster.QuotaSecrets, cluster.QuotaSecretContainers}

func (c *call) replyLimits(key string, p cluster.ProjectID) error {
	limits := object{"orders": 0, "consumers": 0, "cas": 0}
	for _, name := range quotaNames {
		limits[string(name)] = c.view.Limit(p, name)
	}
	rest.Reply(c.w, http.StatusOK, object{key: limits})
	return nil
}

func showQuotas(c *call) error { return c.replyLimits("quotas", c.caller.ProjectID()) }

func showProjectQuotas(c *call) error {
	if err := c.caller.RequireAdmin(); err != nil {
		return err
	}
	return c.replyLimits("project_quotas", cluster.ProjectID(rest.Param(c.Request, "project")))
}

// setProjectQuotas serves PUT and DELETE. The limits that the request does not name return to their defaults.
func setProjectQuotas(c *call) error {
	type request struct {
		Limits map[cluster.QuotaName]*int64 `json:"project_quotas"`
	}
	var in request
	err := c.caller.RequireAdmin()
	if err == nil && c.Method == http.MethodPut {
		in, err = rest.Decode[request](c.Request)
	}
	if err != nil {
		return err
	}
	_, err = rest.Update(c.Request, c.backend, func(v *cluster.View) (cluster.Op, error) {
		q := cluster.Quota{Project: cluster.ProjectID(rest.Param(c.Request, "project")), Limits: map[cluster.QuotaName]int64{}}
		if old, ok := v.Quota(q.Project); ok {
			q.Revision = old.Revision
			maps.Copy(q.Limits, old.Limits)
		}
		for _, name := range quotaNames {
			if delete(q.Limits, name); in.Limits[name] != nil {
				q.Limits[name] = *in.Limits[name]
			}
		}
		return &cluster.PutQuota{Quota: q}, nil
	})
	if err == nil {
		c.w.WriteHeader(http.StatusNoContent)
	}
	return err
}
