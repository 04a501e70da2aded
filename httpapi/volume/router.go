package volume

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Path is where the service is mounted.
const Path = "/volume"

// Liveness knows which nodes are alive.
type Liveness interface {
	// Liveness tells whether a node is up, and since when it is what it is.
	Liveness(id cluster.NodeID) (up bool, since time.Time)
}

// Config is what the service needs. Backend, Verifier and Node must be set.
type Config struct {
	Backend  rest.Backend
	Verifier rest.Verifier
	Node     cluster.NodeID // this one: it makes images of volumes that are on no node yet
	Liveness Liveness       // nil: every node counts as up

	Manifests ManifestReader // nil: backup records cannot be imported
}

type server struct{ Config }

// Router serves everything below Path, where it must be mounted, inside a rest.Service.
func Router(c Config) http.Handler {
	s := &server{c}
	r := chi.NewRouter()
	r.NotFound(notServed)
	r.MethodNotAllowed(notServed)
	r.Get("/", versions(http.StatusMultipleChoices))
	r.Get("/v3", versions(http.StatusOK))
	v3 := chi.NewRouter()
	v3.Use(anyoneReads(versions(http.StatusOK)))
	v3.Use(rest.Authenticate(c.Backend, c.Verifier, rest.NovaErrors), osapi.StripProject)
	v3.NotFound(notServed)
	v3.MethodNotAllowed(notServed)
	for _, rt := range routes() {
		v3.Method(rt.method, rt.path, s.serve(rt.do))
	}
	r.Mount("/v3", v3)
	return r
}

func notServed(w http.ResponseWriter, r *http.Request) {
	rest.NovaErrors.Fail(w, r, cluster.Errorf(cluster.NotFound, "The resource could not be found."))
}

type route struct {
	method, path string
	do           func(*call) error
}

// call is one request to the service.
type call struct {
	*server
	osapi.Call
	project string // with a slash before it, when the path names the project: links repeat it
}

// anyoneReads answers for the root of a router, which needs no token.
func anyoneReads(root http.HandlerFunc) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet && strings.Trim(chi.RouteContext(r.Context()).RoutePath, "/") == "" {
				root(w, r)
				return
			}
			next.ServeHTTP(w, r)
		})
	}
}

func (s *server) serve(do func(*call) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := &call{server: s, Call: osapi.NewCall(w, r, s.Backend)}
		if err := c.run(do); err != nil {
			rest.NovaErrors.Fail(w, r, inCinder(err))
		}
	}
}

func (c *call) run(do func(*call) error) error {
	var err error
	if c.Version, err = negotiate(c.W, c.R); err != nil {
		return err
	}
	if id, ok := osapi.PathProject(c.R); ok {
		if id != string(c.Caller.ProjectID()) && !c.Caller.Admin() {
			return bad("Malformed request url")
		}
		c.project = "/" + id
	}
	if err := c.LoadView(); err != nil {
		return err
	}
	if err := c.Caller.RequireReader(); err != nil {
		return err
	}
	reads := c.R.Method == http.MethodGet || c.R.Method == http.MethodHead
	if !reads {
		if err := c.Caller.RequireMember(); err != nil {
			return err
		}
	}
	return do(c)
}

// inCinder gives a refusal the status that Cinder has for it where it differs from Nova: a quota that is used up is 413.
func inCinder(err error) error {
	var e *cluster.Error
	if errors.As(err, &e) && e.Code == cluster.OverQuota {
		return &rest.HTTPError{Status: http.StatusRequestEntityTooLarge, Code: e.Code, Message: e.Message, Cause: e.Cause, Advice: e.Advice}
	}
	return err
}

func bad(format string, args ...any) error { return cluster.Errorf(cluster.Invalid, format, args...) }

func missing(what, id string) error {
	return cluster.Errorf(cluster.NotFound, "%s %s could not be found.", what, clip(id))
}

// unsupported is what there is none of.
func unsupported(what string) error {
	return &rest.HTTPError{Status: http.StatusNotImplemented, Code: cluster.Invalid, Message: "The requested functionality is not supported: " + what + "."}
}

// isUp reports whether a node answers.
func (c *call) isUp(n *cluster.Node) bool {
	if c.Liveness == nil {
		return true
	}
	up, _ := c.Liveness.Liveness(n.ID)
	return up
}

func (c *call) admin(rule string) error {
	if c.Caller.Admin() {
		return nil
	}
	return cluster.Errorf(cluster.Forbidden, "Policy doesn't allow %s to be performed.", rule)
}

func (c *call) reply(status int, body any) error {
	rest.Reply(c.W, status, body)
	return nil
}

// done is a reply without a body. Cinder says what type the body would have all the same.
func (c *call) done(status int) error {
	media := "application/json"
	if c.R.Method == http.MethodDelete {
		media = "text/html; charset=UTF-8"
	}
	c.W.Header().Set("Content-Type", media)
	c.W.WriteHeader(status)
	return nil
}

// link is an address below the service's own, with the project when the request named it.
func (c *call) link(path string) string { return rest.BaseURL(c.R) + Path + "/v3" + c.project + path }

func (c *call) links(path string) []rest.Link {
	return []rest.Link{{Rel: "self", Href: c.link(path)}, {Rel: "bookmark", Href: rest.BaseURL(c.R) + Path + c.project + path}}
}

// stamp shows a time as Cinder does: with microseconds and no zone; null when there is none.
func stamp(t cluster.Time) *string { return rest.OrNull(rest.Micros(t)) }
