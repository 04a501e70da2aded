package peer

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// CapacityPage is a part of a node's capacity histories, in the order of their keys.
type CapacityPage struct {
	Histories []byte `json:"histories"`      // encoded
	Next      string `json:"next,omitempty"` // the first key of the next page
}

// CapacityStore holds what this node knows of the history of the cluster, its nodes, projects and pools.
type CapacityStore interface {
	// CapacityPage returns at most count histories, from the given key on. It fits into one reply.
	CapacityPage(from string, count int) CapacityPage
}

func (s *server) capacityRoutes(r chi.Router) {
	if s.Capacities == nil {
		return
	}
	r.Get("/v1/usage/capacity", func(w http.ResponseWriter, r *http.Request) {
		count, _ := strconv.Atoi(r.URL.Query().Get("count")) // The store limits it.
		reply(w, s.Capacities.CapacityPage(r.URL.Query().Get("from"), count))
	})
}

// CapacityPage calls CapacityStore.CapacityPage on a node.
func (c *Client) CapacityPage(ctx context.Context, node cluster.NodeID, from string, count int) (CapacityPage, error) {
	var out CapacityPage
	query := url.Values{"from": {from}, "count": {strconv.Itoa(count)}}
	err := c.callUsage(ctx, http.MethodGet, node, "/v1/usage/capacity?"+query.Encode(), nil, &out)
	return out, err
}
