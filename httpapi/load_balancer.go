package httpapi

import (
	"net/http"

	"github.com/kilonova/kilonova/httpapi/internal/loadbalancer"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// LoadBalancerRouter returns the handler of Octavia's API v2, for Config.LoadBalancer.
func LoadBalancerRouter(backend rest.Backend, verifier rest.Verifier) http.Handler {
	return loadbalancer.Router(backend, verifier)
}
