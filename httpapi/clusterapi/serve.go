package clusterapi

import (
	"cmp"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// addRoute serves a declared route below a prefix.
func (s *server) addRoute(r chi.Router, prefix string, e *endpoint) {
	var h http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := s.newCall(w, r, e).serve(); err != nil {
			rest.NovaErrors.Fail(w, r, err)
		} else if e.status == http.StatusNoContent {
			w.WriteHeader(e.status)
		}
	})
	if e.bodyLimit != 0 {
		h = rest.WithBodyLimit(e.bodyLimit)(h)
	}
	r.Method(e.method, prefix+e.path, h)
}

// serve enforces the route's declaration, and calls its handler.
func (c *call) serve() error {
	e := c.endpoint
	if e.prepare != nil {
		e.prepare(c)
	}
	if !c.socket {
		if err := e.checkRoles(rest.CallerFrom(c.r.Context())); err != nil {
			return err
		}
	}
	if e.needs != nil {
		if err := e.needs(c); err != nil {
			return err
		}
	}
	if !e.noBarrier {
		if err := c.readView(); err != nil {
			return err
		}
	}
	if e.access == forUnrestrictedAdmins {
		if err := c.requireUnrestrictedAdmin(); err != nil {
			return err
		}
	}
	return e.handle(c)
}

// checkRoles refuses a caller who lacks the route's role. A caller with only granted servers counts
// as a reader, because package rest lets that caller reach only the routes that show no other
// server.
func (e *endpoint) checkRoles(caller *rest.Caller) error {
	needed := cmp.Or(e.routerChecks, e.access)
	var reader, member, admin error
	if !caller.OnlyServers() {
		reader = caller.RequireReader()
	}
	if needed == forMembers || needed > forMembers && e.method != http.MethodGet {
		member = caller.RequireMember()
	}
	if needed >= forAdmins {
		admin = caller.RequireAdmin()
	}
	if e.stepwise {
		return cmp.Or(reader, member, admin)
	}
	return cmp.Or(admin, reader, member)
}

// reply sends a handler's result with the route's status and key, or returns the handler's error.
func (c *call) reply(body any, err error) error {
	if err != nil {
		return err
	}
	if key := c.endpoint.reply; key != "" {
		body = map[string]any{key: body}
	}
	rest.Reply(c.w, c.endpoint.status, body)
	return nil
}

// notFound answers a request that has no route. Only administrators learn that it has none.
func (s *server) notFound(w http.ResponseWriter, r *http.Request) {
	if !s.socket {
		if err := rest.CallerFrom(r.Context()).RequireAdmin(); err != nil {
			rest.NovaErrors.Fail(w, r, err)
			return
		}
	}
	rest.NotFoundPage(w, r)
}
