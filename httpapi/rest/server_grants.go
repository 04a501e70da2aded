package rest

import (
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/guards"
)

// grantRoutes are what a caller who has only granted servers may request, besides the identity
// service and the routes that package clusterapi declares for such callers. Their handlers show what
// Caller.SeesServer allows. Any other route is refused, so a new one cannot reveal the project's
// other servers.
var grantRoutes = []string{
	"GET /compute/servers", "GET /compute/servers/detail", "GET /compute/servers/{server}",
	"POST /compute/servers/{server}/action", "POST /compute/servers/{server}/remote-consoles",
	"GET /compute/servers/{server}/os-instance-actions", "GET /compute/servers/{server}/os-instance-actions/{request}",
	"GET /compute/servers/{server}/ips", "GET /compute/flavors", "GET /compute/flavors/detail", "GET /compute/flavors/{flavor}",
}

// OnlyServers reports whether the caller may read nothing of the project but the granted servers.
func (c *Caller) OnlyServers() bool { return len(c.Servers) > 0 && c.RequireReader() != nil }

// SeesServer is Sees for a server, which may be granted to the caller.
func (c *Caller) SeesServer(in *cluster.Instance) bool { return c.Sees(in.Project) || c.Servers[in.ID] }

// Operates reports whether the caller may switch the power and use the consoles of a server that it sees.
func (c *Caller) Operates(id cluster.InstanceID) bool {
	return c.RequireMember() == nil || c.Servers[id] || c.Project != nil && slices.ContainsFunc(c.Roles, (*cluster.Role).IsOperator)
}

func checkGrantRoute(r *http.Request, c *Caller) error {
	service := exchangeOf(r).service
	if !c.OnlyServers() || service == "identity" {
		return nil
	}
	if route, _ := guards.Find(service, r); route.ForGrantees || slices.Contains(grantRoutes, route.Pattern) {
		return nil
	}
	return cluster.Errorf(cluster.Forbidden, "You operate single servers of this project, and this request needs a role in it.")
}
