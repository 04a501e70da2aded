package peer

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostdisk"
)

const hostDisksPath = "/v1/host-disks"

// HostDisks lists and formats the disks of this node's host.
type HostDisks interface {
	ListDisks(ctx context.Context) ([]hostdisk.Disk, error)
	FormatDisks(ctx context.Context, pool string, devices []string) error
}

type formatRequest struct {
	Pool    string   `json:"pool"`
	Devices []string `json:"devices"`
}

func (s *server) hostDiskRoutes(r chi.Router) {
	if s.HostDisks == nil {
		return
	}
	r.Get(hostDisksPath, func(w http.ResponseWriter, r *http.Request) {
		disks, err := s.HostDisks.ListDisks(r.Context())
		if err != nil {
			err = cluster.Errorf(cluster.Conflict, "The disks cannot be listed: %v.", err)
		}
		s.answer(w, disks, err)
	})
	r.Post(hostDisksPath, func(w http.ResponseWriter, r *http.Request) {
		var req formatRequest
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&req)
		if err == nil {
			err = s.HostDisks.FormatDisks(r.Context(), req.Pool, req.Devices)
		}
		if err != nil {
			err = cluster.Errorf(cluster.Conflict, "The pool cannot be added: %v.", err)
		}
		s.answer(w, struct{}{}, err)
	})
}

// ListDisks asks a node for its host's disks.
func (c *Client) ListDisks(ctx context.Context, node cluster.NodeID) (disks []hostdisk.Disk, err error) {
	err = c.call(ctx, http.MethodGet, node, hostDisksPath, nil, &disks)
	return disks, err
}

// FormatDisks has a node format and mount disks for a pool. It may be repeated.
func (c *Client) FormatDisks(ctx context.Context, node cluster.NodeID, pool string, devices []string) error {
	body, err := json.Marshal(formatRequest{pool, devices})
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPost, node, hostDisksPath, body, nil)
}
