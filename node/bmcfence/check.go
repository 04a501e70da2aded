package bmcfence

import (
	"context"
	"log/slog"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	checkEvery   = time.Hour
	recheckEvery = 10 * time.Minute // after a problem; BMCs lock a user out after a few quick failures
)

// Config is what the loops need.
type Config struct {
	Client
	Self    cluster.NodeID
	Cluster loop.Cluster
	Log     *slog.Logger
}

// RunChecks finds a broken BMC before it is needed. Each node checks that of the next node, because
// a host often cannot reach a BMC that shares its NIC.
func RunChecks(ctx context.Context, c Config) {
	for backoff.Sleep(ctx, recheckEvery) {
		view, _ := c.Cluster.Latest()
		b, ok := view.BMC(nextNode(view, c.Self))
		if ok && (b.Reading.Status != cluster.BMCOn || time.Since(b.Checked.Std()).Abs() > checkEvery-recheckEvery) {
			r, _ := c.Read(ctx, view, b)
			c.propose(ctx, b, &cluster.ReportBMC{Node: b.Node, Revision: b.Revision, Reading: r})
		}
	}
}

// nextNode returns the node after self in the ring of those that were not declared dead.
func nextNode(view *cluster.View, self cluster.NodeID) (next cluster.NodeID) {
	for n := range view.Nodes() {
		switch {
		case n.Lost != nil:
		case n.ID > self:
			return n.ID
		case next == "":
			next = n.ID
		}
	}
	return next
}

// propose reports whether op is known to be applied.
func (c Config) propose(ctx context.Context, b *cluster.BMC, op cluster.Op) bool {
	if ctx.Err() != nil {
		return false
	}
	err := loop.Propose(ctx, c.Cluster, op)
	if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
		c.Log.Warn("failed to record the state of a BMC, will retry", "node", b.Node, "err", err)
	}
	return err == nil
}
