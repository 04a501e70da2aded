package peer

import (
	"context"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/poolusage"
)

const poolContentsPath = "/v1/pool-contents"

// PoolMeasurer measures what fills this node's pools.
type PoolMeasurer interface {
	PoolContents(ctx context.Context, pool string) (poolusage.Report, error)
}

func (s *server) poolContentsRoutes(r chi.Router) {
	if s.Contents == nil {
		return
	}
	r.Get(poolContentsPath, func(w http.ResponseWriter, r *http.Request) {
		report, err := s.Contents.PoolContents(r.Context(), r.FormValue("pool"))
		if err != nil {
			err = cluster.Errorf(cluster.Conflict, "%v", err)
		}
		s.answer(w, report, err)
	})
}

// PoolContents asks a node what fills one of its pools.
func (c *Client) PoolContents(ctx context.Context, node cluster.NodeID, pool string) (report poolusage.Report, err error) {
	err = c.call(ctx, http.MethodGet, node, poolContentsPath+"?pool="+url.QueryEscape(pool), nil, &report)
	return report, err
}
