package clusterapi

import (
	"context"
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

var ShowSharedDirSpace = route("GET /shared-dir/space", forAdmins, classSlow, (*call).sharedDirSpace,
	spec{reply: "space", noBarrier: true, summary: "Measure the shared directory", doc: "#free-space"})

func (c *call) sharedDirSpace() (Space, error) {
	if c.Space != nil {
		if space, ok := c.Space.SharedDirSpace(); ok {
			return space, nil
		}
	}
	return Space{}, cluster.Errorf(cluster.Conflict, "The node that was asked has no usable shared directory.")
}

var ShowCephPoolSpace = route("GET /ceph-pools/{pool}/space", forAdmins, classSlow, (*call).cephPoolSpace,
	spec{reply: "space", summary: "Measure a Ceph pool", doc: "#free-space"})

func (c *call) cephPoolSpace() (Space, error) {
	p, err := findCephPool(c.view, rest.Param(c.r, "pool"))
	if err != nil {
		return Space{}, err
	}
	if c.Space == nil {
		return Space{}, cluster.Errorf(cluster.Conflict, "The node that was asked cannot use Ceph.")
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), poolSpaceTimeout)
	defer cancel()
	space, err := c.Space.PoolSpace(ctx, p)
	switch {
	case err == nil:
		return space, nil
	case ctx.Err() != nil:
		return Space{}, cluster.Errorf(cluster.Conflict, "Ceph did not answer within %s.", poolSpaceTimeout)
	}
	return Space{}, cluster.Errorf(cluster.Conflict, "The node that was asked cannot measure the pool: %v.", err)
}
