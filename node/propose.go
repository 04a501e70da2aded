package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/bmcfence"
	"github.com/kilonova/kilonova/node/lead"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/node/simhost"
	"github.com/kilonova/kilonova/raftfsm"
)

// Without a quorum nothing is acknowledged, and whoever asked hears of it within this time.
const proposeTimeout = 5 * time.Second

// askTimeout is how long the leader may take to answer another node before that looks again who leads. It looks earlier when it
// hears that another one leads: a leader that lost its power says nothing, and another is elected after about two seconds. What
// was asked may have been done; the same request ID makes asking again harmless.
const askTimeout = 1500 * time.Millisecond

// retryPause is how long to wait before asking again who leads.
const retryPause = 50 * time.Millisecond

// consensus is the replicated state as this node reaches it: directly when it leads, and otherwise
// through the leader. It implements rest.Backend for the API and peer.Consensus for peers.
type consensus struct {
	raft        *raftfsm.Raft
	peers       *peer.Client
	self        cluster.NodeID
	at          string // where this node's peer port is
	chooser     *lead.Chooser
	barrier     *sharedBarrier
	renewals    *sharedBarrier   // for the leases that this node grants
	copies      peer.CopyChecker // this node's; see checkLastCopy
	bmcGate     bmcfence.LeaseGate
	instruments *instruments
	monitor     atomic.Pointer[lease.Monitor] // of the term in which this node leads; nil: it grants no leases
	turn        atomic.Uint32                 // whom of the voters to ask next, when nobody is known to lead
	log         *slog.Logger
	machine     simhost.Host // nil: the real one
}

// Propose commits a command, wherever the leader is. As long as the outcome is unknown it is asked again under the
// same request ID, which makes repeating safe.
func (a *consensus) Propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	start := time.Now()
	if a.machine != nil {
		c.Time = c.Time.Add(a.machine.ClockLead())
	}
	res, err := a.propose(ctx, c)
	a.instruments.proposed(c.Op, err, time.Since(start))
	if a.machine != nil {
		a.machine.Proposed(c.Op, err)
	}
	return res, err
}

func (a *consensus) propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	if c.ID == "" {
		c.ID = cluster.RequestID(uuid.NewString())
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if err := a.checkLastCopy(ctx, &c); err != nil {
		return cluster.Result{}, err
	}
	for {
		res, err := a.try(ctx, c)
		switch {
		case err == nil:
			return a.settle(ctx, &c, res)
		case !retryable(err):
			return res, err
		}
		if !backoff.Sleep(ctx, retryPause) {
			if errors.Is(ctx.Err(), context.Canceled) { // the caller has left, which is no fault of the cluster
				return res, cluster.Errorf(cluster.Unavailable, "the request was cancelled: the outcome is unknown")
			}
			a.log.Warn("failed to commit command before the timeout, its outcome is unknown", "op", commandName(c.Op), "request", string(c.ID), "err", err)
			return res, cluster.Errorf(cluster.Unavailable, "the cluster has no reachable leader: the outcome is unknown; try again")
		}
	}
}

