package clusterapi

import (
	"context"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Space is how full a storage is, including what others than Kilonova keep in it.
type Space struct {
	UsedBytes int64 `json:"used_bytes"`
	FreeBytes int64 `json:"free_bytes"`
}

// SpaceReader measures the storage that this node shares with others.
type SpaceReader interface {
	// SharedDirSpace returns false if this node has no usable shared directory. It does not block.
	SharedDirSpace() (Space, bool)

	// PoolSpace asks Ceph. The error never includes the key.
	PoolSpace(ctx context.Context, p *cluster.CephPool) (Space, error)
}

// poolSpaceTimeout limits the wait for Ceph.
const poolSpaceTimeout = 8 * time.Second

func (s *server) sharedDirSpace(*http.Request) (any, error) {
	if s.Space != nil {
		if space, ok := s.Space.SharedDirSpace(); ok {
			return map[string]any{"space": space}, nil
		}
	}
	return nil, cluster.Errorf(cluster.Conflict, "The node that was asked has no usable shared directory.")
}

func (s *server) cephPoolSpace(r *http.Request) (any, error) {
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	p, err := findCephPool(view, rest.Param(r, "pool"))
	if err != nil {
		return nil, err
	}
	if s.Space == nil {
		return nil, cluster.Errorf(cluster.Conflict, "The node that was asked cannot use Ceph.")
	}
	ctx, cancel := context.WithTimeout(r.Context(), poolSpaceTimeout)
	defer cancel()
	space, err := s.Space.PoolSpace(ctx, p)
	switch {
	case err == nil:
		return map[string]any{"space": space}, nil
	case ctx.Err() != nil:
		return nil, cluster.Errorf(cluster.Conflict, "Ceph did not answer within %s.", poolSpaceTimeout)
	}
	return nil, cluster.Errorf(cluster.Conflict, "The node that was asked cannot measure the pool: %v.", err)
}
