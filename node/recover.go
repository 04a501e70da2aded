package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/raftfsm"
)

// recoverFile is the order to recover that a node gives itself before it starts again.
const recoverFile = "recover.json"

const (
	// surveyTimeout bounds the question to each node how much of the log it has. One that takes longer counts as silent.
	surveyTimeout = 3 * time.Second

	// yieldFor is how long a node that yielded begins no recovery of its own.
	yieldFor = 10 * time.Minute
)

// errRecovering ends a node that starts again to recover.
var errRecovering = errors.New("this node is restarting to recover the cluster")

// recoveryOrder is what is carried out before the replica is opened.
type recoveryOrder struct {
	Op   cluster.RecoverCluster `json:"op"`
	Time cluster.Time           `json:"time"`
	Term uint64                 `json:"term"` // the newest that a survivor knew of
}

// recovery serves an operator who recovers the cluster on this node, and the other survivors.
type recovery struct {
	self  cluster.NodeID
	dir   *dataDir
	state *consensus
	end   func(error) // ends this node

	lock recoveryLock
	busy sync.Mutex // while an attempt is under way, and after one that succeeded: this node ends then
}

// recoveryLock records which node, possibly this one, may recover the cluster.
type recoveryLock struct {
	mu    sync.Mutex
	to    cluster.NodeID // "": to nobody
	until time.Time
}

func (p *recoveryLock) give(to cluster.NodeID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.to != "" && p.to != to && time.Now().Before(p.until) {
		return cluster.Errorf(cluster.Conflict, "Node %s is already recovering the cluster", p.to)
	}
	p.to, p.until = to, time.Now().Add(yieldFor)
	return nil
}

// unlock releases the lock if the given node holds it.
func (p *recoveryLock) unlock(to cluster.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.to == to {
		p.to = ""
	}
}

// survivors are the other nodes of a cluster that lost its quorum; peer.Client speaks to them.
type survivors interface {
	Yield(ctx context.Context, node cluster.NodeID) error
	Release(ctx context.Context, node cluster.NodeID) error
}

// claim has this node and every other one that answers leave the recovery to this one. When one of them does not, none is held to it: the
// next attempt may be on another node.
func (p *recoveryLock) claim(ctx context.Context, self cluster.NodeID, peers survivors, others []clusterapi.RecoveryOther) error {
	if err := p.give(self); err != nil {
		return err
	}
	for _, o := range others {
		if !o.Answers {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, surveyTimeout)
		err := peers.Yield(bounded, o.ID)
		cancel()
		if err != nil {
			p.release(ctx, self, peers, others)
			return cluster.Errorf(cluster.Conflict, "Node %s refused the recovery: %v", o.Name, err)
		}
	}
	return nil
}

// release gives back what claim was promised, also when whoever asked for the recovery has gone away.
func (p *recoveryLock) release(ctx context.Context, self cluster.NodeID, peers survivors, others []clusterapi.RecoveryOther) {
	for _, o := range others {
		if o.Answers {
			bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), surveyTimeout)
			_ = peers.Release(bounded, o.ID) // else its promise ends by itself
			cancel()
		}
	}
	p.unlock(self)
}

func newRecovery(n *node) *recovery {
	return &recovery{self: n.id.Node, dir: n.dir, state: n.state, end: n.fail}
}

// Survey implements peer.Survivor.
func (r *recovery) Survey() peer.Survey {
	leader, _ := r.state.raft.Leader()
	return peer.Survey{LogEnd: r.state.raft.LogEnd(), Leader: leader.ID}
}

// Yield implements peer.Survivor.
func (r *recovery) Yield(to cluster.NodeID) error {
	if err := r.leaderless(); err != nil {
		return err
	}
	return r.lock.give(to)
}

func (r *recovery) leaderless() error {
	if leader := r.Survey().Leader; leader != "" {
		return cluster.Errorf(cluster.Conflict, "Node %s is the leader: the cluster does not need recovery", leader)
	}
	return nil
}

// Release implements peer.Survivor.
func (r *recovery) Release(from cluster.NodeID) { r.lock.unlock(from) }

// PlanRecovery implements clusterapi.Recoverer.
func (r *recovery) PlanRecovery(ctx context.Context) (clusterapi.RecoveryPlan, error) {
	return planRecovery(r.survey(ctx))
}

// Recover implements clusterapi.Recoverer. Every survivor that answers has to yield first, so two operators at two nodes do not make two
// clusters.
func (r *recovery) Recover(ctx context.Context) (clusterapi.RecoveryPlan, error) {
	if !r.busy.TryLock() { // what one attempt gives back, the other would count on
		return clusterapi.RecoveryPlan{}, cluster.Errorf(cluster.Conflict, "This node is already recovering the cluster")
	}
	plan, err := r.recover(ctx)
	if err != nil {
		r.busy.Unlock()
	}
	return plan, err
}

func (r *recovery) recover(ctx context.Context) (clusterapi.RecoveryPlan, error) {
	surveyResult := r.survey(ctx)
	plan, err := planRecovery(surveyResult)
	if err != nil {
		return plan, err
	}
	if err := r.leaderless(); err != nil {
		return plan, err
	}
	if err := r.lock.claim(ctx, r.self, r.state.peers, plan.Others); err != nil {
		return plan, err
	}
	b, err := json.Marshal(orderRecovery(r.self, surveyResult.own.Term, plan.Others))
	if err != nil {
		return plan, err
	}
	if err := durable.Replace(r.dir.file(recoverFile), append(b, '\n')); err != nil {
		if r.dir.withdraw() == nil { // else it may be carried out yet
			r.lock.release(ctx, r.self, r.state.peers, plan.Others)
		}
		return plan, fmt.Errorf("write the recovery order: %w", err)
	}
	r.end(errRecovering)
	return plan, nil
}