// try asks once, here or at the leader.
func (a *consensus) try(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	res, err := a.ProposeHere(ctx, c)
	if !errors.Is(err, peer.ErrNotLeader) {
		return res, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	leader, ctx, release := a.elsewhere(ctx)
	defer release()
	if leader == "" {
		return res, err
	}
	return a.peers.Propose(ctx, leader, c)
}

// elsewhere names the other node that leads, "" when none is known, and gives a context for one question to it: it ends when another one leads.
func (a *consensus) elsewhere(ctx context.Context) (cluster.NodeID, context.Context, context.CancelFunc) {
	leader, until, known := a.raft.LeaderUntil()
	if !known {
		leader.ID, until = a.voterInTurn(), ctx
	}
	if leader.ID == "" || leader.ID == a.self {
		return "", ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	forget := context.AfterFunc(until, cancel)
	return leader.ID, ctx, func() { forget(); cancel() }
}

// voterInTurn is whom to ask where this node does not hear who leads although others may: because it is at another address than they know, or has the log from a
// node that has fallen silent. It is each voter in turn, and those that do not lead say so. "": it is in Raft, and where it should be.
func (a *consensus) voterInTurn() cluster.NodeID {
	var voters []cluster.NodeID
	astray := true
	for _, m := range a.raft.Members() {
		switch {
		case m.ID == a.self:
			astray = m.Addr != a.at
		case m.Voter:
			voters = append(voters, m.ID)
		}
	}
	if !astray || len(voters) == 0 {
		return ""
	}
	slices.Sort(voters)
	return voters[int(a.turn.Add(1))%len(voters)]
}

// settle waits until this node has applied what it proposed, so that it reads its own writes.
func (a *consensus) settle(ctx context.Context, c *cluster.Command, res cluster.Result) (cluster.Result, error) {
	if res.Err != nil {
		res.Err = a.localRefusal(ctx, c, res)
		return res, res.Err
	}
	if err := a.raft.WaitApplied(ctx, res.Index); err != nil {
		return res, cluster.Errorf(cluster.Unavailable, "the change was committed, but this node has not applied it yet: try again")
	}
	return res, nil
}

// reasonWait limits how long a refusal waits for its reason on a node that lags behind the leader.
const reasonWait = time.Second

// localRefusal returns the refusal in res as this node applied it, because the leader's answer lacks
// its Reason. If this node is too far behind, it returns the leader's.
func (a *consensus) localRefusal(ctx context.Context, c *cluster.Command, res cluster.Result) *cluster.Error {
	if res.Err.Code == cluster.Stale { // The state does not remember these.
		return res.Err
	}
	ctx, cancel := context.WithTimeout(ctx, reasonWait)
	defer cancel()
	if a.raft.WaitApplied(ctx, res.Index) == nil {
		if local, ok := a.raft.View().Answered(c); ok && local.Index == res.Index && local.Err != nil {
			return local.Err
		}
	}
	return res.Err
}

// ProposeHere implements peer.Consensus: the leader fills in its choices and commits.
func (a *consensus) ProposeHere(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	if !a.raft.IsLeader() {
		return cluster.Result{}, peer.ErrNotLeader
	}
	if res, ok := a.raft.View().Answered(&c); ok { // the answer was too late for whoever asked, and that of another entry would be as late
		return res, nil
	}
	awaitFirstInventory(ctx, c.Op, a.raft.Latest)
	release := a.chooser.Prepare(c.Op)
	defer release()
	res, err := a.raft.Propose(ctx, c)
	if err == nil {
		err = committed(ctx, a.raft.View(), res)
	}
	return res, notLeader(err)
}

// BarrierHere implements peer.Consensus.
func (a *consensus) BarrierHere(ctx context.Context) (uint64, error) {
	index, err := a.raft.Barrier(ctx)
	return index, notLeader(err)
}

// BarrierFor implements peer.TermBarrier.
func (a *consensus) BarrierFor(ctx context.Context, asker cluster.NodeID, term uint64) (uint64, error) {
	index, err := a.raft.BarrierFor(ctx, asker, term)
	return index, notLeader(err)
}

var _ rest.Lagger = (*consensus)(nil)

// Lag implements rest.Lagger. A leader knows itself up to date: it stops leading when no majority has answered it for a
// moment, and counts from then.
func (a *consensus) Lag() time.Duration {
	if leader, known := a.raft.Leader(); known && leader.ID == a.self {
		return 0
	}
	heard := a.raft.Stats().Contact
	if heard.IsZero() {
		return -1
	}
	return time.Since(heard)
}

// Local implements rest.Backend.
func (a *consensus) Local() *cluster.View { return a.raft.View() }

// notLeader turns raftfsm's refusal into the peers' one.
func notLeader(err error) error {
	var elsewhere *raftfsm.NotLeaderError
	if errors.As(err, &elsewhere) {
		return peer.ErrNotLeader
	}
	return err
}

// retryable tells whether asking again can help: nothing that the state refused, but everything that went wrong on the
// way there.
func retryable(err error) bool {
	var refusal *cluster.Error
	return !errors.As(err, &refusal) || refusal.Code == cluster.Unavailable
}
