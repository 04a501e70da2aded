package peer

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/sparse"
)

// Imports writes the data of imported disks into this node's volumes.
type Imports interface {
	// Write stores a stream of package sparse, and returns when it is durable.
	Write(ctx context.Context, id cluster.VolumeID, stream io.Reader) error

	// Seal returns when no write to the volume is in progress, and refuses all later ones.
	Seal(ctx context.Context, id cluster.VolumeID) error
}

// ImportPasses is what Imports also implements for imports that pass over a disk more than once.
type ImportPasses interface {
	// WritePass is Write for as long as a pass is the current one.
	WritePass(ctx context.Context, id cluster.VolumeID, pass string, stream io.Reader) error

	// Summarize returns the hashes of ranges or, without any, where the volume has data.
	Summarize(ctx context.Context, id cluster.VolumeID, pass string, ranges []sparse.ByteRange) (sparse.DiskSummary, error)
}

func (s *server) importRoutes(r chi.Router) {
	serve := func(do func(*http.Request, cluster.VolumeID) error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if err := do(r, cluster.VolumeID(chi.URLParam(r, "id"))); err != nil {
				fail(w, s.Log, err)
			}
		}
	}
	passes, hasPasses := s.Imports.(ImportPasses)
	r.Put("/v1/imports/{id}", serve(func(r *http.Request, id cluster.VolumeID) error {
		if hasPasses {
			return passes.WritePass(r.Context(), id, r.URL.Query().Get("pass"), r.Body)
		}
		return s.Imports.Write(r.Context(), id, r.Body)
	}))
	r.Post("/v1/imports/{id}", func(w http.ResponseWriter, r *http.Request) {
		var ranges []sparse.ByteRange
		if json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&ranges) != nil || !hasPasses {
			fail(w, s.Log, cluster.Errorf(cluster.Invalid, "The volume cannot be compared."))
		} else if summary, err := passes.Summarize(r.Context(), cluster.VolumeID(chi.URLParam(r, "id")), r.URL.Query().Get("pass"), ranges); err != nil {
			fail(w, s.Log, err)
		} else {
			reply(w, summary)
		}
	})
	r.Delete("/v1/imports/{id}", serve(func(r *http.Request, id cluster.VolumeID) error { return s.Imports.Seal(r.Context(), id) }))
}

func importPath(id cluster.VolumeID) string { return "/v1/imports/" + url.PathEscape(string(id)) }

// WriteImportPass is ImportPasses.WritePass on another node.
func (c *Client) WriteImportPass(ctx context.Context, node cluster.NodeID, id cluster.VolumeID, pass string, stream io.Reader) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "https://"+string(node)+importPath(id)+"?pass="+url.QueryEscape(pass), io.NopCloser(stream))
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

// SummarizeImport is ImportPasses.Summarize on another node.
func (c *Client) SummarizeImport(ctx context.Context, node cluster.NodeID, id cluster.VolumeID, pass string, ranges []sparse.ByteRange) (s sparse.DiskSummary, err error) {
	body, err := json.Marshal(ranges)
	if err != nil {
		return s, err
	}
	err = c.call(ctx, http.MethodPost, node, importPath(id)+"?pass="+url.QueryEscape(pass), body, &s)
	if refusal := new(cluster.Error); err != nil && !errors.As(err, &refusal) {
		err = cluster.Errorf(cluster.Unavailable, "The host of volume %s did not answer.", id)
	}
	return s, err
}

// SealImport is Imports.Seal on another node.
func (c *Client) SealImport(ctx context.Context, node cluster.NodeID, id cluster.VolumeID) error {
	err := c.call(ctx, http.MethodDelete, node, importPath(id), nil, nil)
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "The host of volume %s did not answer.", id)
	}
	return nil
}
