package peer

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

const poolProbePath = "/v1/pools/probe"

// PoolProbe is one step in checking the directory of a storage pool that is being added.
type PoolProbe struct {
	Step string `json:"step"`
	Pool string `json:"pool"`
	Path string `json:"path"`
	ID   string `json:"id"` // of the temporary file that the node writes

	// Alone is set if no other node has to see the directory, which would show that it is mounted.
	Alone bool `json:"alone,omitempty"`
}

// PoolProber checks directories on this node.
type PoolProber interface {
	// ProbePool runs a step, which may return the IDs of the temporary files in the directory. The
	// code is Invalid if the directory cannot be used.
	ProbePool(ctx context.Context, q PoolProbe) ([]string, error)
}

func (s *server) poolRoutes(r chi.Router) {
	if s.Pools == nil {
		return
	}
	r.Post(poolProbePath, func(w http.ResponseWriter, r *http.Request) {
		var q PoolProbe
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&q); err != nil {
			fail(w, s.Log, cluster.Errorf(cluster.Invalid, "read the probe: %v", err))
			return
		}
		ids, err := s.Pools.ProbePool(r.Context(), q)
		s.answer(w, ids, err)
	})
}

// ProbePool calls PoolProber.ProbePool on a node.
func (c *Client) ProbePool(ctx context.Context, node cluster.NodeID, q PoolProbe) (ids []string, err error) {
	body, err := json.Marshal(q)
	if err == nil {
		err = c.call(ctx, http.MethodPost, node, poolProbePath, body, &ids)
	}
	return ids, err
}
