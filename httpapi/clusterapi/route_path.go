package clusterapi

import (
	"fmt"
	"net/url"
	"strings"
)

// At returns the route with values for all parameters of its path, in their order. It panics if
// their number is wrong.
func (r Route[In, Out]) At(values ...string) Route[In, Out] {
	if strings.Count(r.Path, "{") != len(values) {
		panic(fmt.Sprintf("clusterapi: the path %s does not have %d parameters", r.Path, len(values)))
	}
	for _, value := range values { // An escaped value has no braces.
		r.Path = r.Path[:strings.Index(r.Path, "{")] + url.PathEscape(value) + r.Path[strings.Index(r.Path, "}")+1:]
	}
	return r
}

// With returns the route with one more query parameter, whose value is formatted as by fmt.Sprint.
func (r Route[In, Out]) With(name string, value any) Route[In, Out] {
	return r.WithQuery(url.Values{name: {fmt.Sprint(value)}})
}

// WithQuery returns the route with more query parameters.
func (r Route[In, Out]) WithQuery(query url.Values) Route[In, Out] {
	if text := query.Encode(); text != "" && strings.Contains(r.Path, "?") {
		r.Path += "&" + text
	} else if text != "" {
		r.Path += "?" + text
	}
	return r
}
