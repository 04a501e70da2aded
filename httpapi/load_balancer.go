package httpapi

import (
	"context"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/keymanager"
	"github.com/kilonova/kilonova/httpapi/loadbalancer"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// LoadBalancerRouter returns the handler of Octavia's API v2, for Config.LoadBalancer. meter gets the
// statistics from a node, and may be nil.
func LoadBalancerRouter(backend rest.Backend, verifier rest.Verifier,
	meter func(context.Context, cluster.NodeID, cluster.LoadBalancerID) (map[string]peer.ListenerTraffic, error),
) http.Handler {
	return loadbalancer.Router(backend, verifier, meter)
}

// KeyManagerRouter returns the handler of Barbican's API v1, for Config.KeyManager.
func KeyManagerRouter(backend rest.Backend, verifier rest.Verifier) http.Handler {
	return keymanager.Router(backend, verifier)
}
