package keymanager

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// showACL replies with Barbican's default, which is the only access rule here.
func showACL[T any](find func(*cluster.View, cluster.ProjectID, string) (T, error)) func(*call) error {
	return func(c *call) error {
		_, err := find(c.view, c.caller.ProjectID(), rest.Param(c.Request, "id"))
		if err == nil {
			rest.Reply(c.w, http.StatusOK, object{"read": object{"project-access": true}})
		}
		return err
	}
}

// setACL accepts a change that leaves the default in place. It refuses any other, which would not be enforced.
func setACL[T any](kind string, find func(*cluster.View, cluster.ProjectID, string) (T, error)) func(*call) error {
	return func(c *call) error {
		id := rest.Param(c.Request, "id")
		if _, err := find(c.view, c.caller.ProjectID(), id); err != nil {
			return err
		}
		if c.Method == http.MethodDelete {
			c.w.WriteHeader(http.StatusOK)
			return nil
		}
		in, err := rest.DecodeStrict[struct {
			Read struct {
				Users   []string `json:"users"`
				Project *bool    `json:"project-access"`
			} `json:"read"`
		}](c.Request)
		if err != nil {
			return err
		}
		if len(in.Read.Users) > 0 || in.Read.Project != nil && !*in.Read.Project {
			return cluster.Errorf(cluster.Invalid, "Access to a %s is always by its project. An ACL cannot name users or turn off project-access.", kind)
		}
		rest.Reply(c.w, http.StatusOK, object{"acl_ref": c.ref(kind, id) + "/acl"})
		return nil
	}
}
