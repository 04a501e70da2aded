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

// checkRoles refuses a caller who lacks the route's role.
func (e *endpoint) checkRoles(caller *rest.Caller) error {
	switch needed := cmp.Or(e.routerChecks, e.access); {
	case needed >= forAdmins:
		return caller.RequireAdmin()
	case needed == forMembers:
		return cmp.Or(caller.RequireReader(), caller.RequireMember())
	case needed == forGrantees && caller.OnlyServers():
		return nil
	}
	return caller.RequireReader()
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
