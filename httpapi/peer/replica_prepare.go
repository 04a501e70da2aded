package peer

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
)

// maxPrepareBytes limits the list of ranges in a request to prepare a replica.
const maxPrepareBytes = 16 << 20

// ReplicaPreparer is an optional interface of Replicas that builds a replica from an old copy.
type ReplicaPreparer interface {
	// Prepare creates one disk of a new replica, and reports whether it has reused an old copy.
	// unmirrored are the ranges that the mirror may never send. It is refused as Take with Anew is.
	Prepare(ctx context.Context, c Copy, unmirrored []Extent) (reused bool, err error)
}

func (s *server) prepareReplica(w http.ResponseWriter, r *http.Request) {
	preparer, ok := s.Replicas.(ReplicaPreparer)
	if !ok {
		http.NotFound(w, r)
		return
	}
	var (
		unmirrored []Extent
		reused     bool
	)
	c, err := copyOf(r)
	if err == nil {
		if err = json.NewDecoder(http.MaxBytesReader(w, r.Body, maxPrepareBytes)).Decode(&unmirrored); err != nil {
			err = cluster.Errorf(cluster.Invalid, "read the unmirrored ranges: %v", err)
		}
	}
	if err == nil {
		reused, err = preparer.Prepare(r.Context(), c, unmirrored)
	}
	if err != nil {
		fail(w, s.Log, err)
		return
	}
	reply(w, reused)
}

// PrepareReplica creates one disk of a new replica on another node. See ReplicaPreparer.
func (c *Client) PrepareReplica(ctx context.Context, node cluster.NodeID, which Copy, unmirrored []Extent) (reused bool, err error) {
	body, err := json.Marshal(unmirrored)
	if err == nil {
		err = c.call(ctx, http.MethodPost, node, replicaPath(which, "/prepare"), body, &reused)
	}
	return reused, err
}
