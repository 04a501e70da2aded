package peer

import (
	"context"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// RouterResolver sends guests' DNS queries out of the routers whose gateway is on this node.
type RouterResolver interface {
	// AskThroughRouter returns the answer to a query. Both are DNS messages.
	AskThroughRouter(ctx context.Context, id cluster.RouterID, query []byte, tcp bool) ([]byte, error)
}

func (s *server) dnsRoutes(r chi.Router) {
	if s.Resolver == nil {
		return
	}
	r.Post("/v1/routers/{id}/dns", func(w http.ResponseWriter, r *http.Request) {
		var answer []byte
		query, err := io.ReadAll(http.MaxBytesReader(w, r.Body, math.MaxUint16))
		if err == nil {
			answer, err = s.Resolver.AskThroughRouter(r.Context(), cluster.RouterID(chi.URLParam(r, "id")), query, r.FormValue("tcp") == "true")
		}
		if err != nil {
			err = cluster.Errorf(cluster.Unavailable, "%v", err)
		}
		s.answer(w, answer, err)
	})
}

// AskThroughRouter calls RouterResolver.AskThroughRouter on a node.
func (c *Client) AskThroughRouter(ctx context.Context, node cluster.NodeID, id cluster.RouterID, query []byte, tcp bool) ([]byte, error) {
	var answer []byte
	err := c.call(ctx, http.MethodPost, node, "/v1/routers/"+url.PathEscape(string(id))+"/dns?tcp="+strconv.FormatBool(tcp), query, &answer)
	return answer, err
}
