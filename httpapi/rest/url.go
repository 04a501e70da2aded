package rest

import (
	"context"
	"net"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"
)

type schemeKey struct{}

// WithScheme returns the context of a request that a client sent to a proxy with the given scheme.
func WithScheme(ctx context.Context, scheme string) context.Context {
	return context.WithValue(ctx, schemeKey{}, scheme)
}

// Scheme returns "http" or "https", whichever the client used.
func Scheme(r *http.Request) string {
	if scheme, ok := r.Context().Value(schemeKey{}).(string); ok {
		return scheme
	}
	if r.TLS != nil {
		return "https"
	}
	return "http"
}

// BaseURL is the scheme and host under which the client reached this node, without a path or a final slash. Links and
// the catalog are made from it, so that a client stays with the node that it asked.
func BaseURL(r *http.Request) string {
	host := r.Host
	if host == "" { // HTTP/1.0
		if a, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
			host = a.String()
		}
	}
	return (&url.URL{Scheme: Scheme(r), Host: host}).String()
}

// Link is a reference in a body.
type Link struct {
	Rel  string `json:"rel"`
	Href string `json:"href"`
}

// NextURL is the address of the page behind the one that r asked for, whose last item is marker.
func NextURL(r *http.Request, marker string) string {
	q := r.URL.Query()
	q.Set("marker", marker)
	return BaseURL(r) + r.URL.EscapedPath() + "?" + q.Encode()
}

// NextLinks is the list of links under Nova's "servers_links" and the like: one to the next page.
func NextLinks(r *http.Request, marker string) []Link {
	return []Link{{Rel: "next", Href: NextURL(r, marker)}}
}

// PageLink is the link to the "next" or the "previous" page of a list that takes page_reverse.
// Without a marker it leads to the first or the last page.
func PageLink(r *http.Request, rel, marker string) Link {
	q := r.URL.Query()
	q.Del("marker")
	q.Del("page_reverse")
	if marker != "" {
		q.Set("marker", marker)
	}
	if rel == "previous" {
		q.Set("page_reverse", "True")
	}
	return Link{Rel: rel, Href: BaseURL(r) + r.URL.EscapedPath() + "?" + q.Encode()}
}

// Param returns a part of the path that the route names, unescaped.
func Param(r *http.Request, name string) string {
	raw := chi.URLParam(r, name)
	if r.URL.RawPath == "" {
		return raw // the path needed no escapes beyond the usual, so it was split after they were undone
	}
	if text, err := url.PathUnescape(raw); err == nil {
		return text
	}
	return raw
}
