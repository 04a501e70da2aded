package peer

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// Imports writes the data of imported disks into this node's volumes.
type Imports interface {
	// Write stores a stream of package sparse, and returns when it is durable.
	Write(ctx context.Context, id cluster.VolumeID, stream io.Reader) error

	// Seal returns when no write to the volume is in progress, and refuses all later ones.
	Seal(ctx context.Context, id cluster.VolumeID) error
}

func (s *server) importRoutes(r chi.Router) {
	serve := func(do func(*http.Request, cluster.VolumeID) error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if err := do(r, cluster.VolumeID(chi.URLParam(r, "id"))); err != nil {
				fail(w, s.Log, err)
			}
		}
	}
	r.Put("/v1/imports/{id}", serve(func(r *http.Request, id cluster.VolumeID) error { return s.Imports.Write(r.Context(), id, r.Body) }))
	r.Delete("/v1/imports/{id}", serve(func(r *http.Request, id cluster.VolumeID) error { return s.Imports.Seal(r.Context(), id) }))
}

func importPath(id cluster.VolumeID) string { return "/v1/imports/" + url.PathEscape(string(id)) }

// WriteImport is Imports.Write on another node.
func (c *Client) WriteImport(ctx context.Context, node cluster.NodeID, id cluster.VolumeID, stream io.Reader) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "https://"+string(node)+importPath(id), io.NopCloser(stream))
	if err != nil {
		return err
	}
	res, err := c.http.Do(req)
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "The host of volume %s did not take the data.", id)
	}
	defer drain(res.Body)
	if res.StatusCode != http.StatusOK {
		return refusalOf(res, node)
	}
	return nil
}

// SealImport is Imports.Seal on another node.
func (c *Client) SealImport(ctx context.Context, node cluster.NodeID, id cluster.VolumeID) error {
	err := c.call(ctx, http.MethodDelete, node, importPath(id), nil, nil)
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "The host of volume %s did not answer.", id)
	}
	return nil
}
