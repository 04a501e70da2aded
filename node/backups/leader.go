package backups

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// How long the leader waits before it acts.
const (
	leadEvery = 2 * time.Second

	silentCollector = 30 * time.Second // for a collector that does not answer
	faultyCollector = time.Minute      // for one that cannot use its target
	faultyHome      = 5 * time.Minute  // the same, for the node that once could
	silentNode      = 2 * time.Minute  // for the node of a backup
	busySource      = time.Hour        // for the source of a backup
)

// Lead runs during one term of leadership. It gives each target a collector that answers, and ends the
// wait of backups whose node is silent or whose source stays busy. alive says which nodes answer,
// and omits those that may only have not been heard of yet.
func Lead(ctx context.Context, c loop.Cluster, alive func() map[cluster.NodeID]bool, log *slog.Logger) {
	s := newSupervisor()
	for ctx.Err() == nil {
		view, _ := c.Latest()
		for _, op := range s.decide(view, alive, time.Now()) {
			if err := loop.Propose(ctx, c, op); err != nil && !loop.Superseded(err) && ctx.Err() == nil {
				log.Warn("failed to reassign backup work, will retry", "op", op.Kind(), "err", err)
			}
		}
		backoff.Sleep(ctx, leadEvery)
	}
}

// supervisor remembers what the leader has seen during its term.
type supervisor struct {
	silentSince map[cluster.NodeID]time.Time
	faultySince map[string]time.Time // by target, under its present collector
	turn        int                  // spreads the choice of collectors over the nodes
	clock       clockKeeper
}

func newSupervisor() *supervisor {
	return &supervisor{silentSince: map[cluster.NodeID]time.Time{}, faultySince: map[string]time.Time{}}
}

// decide returns the commands that are due. It calls alive only if there is a target.
func (s *supervisor) decide(view *cluster.View, alive func() map[cluster.NodeID]bool, now time.Time) (ops []cluster.Op) {
	targets := slices.Collect(view.BackupTargets())
	if len(targets) == 0 || view.Restored().Held() {
		return nil
	}
	if op := s.clock.advance(view, now); op != nil {
		ops = append(ops, op)
	}
	answers := alive()
	for id, up := range answers {
		if _, known := s.silentSince[id]; up {
			delete(s.silentSince, id)
		} else if !known {
			s.silentSince[id] = now
		}
	}
	for _, t := range targets {
		if !s.needsCollector(t, now) {
			continue
		}
		if to := s.chooseCollector(view, t, answers); to != "" {
			delete(s.faultySince, t.ID)
			ops = append(ops, &cluster.AssignBackupCollector{ID: t.ID, From: t.Collector, To: to})
		}
	}
	for b := range view.BackupsCreating() {
		if b.Run.Node == "" && now.Sub(b.Run.Since.Std()) >= busySource || s.silentFor(b.Run.Node, now) >= silentNode {
			ops = append(ops, &cluster.ExpireBackup{ID: b.ID, Node: b.Run.Node, Since: b.Run.Since})
		}
	}
	return ops
}

func (s *supervisor) silentFor(node cluster.NodeID, now time.Time) time.Duration {
	if since, ok := s.silentSince[node]; ok {
		return now.Sub(since)
	}
	return 0
}

func (s *supervisor) needsCollector(t *cluster.BackupTarget, now time.Time) bool {
	since, faulty := s.faultySince[t.ID]
	switch {
	case t.Collector == "" || s.silentFor(t.Collector, now) >= silentCollector:
		return true
	case t.Health.Fault == "":
		delete(s.faultySince, t.ID)
	case !faulty:
		s.faultySince[t.ID] = now
	case t.Collector == t.Home:
		return now.Sub(since) >= faultyHome
	default:
		return now.Sub(since) >= faultyCollector
	}
	return false
}

// chooseCollector returns another node that answers, or the empty ID. It prefers the node that added
// the target, which may be the only one that has its directory.
func (s *supervisor) chooseCollector(view *cluster.View, t *cluster.BackupTarget, answers map[cluster.NodeID]bool) cluster.NodeID {
	if t.Home != t.Collector && answers[t.Home] {
		return t.Home
	}
	var candidates []cluster.NodeID
	for n := range view.Nodes() {
		if n.ID != t.Collector && answers[n.ID] && !n.Witness {
			candidates = append(candidates, n.ID)
		}
	}
	if len(candidates) == 0 {
		return ""
	}
	s.turn++
	return candidates[s.turn%len(candidates)]
}
