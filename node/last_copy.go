package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/lead"
)

// How long a host has to answer when it is asked for its copy.
const (
	pingTimeout       = 3 * time.Second // to a user's request, which has proposeTimeout in all
	leaderPingTimeout = time.Second     // to the leader, whose other duties wait meanwhile
	leaderPingPause   = 5 * time.Second // before the leader asks again one that did not
)

// checkLastCopy refuses a command that would outdate a copy of a disk while the node with the other copy
// cannot prove that it has it. See cluster.View.LastCopyRisks.
func (a *consensus) checkLastCopy(ctx context.Context, c *cluster.Command) error {
	view := a.raft.View()
	if _, done := view.Answered(c); done {
		return nil
	}
	answered, err := a.proveAll(ctx, view, c.Op)
	if err == nil || !answered {
		return err
	}
	// The node has reported what it found, and another copy may have taken over.
	if view, readErr := a.Read(ctx); readErr == nil {
		_, err = a.proveAll(ctx, view, c.Op)
	}
	return err
}

func (a *consensus) proveAll(ctx context.Context, view *cluster.View, op cluster.Op) (answered bool, err error) {
	const atOnce = 32 // The removal of a drained node needs a proof for each server that it had.
	for risks := range slices.Chunk(view.LastCopyRisks(op), atOnce) {
		errs := make([]error, len(risks))
		var wg sync.WaitGroup
		for i, risk := range risks {
			wg.Go(func() { errs[i] = a.prove(ctx, view, risk, pingTimeout) })
		}
		wg.Wait()
		if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
			return isRefusal(errs[i]), lastCopyError(risks[i], errs[i])
		}
	}
	return true, nil
}

// prove has the node with the remaining copy check its files. Gossip would know that the node has failed
// only seconds later, and never that its disk has. The node need only answer if it cannot check yet, if
// Apply knows of the damage, or if it has the source of a move, which is checked before it is used again.
func (a *consensus) prove(ctx context.Context, view *cluster.View, risk cluster.LastCopyRisk, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	in, isServer := view.Instance(risk.Instance)
	check := peer.CopyCheck{ID: cmp.Or(string(risk.Volume), string(risk.Instance)), Volumes: true}
	checks := !isServer || in.Node == risk.Keeper && !view.Primary(in).Wrong()
	switch {
	case checks && risk.Keeper == a.self:
		return a.copies.CheckCopy(ctx, check)
	case checks:
		return a.peers.CheckCopy(ctx, risk.Keeper, check)
	case !a.answers(ctx, risk.Keeper, within):
		return context.DeadlineExceeded
	}
	return nil
}

// answers tells whether a node's daemon is there now.
func (a *consensus) answers(ctx context.Context, node cluster.NodeID, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return node == a.self || a.peers.Ping(ctx, node) == nil
}

// isRefusal reports whether an error is the answer of a node.
func isRefusal(err error) bool { return errors.As(err, new(*cluster.Error)) }

// lastCopyError is the refusal. It begins with Nova's message for a host that is down. A retry can
// succeed until the host is declared dead.
func lastCopyError(risk cluster.LastCopyRisk, cause error) error {
	code, what, why := cluster.Unavailable, "the disks of instance "+string(risk.Instance), "the host with the other copy is not responding"
	if risk.Dead {
		code = cluster.Conflict
	}
	if risk.Volume != "" {
		what = "volume " + string(risk.Volume)
	}
	if refusal := new(cluster.Error); errors.As(cause, &refusal) {
		why = "the other copy fails its check: " + refusal.Message
	}
	return cluster.Errorf(code, "Service is unavailable at this time. This would delete a copy of %s while %s.", what, why)
}

// leaderState is the replicated state as the leader's loops use it during one term. It implements
// lead.Cluster.
type leaderState struct {
	lead.Cluster
	prove  func(ctx context.Context, view *cluster.View, risk cluster.LastCopyRisk, within time.Duration) error
	silent sync.Map // cluster.NodeID: the time.Time at which it last did not answer
}

// Propose implements lead.Cluster. It protects disks as a user's request does, and one dead host with many of them holds the leader up once.
func (l *leaderState) Propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	view, _ := l.Latest()
	for _, risk := range view.LastCopyRisks(c.Op) {
		if at, ok := l.silent.Load(risk.Keeper); ok && time.Since(at.(time.Time)) < leaderPingPause {
			return cluster.Result{}, lastCopyError(risk, nil)
		}
		if err := l.prove(ctx, view, risk, leaderPingTimeout); err != nil {
			if !isRefusal(err) {
				l.silent.Store(risk.Keeper, time.Now())
			}
			return cluster.Result{}, lastCopyError(risk, err)
		}
	}
	return l.Cluster.Propose(ctx, c)
}
