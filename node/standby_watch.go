package node

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/restore"
	"github.com/kilonova/kilonova/node/standbywatch"
)

// watchStandbys raises the alerts of standbys and exports their metrics, for one term of leadership.
func (n *node) watchStandbys(ctx context.Context) {
	w := &standbywatch.Watcher{Cluster: n.state, Try: func(view *cluster.View, sb *cluster.Standby) []cluster.StandbyProblem {
		return restore.Obstacles(view, sb).Problems
	}}
	if err := n.metrics.Register(w); err != nil {
		n.cfg.Log.Warn("failed to export the metrics of standbys, their events are still recorded", "err", err)
	} else {
		defer n.metrics.Unregister(w)
	}
	w.Run(ctx)
}
