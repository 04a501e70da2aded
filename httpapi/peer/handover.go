package peer

import (
	"context"
	"io"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
)

// MaxConnectionBytes limits the tracked connections that one request carries.
const MaxConnectionBytes = 16 << 20

// NetworkReceiver is an optional interface of a MigrationReceiver that takes over the network
// traffic of a migrating guest. Its calls are refused as those of MigrationReceiver are.
type NetworkReceiver interface {
	// AddConnections adds the guest's tracked connections, in the encoding of the source's switch.
	AddConnections(ctx context.Context, m Move, data []byte) error

	// SwitchOver directs the guest's traffic to this node. The source calls it before the guest
	// resumes here in post-copy. In every other migration Resume does this.
	SwitchOver(ctx context.Context, m Move) error
}

func (s *server) connections(w http.ResponseWriter, r *http.Request) {
	s.handOver(w, r, func(to NetworkReceiver) error {
		data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxConnectionBytes))
		if err != nil {
			return cluster.Errorf(cluster.Invalid, "read the connections: %v", err)
		}
		return to.AddConnections(r.Context(), moveOf(r), data)
	})
}

func (s *server) switchOver(w http.ResponseWriter, r *http.Request) {
	s.handOver(w, r, func(to NetworkReceiver) error { return to.SwitchOver(r.Context(), moveOf(r)) })
}

func (s *server) handOver(w http.ResponseWriter, r *http.Request, do func(NetworkReceiver) error) {
	to, ok := s.Landings.(NetworkReceiver)
	if !ok {
		http.NotFound(w, r)
		return
	}
	if err := do(to); err != nil {
		fail(w, s.Log, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// AddConnections sends a guest's tracked connections to its destination. See NetworkReceiver.
func (c *Client) AddConnections(ctx context.Context, destination cluster.NodeID, m Move, data []byte) error {
	return c.call(ctx, http.MethodPost, destination, movePath(m, "connections"), data, nil)
}

// SwitchOver has the destination of a move take over its guest's traffic. See NetworkReceiver.
func (c *Client) SwitchOver(ctx context.Context, destination cluster.NodeID, m Move) error {
	return c.call(ctx, http.MethodPost, destination, movePath(m, "switchover"), nil, nil)
}
