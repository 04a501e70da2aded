package rest

import (
	"cmp"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/guards"
)

// checkGuards refuses a command that a server's lock forbids the caller, who may be nil, or that deletes
// what something else needs. It also checks the version gate ahead of the leader, which may be too old to read the command.
func checkGuards(view *cluster.View, caller *Caller, c *cluster.Command) error {
	if _, repeated := view.Answered(c); repeated {
		return nil
	}
	if err := view.CheckVersion(c.Op); err != nil {
		return err
	}
	if err := view.CheckSite(c.Op); err != nil {
		return err
	}
	return cmp.Or(view.CheckLocks(c.Op, caller == nil || caller.Admin()), view.CheckDependents(c.Op))
}

// checkRouteLock refuses a member's request for a locked server, if its route declares that. The
// handler refuses those who may not change the server at all.
func checkRouteLock(r *http.Request, b Backend, caller *Caller) error {
	if caller.Admin() || caller.RequireMember() != nil {
		return nil
	}
	route, _ := guards.Find(exchangeOf(r).service, r)
	if route.Server == "" {
		return nil
	}
	view, err := View(r, b)
	if err != nil {
		return err
	}
	if in, ok := view.Instance(cluster.InstanceID(FilterID(route.Server))); ok && caller.Sees(in.Project) && in.Spec.Locked != "" {
		return cluster.Errorf(cluster.Conflict, "Server %q is locked.", in.Spec.Name)
	}
	return nil
}
