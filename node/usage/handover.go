package usage

import (
	"context"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// followEvery is how often a Recorder looks for instances that have left.
	followEvery = 2 * time.Second

	// handOverBatch histories fit into one request to a peer.
	handOverBatch = 24
)

// followInstances sends histories after their instances, and drops those of deleted ones. It looks
// when the state has changed, but after a failure only once the Interval has passed.
func (r *Recorder) followInstances(ctx context.Context) {
	var seen uint64
	retryAt := map[cluster.NodeID]time.Time{}
	for backoff.Sleep(ctx, followEvery) {
		if index := r.cfg.Cluster.Local().Index(); index != seen || len(retryAt) > 0 {
			seen = index
			r.follow(ctx, retryAt)
		}
	}
}

// follow does one pass. retryAt holds the nodes that failed, and under the empty ID the quorum.
func (r *Recorder) follow(ctx context.Context, retryAt map[cluster.NodeID]time.Time) {
	departed := r.departed(r.cfg.Cluster.Local())
	for node := range retryAt {
		if departed[node] == nil {
			delete(retryAt, node)
		}
	}
	for node, ids := range departed {
		if r.now().Before(retryAt[node]) {
			continue
		}
		var err error
		if node == "" {
			err = r.dropDeleted(ctx, ids)
		} else {
			err = r.handOver(ctx, node, ids)
		}
		switch {
		case err == nil:
			delete(retryAt, node)
		case cluster.CodeOf(err) == cluster.Stale: // the node's view is about to catch up
			retryAt[node] = r.now()
		default:
			r.cfg.Log.Debug("failed to hand over or drop usage histories, will retry", "to", node, "err", err)
			retryAt[node] = r.now().Add(Interval)
		}
	}
}

// departed drops expired histories, and returns the instances that are on other nodes. Those that
// the view lacks are under the empty ID. The history of an instance without a node stays here.
func (r *Recorder) departed(view *cluster.View) map[cluster.NodeID][]cluster.InstanceID {
	out, now := map[cluster.NodeID][]cluster.InstanceID{}, r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, h := range r.histories {
		switch in, ok := view.Instance(id); {
		case id == "":
		case h.expired(now):
			delete(r.histories, id)
		case !ok:
			out[""] = append(out[""], id)
		case in.Node != "" && in.Node != r.cfg.Node:
			out[in.Node] = append(out[in.Node], id)
		}
	}
	return out
}

// dropDeleted asks a quorum first, because a node that replays its log lacks instances that exist.
func (r *Recorder) dropDeleted(ctx context.Context, ids []cluster.InstanceID) error {
	view, err := r.cfg.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		if _, ok := view.Instance(id); !ok {
			delete(r.histories, id)
		}
	}
	return nil
}

func (r *Recorder) handOver(ctx context.Context, node cluster.NodeID, ids []cluster.InstanceID) error {
	for part := range slices.Chunk(ids, handOverBatch) {
		batch := histories{}
		r.mu.Lock()
		for _, id := range part {
			batch[id] = r.histories.of(id)
		}
		encoded := currentFormat.encode(batch)
		r.mu.Unlock()
		limited, cancel := context.WithTimeout(ctx, peerTimeout)
		err := r.cfg.Peers.HandOverUsage(limited, node, encoded)
		cancel()
		if err != nil {
			return err
		}
		r.mu.Lock()
		view := r.cfg.Cluster.Local()
		for _, id := range part {
			if in, ok := view.Instance(id); !ok || in.Node != r.cfg.Node { // it may have come back
				delete(r.histories, id)
			}
		}
		r.mu.Unlock()
	}
	return nil
}

// Adopt implements peer.UsageStore.
func (r *Recorder) Adopt(encoded []byte) error {
	all, err := decodeHistories(encoded)
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "read usage histories: %v", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	view := r.cfg.Cluster.Local()
	for id := range all {
		if in, ok := view.Instance(id); !ok || in.Node != r.cfg.Node {
			return cluster.Errorf(cluster.Stale, "instance %q is not on this node", id)
		}
	}
	for id, h := range all {
		r.histories.of(id).merge(h)
	}
	r.saved = time.Time{} // The sender drops them, and the file of recent steps would not hold them.
	return nil
}
