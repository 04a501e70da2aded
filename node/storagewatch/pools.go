package storagewatch

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	lowPercent      = 80
	criticalPercent = 90
	hysteresis      = 5 // by how many points the use must fall below a threshold

	poolsEvery = 5 * time.Second
	namedNodes = 3
)

// WatchPools runs on the leader until ctx ends. It ignores the reports of nodes that are not up.
func WatchPools(ctx context.Context, state loop.Replica, up func(cluster.NodeID) bool, read ContentsReader, log *slog.Logger) {
	items := &largest{read: read, known: map[[2]string]sentence{}}
	for backoff.Sleep(ctx, poolsEvery) {
		view, _ := state.Latest()
		measuring, cancel := context.WithTimeout(ctx, measureTimeout)
		c := poolChanges(view, up, func(s *cluster.PoolStatus, percent int) string { return items.in(measuring, s, percent) })
		cancel()
		c.propose(ctx, state, log)
	}
}

func poolChanges(view *cluster.View, up func(cluster.NodeID) bool, largest func(*cluster.PoolStatus, int) string) *changes {
	c := &changes{view: view, largest: largest}
	for _, pool := range view.Pools() {
		reports := slices.DeleteFunc(slices.Collect(view.PoolStatuses(pool)), func(s *cluster.PoolStatus) bool { return !up(s.Node) })
		if !pool.ClusterWide() {
			for _, s := range reports {
				c.judgePool(s.Node, s)
			}
		} else if len(reports) > 0 {
			c.judgePool("", reports...)
		}
	}
	c.endRemoved("pool", func(a *cluster.StorageAlert) bool {
		if a.Kind != cluster.AlertSpace && a.Kind != cluster.AlertUnavailable {
			return false
		}
		pool, exists := view.Pool(a.Subject)
		for s := range view.PoolStatuses(pool) {
			if exists && (a.Node == s.Node || a.Node == "") {
				return false
			}
		}
		return true
	})
	return c
}

// judgePool takes the reports about one file system or Ceph pool. node is empty if it is shared.
func (c *changes) judgePool(node cluster.NodeID, reports ...*cluster.PoolStatus) {
	pool, percent, problem := reports[0].Pool, -1, ""
	var affected []string
	var usable *cluster.PoolStatus
	for _, s := range reports {
		if n, ok := c.view.Node(s.Node); ok && s.Problem != "" {
			affected, problem = append(affected, n.Name), s.Problem
		} else if total := s.UsedBytes + s.FreeBytes; total > 0 {
			percent, usable = max(percent, int(100*float64(s.UsedBytes)/float64(total))), s
		}
	}
	message := "pool " + pool + " can be used again"
	switch {
	case problem != "" && node != "":
		message = fmt.Sprintf("pool %s cannot be used: %s", pool, problem)
	case problem != "":
		message = fmt.Sprintf("pool %s cannot be used on %s: %s", pool, someOf(affected), problem)
	}
	c.set(cluster.StorageAlert{Node: node, Kind: cluster.AlertUnavailable, Subject: pool, Critical: true, Message: message}, problem != "")
	if percent < 0 {
		return
	}
	old, had := c.view.StorageAlert(node, cluster.AlertSpace, pool)
	reaches := func(threshold int, before bool) bool {
		return percent >= threshold || before && percent >= threshold-hysteresis
	}
	message = fmt.Sprintf("pool %s is %d%% full", pool, percent)
	if reaches(lowPercent, had) {
		message += c.largest(usable, percent)
	}
	c.set(cluster.StorageAlert{
		Node: node, Kind: cluster.AlertSpace, Subject: pool, Critical: reaches(criticalPercent, had && old.Critical),
		Message: message,
	}, reaches(lowPercent, had))
}

func someOf(names []string) string {
	if slices.Sort(names); len(names) > namedNodes {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:namedNodes], ", "), len(names)-namedNodes)
	}
	return strings.Join(names, ", ")
}
