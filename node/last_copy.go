package node

import (
	"context"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/lead"
)

// How long a host has to answer when it is asked whether it is there.
const (
	pingTimeout       = 3 * time.Second // to a user's request, which has proposeTimeout in all
	leaderPingTimeout = time.Second     // to the leader, whose other duties wait meanwhile
	leaderPingPause   = 5 * time.Second // before the leader asks again one that did not
)

// checkLastCopy refuses a command that would delete a copy of an instance's disks while the node
// with the other copy is unreachable. See cluster.View.LastCopyRisks.
func (a *consensus) checkLastCopy(ctx context.Context, c *cluster.Command) error {
	view := a.raft.View()
	risks := view.LastCopyRisks(c.Op)
	if len(risks) == 0 {
		return nil
	}
	if _, done := view.Answered(c); done {
		return nil
	}
	for _, risk := range risks {
		if !a.answers(ctx, risk.Keeper, pingTimeout) {
			return lastCopyError(risk)
		}
	}
	return nil
}

// answers tells whether a node's daemon is there now. Gossip would know that it is not only seconds later.
func (a *consensus) answers(ctx context.Context, node cluster.NodeID, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return node == a.self || a.peers.Ping(ctx, node) == nil
}

// lastCopyError is the refusal. It begins with Nova's message for a host that is down. A retry can
// succeed until the host is declared dead.
func lastCopyError(risk cluster.LastCopyRisk) error {
	code := cluster.Unavailable
	if risk.Dead {
		code = cluster.Conflict
	}
	return cluster.Errorf(code, "Service is unavailable at this time. This would delete a copy of the disks of instance %s while the host with the other copy is not responding.", risk.Instance)
}

// leaderState is the replicated state as the leader's loops use it during one term. It implements
// lead.Cluster.
type leaderState struct {
	lead.Cluster
	answers func(ctx context.Context, node cluster.NodeID, within time.Duration) bool
	silent  sync.Map // cluster.NodeID: the time.Time at which it last did not answer
}

// Propose implements lead.Cluster. It protects disks as a user's request does, and one dead host with many of them holds the leader up once.
func (l *leaderState) Propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	view, _ := l.Latest()
	for _, risk := range view.LastCopyRisks(c.Op) {
		if at, ok := l.silent.Load(risk.Keeper); ok && time.Since(at.(time.Time)) < leaderPingPause {
			return cluster.Result{}, lastCopyError(risk)
		}
		if !l.answers(ctx, risk.Keeper, leaderPingTimeout) {
			l.silent.Store(risk.Keeper, time.Now())
			return cluster.Result{}, lastCopyError(risk)
		}
	}
	return l.Cluster.Propose(ctx, c)
}
