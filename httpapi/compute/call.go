package compute

import (
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// call is one request on its way through a handler. It belongs to the goroutine that serves it.
type call struct {
	*service
	osapi.Call
	links links
}

// links are the two prefixes of Nova's links.
type links struct {
	self     string // https://host/compute/v2.1, and the project's ID when the client put it into the path
	bookmark string // the same without the version
}

// level is who may do something, as the policies of current Nova have it by default.
type level int

const (
	anyone   level = iota // everybody with a token
	reader                // readers in a project, and administrators
	operator              // who may switch the power and use the consoles of the server in the path
	member
	admin
)

// route is one path of the API.
type route struct {
	method, path string
	rule         string // Nova's name for who may, without its prefix
	who          level
	since, until version // the microversions that have it; 0: from the oldest, to the newest
	do           func(*call) error
}

// serve makes the handler of a route. Every error leaves through here.
func (s *service) serve(rt route, legacy bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := s.handle(w, r, rt, legacy); err != nil {
			rest.NovaErrors.Fail(w, r, err)
		}
	})
}

func (s *service) handle(w http.ResponseWriter, r *http.Request, rt route, legacy bool) error {
	c := &call{service: s, Call: osapi.NewCall(w, r, s.Backend)}
	c.Version = oldest
	if !legacy {
		v, err := microversions.Negotiate(w, r)
		if err != nil {
			return err
		}
		c.Version = v
	}
	project, err := checkProject(r, c.Caller)
	if err != nil {
		return err
	}
	base := rest.BaseURL(r)
	c.links = links{self: versionURL(base, legacy) + project, bookmark: base + Path + project}
	if !c.served(rt.since, rt.until) {
		return errNoResource
	}
	if err := c.allow(rt.rule, rt.who); err != nil {
		return err
	}
	if err := c.LoadView(); err != nil {
		return err
	}
	return rt.do(c)
}

// served tells whether the request's microversion is in a range.
func (c *call) served(since, until version) bool {
	return c.Version >= since && (until == 0 || c.Version <= until)
}

// errNoResource is what a path, or an action, says that another microversion has.
var errNoResource = cluster.Errorf(cluster.NotFound, "The resource could not be found.")

// allow checks the policy rule of the given name. Its prefix is os_compute_api, unless it names another.
func (c *call) allow(rule string, who level) error {
	if c.may(who) {
		return nil
	}
	if !strings.HasPrefix(rule, "compute:") {
		rule = "os_compute_api:" + rule
	}
	return cluster.Errorf(cluster.Forbidden, "Policy doesn't allow %s to be performed.", rule)
}

func (c *call) may(who level) bool {
	switch who {
	case reader:
		return c.Caller.Admin() || c.Caller.Project != nil && c.Caller.Has(cluster.RoleReader) || c.Caller.OnlyServers()
	case operator:
		id, _ := rest.CanonicalUUID(c.Param("server"))
		return c.Caller.Operates(cluster.InstanceID(id))
	case member:
		return c.Caller.Admin() || c.Caller.Project != nil && c.Caller.Has(cluster.RoleMember)
	case admin:
		return c.Caller.Admin()
	}
	return true
}

// checkProject refuses a path that names a project other than the caller's. It returns what links must repeat.
func checkProject(r *http.Request, c *rest.Caller) (string, error) {
	id, ok := osapi.PathProject(r)
	switch {
	case !ok:
		return "", nil
	case id != string(c.ProjectID()):
		return "", bad("Malformed request URL: URL's project_id '%s' doesn't match Context's project_id '%s'", id, c.ProjectID())
	}
	return "/" + id, nil
}

// first tells whether the request is not the repetition of an earlier one. What the earlier one made must not be
// held against a repetition: the state, which remembers it, answers instead.
func (c *call) first() bool { return !rest.Repeats(c.R, c.View) }

// send replies with what was written.
func (c *call) send(status int, j *writer) error {
	reply(c.W, status, j)
	return nil
}

// done replies without a body.
func (c *call) done(status int) error {
	c.W.WriteHeader(status)
	return nil
}
