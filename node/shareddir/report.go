package shareddir

import (
	"context"
	"math"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

const (
	maxProblem = 1024 // bytes

	// minChange is the least change of free space that is reported for a nearly full pool.
	minChange = 64 << 20
)

func (p *Pools) reportDirectories(ctx context.Context) {
	shared := p.cfg.Shared
	local := measurement{reflinks: shared.cfg.Store.Reflinks()}
	local.at, _ = locate(p.cfg.DataDir)
	for ok := true; ok; ok = backoff.Sleep(ctx, shared.cfg.every) {
		view := p.cfg.Cluster.Local()
		if !p.cfg.Simulated {
			local.read(p.cfg.DataDir)
			p.Report(ctx, local.status(cluster.BackendLocal, ""))
		} else if self, ok := view.Node(p.cfg.Node); ok { // Its disk has a made-up size, and never fills.
			size := self.Capacity.DiskGiB << 30
			p.Report(ctx, measurement{capacity: size, free: size, reflinks: local.reflinks}.status(cluster.BackendLocal, ""))
		}
		builtIn, _ := view.Pool(cluster.BackendShared)
		if shared.cfg.Dir != "" {
			p.reportMonitor(ctx, builtIn.Name(), shared)
		} else if _, had := view.PoolStatus(builtIn, p.cfg.Node); had {
			p.Report(ctx, cluster.PoolStatus{Pool: builtIn.Name()})
		}
		for pool := range view.StoragePools() {
			if m, err := p.monitor(pool); err == nil {
				p.reportMonitor(ctx, pool.Name, m)
			}
		}
	}
}

func (p *Pools) reportMonitor(ctx context.Context, pool string, m *Monitor) {
	if s, found := m.last(); s.Known {
		p.Report(ctx, found.status(pool, s.Trouble))
	}
}

// Report proposes this node's status of a pool of any kind if it has changed notably. The caller
// repeats the call, so a failure is only logged.
func (p *Pools) Report(ctx context.Context, now cluster.PoolStatus) {
	view := p.cfg.Cluster.Local()
	b, ok := view.Pool(now.Pool)
	if _, member := view.Node(p.cfg.Node); !ok || !member {
		return
	}
	now.Node, now.Problem = p.cfg.Node, printable.Text(now.Problem, maxProblem)
	if was, ok := view.PoolStatus(b, now.Node); ok {
		if problem, paths := now.Problem, now.Paths; problem != "" {
			now = *was
			now.Problem, now.Paths = problem, paths
		}
		if !notable(*was, now) {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	if err := loop.Propose(ctx, p.cfg.Cluster, &cluster.ReportPool{Status: now}); err != nil {
		p.cfg.Log.Debug("failed to report the status of a pool, will retry", "pool", now.Pool, "err", err)
	}
}

// notable reports whether a change is worth an entry in the Raft log. Space is, if it has moved by a
// percent of the pool or by an eighth of what was free, or if its use has passed a multiple of 10 %.
func notable(was, now cluster.PoolStatus) bool {
	if was.Problem != now.Problem || was.Reflinks != now.Reflinks || was.FileSystem != now.FileSystem || !slices.Equal(was.Paths, now.Paths) {
		return true
	}
	tenths := func(s cluster.PoolStatus) float64 {
		return math.Floor(10 * float64(s.UsedBytes) / float64(max(1, s.UsedBytes+s.FreeBytes)))
	}
	step := min((was.UsedBytes+was.FreeBytes)/100, max(minChange, was.FreeBytes/8))
	moved := func(a, b int64) bool { return max(a-b, b-a) > step }
	return moved(was.FreeBytes, now.FreeBytes) || moved(was.CapacityBytes, now.CapacityBytes) || tenths(now) > tenths(was)
}
