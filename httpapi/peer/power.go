package peer

import (
	"context"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// PowerStatus is how far a node is in shutting its guests down, or in starting them again.
type PowerStatus struct {
	Stopping   bool `json:"stopping"`    // it is shutting down; the next three fields need this
	Running    int  `json:"running"`     // guests that it waits for
	Stuck      int  `json:"stuck"`       // guests that are still on after their time limit
	StopOrder  int  `json:"stop_order"`  // guests with a lower start order wait with their shutdown
	StartOrder int  `json:"start_order"` // guests with a higher start order wait with their start
}

// PowerReporter knows this node's PowerStatus.
type PowerReporter interface {
	PowerStatus() PowerStatus
}

func (s *server) powerRoutes(r chi.Router) {
	if s.Power != nil {
		r.Get("/v1/power", func(w http.ResponseWriter, _ *http.Request) { s.answer(w, s.Power.PowerStatus(), nil) })
	}
}

// PowerStatus asks a node for its progress. It needs no quorum.
func (c *Client) PowerStatus(ctx context.Context, node cluster.NodeID) (out PowerStatus, err error) {
	err = c.call(ctx, http.MethodGet, node, "/v1/power", nil, &out)
	return out, err
}