// orderRecovery has a node carry out what was planned. term is the newest that it knows of itself.
func orderRecovery(self cluster.NodeID, term uint64, others []clusterapi.RecoveryOther) recoveryOrder {
	order := recoveryOrder{Op: cluster.RecoverCluster{ID: uuid.NewString(), Leader: self}, Time: cluster.At(time.Now()), Term: term}
	for _, o := range others {
		switch {
		case o.Answers:
			order.Term = max(order.Term, o.Log.Term)
		case o.Lost:
			order.Op.Lost = append(order.Op.Lost, o.ID)
		default:
			order.Op.Silent = append(order.Op.Silent, o.ID)
		}
	}
	return order
}

// survey asks every other node, all at once. Who does not answer is given up, so nobody is asked over a connection that may be dead.
func (r *recovery) survey(ctx context.Context) surveyResult {
	r.state.peers.Refresh()
	view := r.state.Local()
	s := surveyResult{own: r.Survey(), voters: map[cluster.NodeID]bool{}, answers: map[cluster.NodeID]peer.Survey{}}
	if n, ok := view.Node(r.self); ok {
		s.self = n
	}
	for _, m := range r.state.raft.Members() {
		if m.Voter {
			s.voters[m.ID] = true
		}
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for n := range view.Nodes() {
		if n.ID == r.self || view.WasRemoved(n.ID) {
			continue
		}
		s.others = append(s.others, n)
		wg.Go(func() {
			bounded, cancel := context.WithTimeout(ctx, surveyTimeout)
			defer cancel()
			answer, err := r.state.peers.Survey(bounded, n.ID)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			s.answers[n.ID] = answer
		})
	}
	wg.Wait()
	return s
}

// surveyResult is what a surviving node learns about the others.
type surveyResult struct {
	self    *cluster.Node
	own     peer.Survey
	voters  map[cluster.NodeID]bool
	others  []*cluster.Node
	answers map[cluster.NodeID]peer.Survey // of those that answer
}

// planRecovery decides whether the cluster may be recovered on this node, and what becomes of the others. Voters that are silent are given
// up: with one another they might still be a quorum. A silent node without a vote may come back.
func planRecovery(s surveyResult) (clusterapi.RecoveryPlan, error) {
	var plan clusterapi.RecoveryPlan
	if s.self == nil {
		return plan, cluster.Errorf(cluster.Conflict, "This node has no cluster state: run the recovery on another node")
	}
	plan.Node, plan.Log = s.self.Name, s.own.LogEnd
	if s.own.Leader != "" {
		return plan, cluster.Errorf(cluster.Conflict, "Node %s is the leader: the cluster does not need recovery", s.own.Leader)
	}
	voting := 0
	if s.voters[s.self.ID] {
		voting++
	}
	var best *cluster.Node
	most := s.own.LogEnd
	for _, n := range s.others {
		answer, ok := s.answers[n.ID]
		voter := s.voters[n.ID]
		plan.Others = append(plan.Others, clusterapi.RecoveryOther{
			ID: n.ID, Name: n.Name, Address: n.Address, Voter: voter, Answers: ok, Lost: voter && !ok, Log: answer.LogEnd,
		})
		if !ok {
			continue
		}
		if answer.Leader != "" {
			return plan, cluster.Errorf(cluster.Conflict, "Node %s follows the leader %s: the cluster does not need recovery", n.Name, answer.Leader)
		}
		if voter {
			voting++
		}
		if answer.Beyond(most) {
			best, most = n, answer.LogEnd
		}
	}
	if voting > len(s.voters)/2 {
		return plan, cluster.Errorf(cluster.Conflict, "%d of %d voters are reachable, which is a quorum: they will elect a leader without recovery", voting, len(s.voters))
	}
	if best != nil {
		return plan, cluster.Errorf(cluster.Conflict, "Node %s (%s) has a longer Raft log, which may contain acknowledged writes: recover the cluster there", best.Name, best.Address)
	}
	return plan, nil
}

// recoverIfOrdered recovers the Raft state if a recovery order exists. The order is deleted last,
// so a crash only repeats the recovery.
func (d *dataDir) recoverIfOrdered(cfg *Config, id enrolment) error {
	b, err := os.ReadFile(d.file(recoverFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the recovery order: %w", err)
	}
	var o recoveryOrder
	if err := json.Unmarshal(b, &o); err != nil {
		return fmt.Errorf("read the recovery order in %s (it is damaged; remove it, and run `kilonova node recover` again): %w", d.file(recoverFile), err)
	}
	if time.Since(o.Time.Std()) > yieldFor { // the others have kept back for no longer, and may have gone on
		cfg.Log.Warn("recovery order has expired and is discarded: if the cluster still has no quorum, run `kilonova node recover` again", "ordered", o.Time.Std())
		return d.withdraw()
	}
	raft := raftfsm.Config{ID: id.Node, Addr: hostPort(id.Bind, PeerPort), Dir: d.file(raftDir), Log: cfg.Log}
	if err := raftfsm.Recover(raft, cluster.Command{Time: o.Time, Op: &o.Op}, o.Term); err != nil {
		return err
	}
	cfg.Log.Warn("recovered the cluster: this node continues from its own log as the only voter",
		"recovery", o.Op.ID, "given_up", o.Op.Lost, "removed", o.Op.Lost)
	if err := d.withdraw(); err != nil {
		return fmt.Errorf("delete the recovery order: %w", err)
	}
	return nil
}

// withdraw removes the order to recover, for good.
func (d *dataDir) withdraw() error {
	if err := os.Remove(d.file(recoverFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return durable.SyncDir(d.path)
}
