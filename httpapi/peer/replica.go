package peer

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// Copy names one disk of an instance's replica, and who asks about it.
type Copy struct {
	Instance cluster.InstanceID
	Epoch    uint64         // of the replica
	Disk     string         // which of its disks; "": the root disk
	Anew     bool           // what it held is worth nothing: it begins empty
	Link     bool           // it is to be the second copy of its volume; see cluster.ReplicaVolume.Copied
	Compare  bool           // the stream is for virt.Resyncer.ServeDifferences, beside the one that is open
	Asker    cluster.NodeID // as its certificate says; "" in what a Client is given
}

// Replicas is the end of a mirror that keeps the replica.
type Replicas interface {
	// Take connects to what writes a replica here. An earlier connection to it has ended before that. Refused, with code Stale, unless the
	// state says that this very replica of the asker's instance is here and of use. Code Unavailable as long as it cannot be begun yet.
	Take(ctx context.Context, c Copy) (net.Conn, error)
}

// replicaRoutes serves the nodes whose guests have replicas here.
func (s *server) replicaRoutes(r chi.Router) {
	r.Get("/v1/replicas/{id}/{epoch}", s.replica101)
	r.Post("/v1/replicas/{id}/{epoch}/prepare", s.prepareReplica)
	r.Get("/v1/replicas/{id}/{epoch}/writes", s.formerWrites)
	if reporter, able := s.Replicas.(SlowdownReporter); able {
		r.Get("/v1/slowdown", func(w http.ResponseWriter, r *http.Request) { reply(w, reporter.Slowdown(r.Context())) })
	}
}

// SlowdownReporter is an optional interface of Replicas.
type SlowdownReporter interface {
	// Slowdown returns how many times longer than usual this node's guests have just waited for their disks.
	Slowdown(ctx context.Context) float64
}

// Slowdown calls SlowdownReporter.Slowdown on a node.
func (c *Client) Slowdown(ctx context.Context, node cluster.NodeID) (slowdown float64, err error) {
	err = c.callUsage(ctx, http.MethodGet, node, "/v1/slowdown", nil, &slowdown)
	return slowdown, err
}

// replica101 connects a peer to what writes a replica, and returns when either has gone.
func (s *server) replica101(w http.ResponseWriter, r *http.Request) {
	s.takeOver(w, r, moveProtocol, func() (net.Conn, error) {
		c, err := copyOf(r)
		if err != nil {
			return nil, err
		}
		return s.Replicas.Take(r.Context(), c)
	}, join)
}

func copyOf(r *http.Request) (Copy, error) {
	epoch, err := strconv.ParseUint(chi.URLParam(r, "epoch"), 10, 64)
	if err != nil {
		return Copy{}, cluster.Errorf(cluster.Invalid, "the replica epoch must be a number")
	}
	query := r.URL.Query()
	return Copy{Instance: instanceOf(r), Epoch: epoch, Disk: query.Get("disk"), Anew: query.Has("anew"), Link: query.Has("link"), Compare: query.Has("compare"), Asker: asker(r)}, nil
}

func replicaPath(which Copy, action string) string {
	query := url.Values{}
	if which.Disk != "" {
		query.Set("disk", which.Disk)
	}
	if which.Anew {
		query.Set("anew", "")
	}
	if which.Link {
		query.Set("link", "")
	}
	if which.Compare {
		query.Set("compare", "")
	}
	return "/v1/replicas/" + url.PathEscape(string(which.Instance)) + "/" + strconv.FormatUint(which.Epoch, 10) + action + "?" + query.Encode()
}

// Replica connects to what writes a replica on another node. ctx bounds the connecting only. See Replicas.
func (c *Client) Replica(ctx context.Context, node cluster.NodeID, which Copy) (net.Conn, error) {
	conn, err := c.dial(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("call node %s: %w", node, err)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	up, err := upgrade(ctx, conn, node, replicaPath(which, ""))
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return up, nil
}
