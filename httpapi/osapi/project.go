package osapi

import (
	"context"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

type projectKey struct{}

var projectIDFormat = lazyregexp.New(`^[0-9a-f]{32}$`)

// StripProject is middleware that removes the project ID with which older clients begin a path.
// The service reads the ID with PathProject and must check that the caller may use it.
func StripProject(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rctx := chi.RouteContext(r.Context())
		id, path, ok := strings.Cut(strings.TrimPrefix(rctx.RoutePath, "/"), "/")
		if ok && projectIDFormat.MatchString(id) {
			rctx.RoutePath = "/" + path
			r = r.WithContext(context.WithValue(r.Context(), projectKey{}, id))
		}
		next.ServeHTTP(w, r)
	})
}

// PathProject returns the project ID that StripProject removed from the path, if there was one.
func PathProject(r *http.Request) (id string, ok bool) {
	id, ok = r.Context().Value(projectKey{}).(string)
	return id, ok
}
