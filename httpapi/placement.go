package httpapi

import (
	"net/http"

	"github.com/kilonova/kilonova/httpapi/placementapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// PlacementRouter returns the handler of the read-only Placement API, for Config.Placement.
func PlacementRouter(backend rest.Backend, verifier rest.Verifier) http.Handler {
	return placementapi.Router(backend, verifier)
}
