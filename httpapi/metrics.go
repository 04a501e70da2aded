package httpapi

import (
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// MetricsHandler serves /metrics with the handler that serve returns for the caller. It needs a
// token, or an application credential by basic authentication. It checks them against this node's
// own view, so that it works without a quorum.
func MetricsHandler(b rest.Backend, tokens *identity.Tokens, log *slog.Logger, serve func(*rest.Caller) http.Handler) http.Handler {
	basic := identity.NewBasicAuth(b, tokens)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var caller *rest.Caller
		var err error
		if token := r.Header.Get(rest.TokenHeader); token != "" {
			caller, err = tokens.Verify(b.Local(), token, time.Now())
		} else {
			caller, err = basic.Verify(r, b.Local())
		}
		if err == nil {
			err = mayScrape(caller)
		}
		if err != nil {
			if cluster.CodeOf(err) == cluster.Unauthorized {
				log.Info("authentication of a metrics scrape refused", "why", err, "from", r.RemoteAddr)
			}
			rest.KeystoneErrors.Fail(w, r, err)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		serve(caller).ServeHTTP(w, r)
	})
}

// mayScrape enforces the access rules of an application credential.
func mayScrape(c *rest.Caller) error {
	allows := func(r *cluster.AccessRule) bool {
		return r.Service == "metrics" && r.Method == http.MethodGet && r.Path == "/metrics"
	}
	if len(c.AccessRules) > 0 && !slices.ContainsFunc(c.AccessRules, allows) {
		return cluster.Errorf(cluster.Unauthorized, "No access rule of the application credential allows this request.")
	}
	return nil
}
