package sanpools

import (
	"context"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

// failureLasts outlasts the time between two attempts of a guest that a failed request has paused.
const failureLasts = 30 * time.Second

// BlockFailed has the pool of a guest's disk warn for a while. The guest tries again every few seconds.
func (ps *Pools) BlockFailed(path string) {
	view, _ := ps.cfg.Cluster.Latest()
	for record := range view.SANPools() {
		if p, ok := ps.Pool(record.Name); ok && p.Path(filepath.Base(path)) == path {
			p.mu.Lock()
			p.failed = time.Now()
			p.mu.Unlock()
		}
	}
}

// reportPausedGuests raises or ends this node's alert, and returns the warning, if any. Only guests notice
// a full array, because the pool's checks write nothing new.
func (p *Pool) reportPausedGuests(ctx context.Context) (warning string) {
	p.mu.Lock()
	paused := time.Since(p.failed) < failureLasts
	p.mu.Unlock()
	alert := cluster.StorageAlert{Node: p.Node, Kind: cluster.AlertUnavailable, Subject: p.name, Critical: true,
		Message: "pool " + p.name + " takes the requests of guests again"}
	if paused {
		warning = "guests are paused because the array fails their requests, as a thin one does when it is full"
		alert.Message = "pool " + p.name + ": " + warning
	}
	view, _ := p.Cluster.Latest()
	if _, raised := view.StorageAlert(alert.Node, alert.Kind, alert.Subject); raised != paused {
		ctx, cancel := context.WithTimeout(ctx, checkEvery)
		defer cancel()
		if err := loop.Propose(ctx, p.Cluster, &cluster.ReportStorageAlert{Alert: alert, Ended: !paused}); err != nil {
			p.Log.Warn("failed to report a storage alert, will retry", "alert", alert.Message, "err", err)
		}
	}
	return warning
}
