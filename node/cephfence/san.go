package cephfence

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

// standInAfter is how long a fence in a SAN pool waits for the first node that can add it. Then all try.
const standInAfter = 2 * time.Minute

// SAN is this node's access to a SAN pool. See sanpools.Pool.
type SAN interface {
	ShutOut(ctx context.Context, c *cluster.CephClient) (settle time.Duration, err error)
	Keys(ctx context.Context) ([]string, error)
	CheckIdle() error
}

// SANConfig holds the dependencies of RunSAN. It needs no Connect.
type SANConfig struct {
	Config
	Node    cluster.NodeID
	Driver  Driver
	Pool    func(name string) (SAN, bool)
	Answers func(cluster.NodeID) bool // whether gossip hears a node
}

// RunSAN does one node's part in the fences of SAN pools until ctx ends. The leader may lack the LUN, so
// the nodes that have it fence each other. That is idempotent, because no key is used twice.
func RunSAN(ctx context.Context, c SANConfig) {
	pools := func(view *cluster.View) map[string]string {
		all := map[string]string{}
		for p := range view.SANPools() {
			all[p.FenceDomain()] = p.Name
		}
		return all
	}
	forEach(ctx, c.Config, pools, "failed to add or lift a fence in a SAN pool, will retry", func(l link, name string) worker {
		w := &sanWorker{agent: agent{link: l, node: c.Node, driver: c.Driver}, cfg: c, pool: name}
		w.checkWriters = w.checkIdle
		return w
	})
}

type sanWorker struct {
	agent
	cfg     SANConfig
	pool    string
	audited time.Time
}

func (w *sanWorker) due(view *cluster.View, now time.Time) bool {
	for c := range view.FencedCephClients(w.ceph) {
		if c.Node == w.node && c.Fence.State != cluster.CephFenceAdding || w.isToFence(view, c, now) {
			return true
		}
	}
	return false
}

// isToFence reports whether this node is to add another one's fence, or to check that it holds.
func (w *sanWorker) isToFence(view *cluster.View, c *cluster.CephClient, now time.Time) bool {
	pending := c.Fence.Pending() && (&leader{answers: w.cfg.Answers}).hasWork(view, c, now)
	audit := c.Fence.State == cluster.CephFenceActive && now.Sub(w.audited) >= auditFencedEvery
	b, exists := view.Pool(w.pool)
	if !pending && !audit || !exists || view.Restored().Held() {
		return false
	}
	for other := range view.CephClients(w.ceph) {
		n, member := view.Node(other.Node)
		switch able := member && other.Fence.State == "" && n.ReachesBackend(b); {
		case other.Node == w.node:
			return able
		case able && n.Lost == nil && w.cfg.Answers(n.ID) && (audit || now.Sub(c.Fence.Since.Std()) < standInAfter):
			return false
		}
	}
	return false
}

func (w *sanWorker) pass(ctx context.Context) error {
	view, err := w.Cluster.Read(ctx)
	pool, ok := w.cfg.Pool(w.pool)
	if err != nil || !ok {
		return err
	}
	if own, ok := view.CephClient(w.ceph, w.node); ok && own.Fence.State != "" {
		return w.liftOwn(ctx, view, own)
	}
	var errs []error
	var added []*cluster.CephClient
	settle, now := time.Duration(0), time.Now()
	for c := range view.FencedCephClients(w.ceph) {
		switch {
		case !w.isToFence(view, c, now):
		case c.Fence.State == cluster.CephFenceActive:
			errs = append(errs, w.audit(ctx, pool, c))
		default:
			c, wait, err := w.shutOut(ctx, view, pool, c)
			if errs = append(errs, w.failed(ctx, c, err)); err == nil {
				added, settle = append(added, c), max(settle, wait)
			}
		}
	}
	if w.audited = now; !backoff.Sleep(ctx, settle) {
		return ctx.Err()
	}
	for _, c := range added {
		_, err := w.advance(ctx, c, cluster.CephFenceActive)
		if errs = append(errs, err); err == nil {
			w.Log.Warn("fenced node in a SAN pool, its guests there will fail until it is back", "pool", w.pool, "fenced", c.NodeName)
		}
	}
	return errors.Join(errs...)
}

// shutOut takes a pending fence as far as the array's answer.
func (w *sanWorker) shutOut(ctx context.Context, view *cluster.View, pool SAN, c *cluster.CephClient) (_ *cluster.CephClient, settle time.Duration, err error) {
	if why := view.SANFenceObstacle(c); why != "" {
		return c, 0, errors.New("it cannot be fenced, because " + why)
	}
	if c.Fence.State == cluster.CephFenceRequired {
		if c, err = w.advance(ctx, c, cluster.CephFenceAdding); err != nil {
			return c, 0, err
		}
	}
	settle, err = pool.ShutOut(ctx, c)
	return c, settle, err
}

// audit notices a key that somebody has registered again by hand.
func (w *sanWorker) audit(ctx context.Context, pool SAN, c *cluster.CephClient) error {
	keys, err := pool.Keys(ctx)
	if err == nil && slices.Contains(keys, c.Key()) {
		_, err = w.advance(ctx, c, cluster.CephFenceAdding)
	}
	return err
}

func (w *sanWorker) liftOwn(ctx context.Context, view *cluster.View, c *cluster.CephClient) (err error) {
	switch c.Fence.State {
	case cluster.CephFenceRequired:
		err = w.release(ctx, view, c)
	case cluster.CephFenceActive:
		err = w.failed(ctx, c, w.release(ctx, view, c))
	case cluster.CephFenceLifting: // The pool's next check registers a new key.
		_, err = w.advance(ctx, c, "")
	}
	return err
}

// checkIdle has nothing to check before the fence is active. Until then the node keeps its holds, and
// other nodes wait for those.
func (w *sanWorker) checkIdle(_ context.Context, _ *cluster.View, c *cluster.CephClient) error {
	if pool, ok := w.cfg.Pool(w.pool); ok && c.Fence.State == cluster.CephFenceActive {
		return pool.CheckIdle()
	}
	return nil
}
