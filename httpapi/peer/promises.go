package peer

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
)

const promisesPath = "/v1/promises"

// Promiser lets the guests whose replicas are on this node run without a quorum.
type Promiser interface {
	// Promise promises a node not to take its instances over yet, and returns those that it covers.
	Promise(to cluster.NodeID, asked []cluster.Protection) []cluster.Protection
}

func (s *server) promise(w http.ResponseWriter, r *http.Request) {
	var asked []cluster.Protection
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&asked); err != nil {
		fail(w, s.Log, cluster.Errorf(cluster.Invalid, "read the instances: %v", err))
		return
	}
	reply(w, s.Promiser.Promise(asker(r), asked))
}

// AskPromises calls a node's Promiser.
func (c *Client) AskPromises(ctx context.Context, node cluster.NodeID, asked []cluster.Protection) (given []cluster.Protection, err error) {
	body, err := json.Marshal(asked)
	if err == nil {
		err = c.call(ctx, http.MethodPost, node, promisesPath, body, &given)
	}
	return given, err
}
