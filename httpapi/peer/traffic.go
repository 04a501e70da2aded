package peer

import (
	"context"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// ListenerTraffic is what has passed a listener since its node began to serve it.
type ListenerTraffic struct {
	BytesIn       int64 `json:"bytes_in"`
	BytesOut      int64 `json:"bytes_out"`
	Total         int64 `json:"total"` // connections
	Active        int64 `json:"active"`
	RequestErrors int64 `json:"request_errors"`
}

// TrafficStore has the counters of this node's load balancers.
type TrafficStore interface {
	// Traffic returns those of a load balancer's listeners, by ID.
	Traffic(ctx context.Context, id cluster.LoadBalancerID) (map[string]ListenerTraffic, error)
}

func (s *server) trafficRoutes(r chi.Router) {
	if s.Traffic != nil {
		r.Get("/v1/load-balancers/{id}/traffic", func(w http.ResponseWriter, r *http.Request) {
			traffic, err := s.Traffic.Traffic(r.Context(), cluster.LoadBalancerID(chi.URLParam(r, "id")))
			s.answer(w, traffic, err)
		})
	}
}

// Traffic calls TrafficStore.Traffic on a node.
func (c *Client) Traffic(ctx context.Context, node cluster.NodeID, id cluster.LoadBalancerID) (map[string]ListenerTraffic, error) {
	var out map[string]ListenerTraffic
	err := c.call(ctx, http.MethodGet, node, "/v1/load-balancers/"+url.PathEscape(string(id))+"/traffic", nil, &out)
	return out, err
}
