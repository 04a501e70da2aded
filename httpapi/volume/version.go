package volume

import (
	"net/http"

	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// version is a microversion of the volume API. The major part is always 3.
type version = osapi.Microversion

// The microversions that are served.
const (
	oldest version = 0
	newest version = 70
)

var microversions = osapi.Versions{Service: "volume", Major: 3, Min: oldest, Max: newest, LastWins: true, PartialName: true}

// negotiate chooses the microversion of a request and names it in the response. Vary and the
// request ID are set on errors too.
func negotiate(w http.ResponseWriter, r *http.Request) (version, error) {
	w.Header().Set("Vary", osapi.VersionHeader)
	w.Header().Set(rest.ComputeRequestIDHeader, rest.RequestIDOf(r))
	return microversions.Negotiate(w, r)
}

const maxShown = 64

func clip(s string) string {
	if len(s) > maxShown {
		return s[:maxShown]
	}
	return s
}

// versions says which versions of the API there are.
func versions(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		microversions.SetHeaders(w, microversions.Format(oldest))
		w.Header().Set(rest.ComputeRequestIDHeader, rest.RequestIDOf(r))
		rest.Reply(w, status, map[string]any{"versions": []any{map[string]any{
			"id": "v3.0", "status": "CURRENT", "updated": "2022-08-31T00:00:00Z",
			"version": microversions.Format(newest), "min_version": microversions.Format(oldest),
			"links": []any{
				map[string]string{"rel": "describedby", "type": "text/html", "href": "https://docs.openstack.org/"},
				rest.Link{Rel: "self", Href: rest.BaseURL(r) + Path + "/v3/"},
			},
			"media-types": []any{map[string]string{"base": "application/json", "type": "application/vnd.openstack.volume+json;version=3"}},
		}}})
	}
}
