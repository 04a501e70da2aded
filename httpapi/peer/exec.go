package peer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestexec"
)

// maxExecReplyBytes holds both output streams in Base64.
const maxExecReplyBytes = 3 * guestexec.MaxOutputBytes

// GuestExecutor is a GuestAccess that runs programs in guests.
type GuestExecutor interface {
	// Exec runs a program through the guest's agent. Its errors have codes, and never quote the request.
	Exec(ctx context.Context, id cluster.InstanceID, req guestexec.Request) (guestexec.Result, error)
}

func (s *server) exec(w http.ResponseWriter, r *http.Request) {
	guests, ok := s.Inside.(GuestExecutor)
	if !ok {
		http.NotFound(w, r)
		return
	}
	var req guestexec.Request
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&req) != nil || req.Check() != nil {
		fail(w, s.Log, cluster.Errorf(cluster.Invalid, "read exec request: malformed body"))
		return
	}
	res, err := guests.Exec(r.Context(), instanceOf(r), req)
	s.answer(w, res, err)
}

// Exec asks a node to run a program in one of its guests. The request is never repeated.
func (c *Client) Exec(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, req guestexec.Request) (out guestexec.Result, err error) {
	body, err := json.Marshal(req)
	if err != nil {
		return out, err
	}
	res, err := c.send(ctx, http.MethodPost, node, instancePath(id, "exec"), body)
	if err != nil {
		return out, err
	}
	defer drain(res.Body)
	switch res.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound: // Refusals have another status, so the route is missing.
		return out, cluster.Errorf(cluster.Conflict, "Commands cannot be run in this server until its host is upgraded.")
	default:
		return out, refusalOf(res, node)
	}
	if err := json.NewDecoder(io.LimitReader(res.Body, maxExecReplyBytes)).Decode(&out); err != nil {
		return guestexec.Result{}, fmt.Errorf("read the result from node %s: %w", node, err)
	}
	return out, nil
}
