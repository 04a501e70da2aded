package rest

import "net/http"

// Explicit reports whether a request has kilonova:explicit=true in its query. Its user then knows what it
// removes: one of Kilonova's own keys, the tag of a schedule, or a template. Other clients remove
// whatever they did not create, so without it those stay.
func Explicit(r *http.Request) bool { return r.URL.Query().Get("kilonova:explicit") == "true" }
