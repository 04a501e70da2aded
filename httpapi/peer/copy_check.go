package peer

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
)

const copyCheckPath = "/v1/copy-check"

// CopyChecker proves that this node has the copy of a disk that stays when another one is released.
type CopyChecker interface {
	// CheckCopy opens and checks the files. It returns nil only if the state, as it is after the call has
	// begun, has them on this node, and they have passed.
	CheckCopy(ctx context.Context, r CopyCheck) error
}

// CopyCheck names what is to be checked.
type CopyCheck struct {
	ID       string `json:"id"`                 // of a server for its own disks, a volume, a snapshot or an image
	Disk     string `json:"disk,omitempty"`     // an own disk of the server that has to exist already
	Volumes  bool   `json:"volumes,omitempty"`  // the server's local volumes, too
	Thorough bool   `json:"thorough,omitempty"` // also what takes longer for a large disk
}

func (s *server) checkCopy(w http.ResponseWriter, r *http.Request) {
	if s.Copies == nil {
		http.NotFound(w, r)
		return
	}
	var req CopyCheck
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&req); err != nil {
		fail(w, s.Log, cluster.Errorf(cluster.Invalid, "read the request for a check: %v", err))
		return
	}
	if err := s.Copies.CheckCopy(r.Context(), req); err != nil {
		fail(w, s.Log, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// CheckCopy asks the node that has the copy. See CopyChecker.
func (c *Client) CheckCopy(ctx context.Context, node cluster.NodeID, r CopyCheck) error {
	body, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPost, node, copyCheckPath, body, nil)
}
