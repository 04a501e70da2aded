package lease

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

// ErrDeclaringDead refuses a lease to a node that the leader is about to declare dead, or that must
// first learn that it was declared dead.
var ErrDeclaringDead = errors.New("this node is being declared dead: its lease cannot be renewed until that completes")

// Monitor is the leader's side of the leases for one term. It records each node's last renewal and
// declares overdue nodes dead. Create it with NewMonitor after BeginTerm is committed. It is safe
// for concurrent use.
type Monitor struct {
	term    cluster.TermID
	began   time.Time
	propose func(ctx context.Context, op cluster.Op) error

	mu            sync.Mutex
	heard         map[cluster.NodeID]renewal
	declaringDead map[cluster.NodeID]bool
	failingOver   map[cluster.NodeID]*cluster.FailOverFrozen // proposed, with an unknown outcome
	outage        bool                                       // see FollowsOutage
	joined        map[cluster.NodeID]time.Time               // when those were met who were in no view before; those of the first view are there with the zero time
}

// renewal is the last lease renewal of a node.
type renewal struct {
	at     time.Time
	lease  cluster.Lease // what it was granted by
	due    time.Time     // when the longest lease that it may hold is over, and it may be declared dead
	frozen time.Time     // the same for its short leases
	steady time.Time     // since when it has renewed without losing the short lease
}

// NewMonitor returns a Monitor that counts from now, which must not be before the term began.
func NewMonitor(term cluster.TermID, now time.Time, propose func(ctx context.Context, op cluster.Op) error) *Monitor {
	return &Monitor{term: term, began: now, propose: propose, heard: map[cluster.NodeID]renewal{}, declaringDead: map[cluster.NodeID]bool{},
		failingOver: map[cluster.NodeID]*cluster.FailOverFrozen{}}
}

// Renew grants a lease to a node that asked at a time, by the latest state, in which a majority had confirmed the leader after that time.
func (w *Monitor) Renew(node cluster.NodeID, asked time.Time, latest func() *cluster.View) (cluster.Grant, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.declaringDead[node] || w.failingOver[node] != nil {
		return cluster.Grant{}, ErrDeclaringDead
	}
	view := latest() // under the lock: a loss that was settled before is in it
	if _, ok := view.Node(node); !ok {
		return cluster.Grant{}, cluster.Errorf(cluster.NotFound, "The node %s is not in the cluster", node)
	}
	s := view.Settings()
	l := s.Lease
	if last := w.heard[node]; asked.After(last.at) {
		// A shorter lease does not take back a longer one: the node may never get this answer.
		due := w.overdue(node, s)
		if next := asked.Add(l.Dead); next.After(due) {
			due = next
		}
		frozen := w.frozenBy(node, s)
		if next := asked.Add(l.Short().Dead); next.After(frozen) {
			frozen = next
		}
		if asked.Sub(last.at) > l.Short().Stop {
			last.steady = asked
		}
		w.heard[node] = renewal{asked, l, due, frozen, last.steady}
	}
	return cluster.Grant{Index: view.Index(), Stop: l.Stop, Kill: l.Kill, Freeze: l.Short().Stop}, nil
}

// overdue is since when a node may be declared dead.
func (w *Monitor) overdue(node cluster.NodeID, s cluster.Settings) time.Time {
	if last, ok := w.heard[node]; ok {
		if longer := last.at.Add(s.Lease.Dead); longer.After(last.due) {
			return longer
		}
		return last.due
	}
	since := w.began
	if joined := w.joined[node]; joined.After(since) {
		since = joined // it could not ask before
	}
	return since.Add(max(s.Lease.Dead, s.Former)) // some other leader may have granted by other settings
}

// trackNodes records when each node first appeared in a view.
func (w *Monitor) trackNodes(view *cluster.View, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := w.joined == nil
	if first {
		w.joined, now = map[cluster.NodeID]time.Time{}, time.Time{}
	}
	for n := range view.Nodes() {
		if _, met := w.joined[n.ID]; !met {
			w.joined[n.ID] = now
		}
	}
}

// beginDeclaringDead reports whether a node is overdue. If so, the node is granted no lease from
// then on.
func (w *Monitor) beginDeclaringDead(node cluster.NodeID, s cluster.Settings, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Before(w.overdue(node, s)) {
		return false
	}
	w.declaringDead[node] = true
	return true
}

// unsettled tells whether a node is condemned still: this leader has said that it is lost, and never heard what became of that. What it says next comes after that, and is
// answered when it is settled.
func (w *Monitor) unsettled(node cluster.NodeID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.declaringDead[node]
}

// endDeclaringDead lets a node renew again. Its loss is either committed, so that it learns of it
// with the new lease, or will never be committed.
func (w *Monitor) endDeclaringDead(node cluster.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.declaringDead, node)
}

// Attend declares nodes dead that have not renewed their lease in time. It is a lead.Duty: attempt
// runs an action unless that action is backing off after a failure.
func (w *Monitor) Attend(ctx context.Context, view *cluster.View, attempt func(what string, do func() error)) {
	if view.Term() != w.term {
		return
	}
	w.trackNodes(view, time.Now())
	s := view.Settings()
	settled := s.Former > 0
	for n := range view.Nodes() {
		if ctx.Err() != nil {
			return
		}
		settled = settled && (n.Lost != nil || w.knows(n.ID, s.Lease))
		if op := w.beginEarlyFailover(view, n.ID, time.Now()); op != nil {
			attempt("fail over the frozen guests of node "+n.Name, func() error { return w.failOverFrozen(ctx, op) })
		}
		if n.Lost != nil && !view.Restartable(n.ID) && !w.unsettled(n.ID) || !w.beginDeclaringDead(n.ID, s, time.Now()) {
			continue
		}
		attempt("declare node "+n.Name+" dead", func() error { return w.declareDead(ctx, n.ID) })
	}
	if settled {
		attempt("finalize the new lease settings", func() error {
			return w.propose(ctx, &cluster.PutSettings{Settings: cluster.Settings{Revision: s.Revision}, Settled: true})
		})
	}
}

// knows tells whether a node was granted its lease by those settings, and holds no longer one from before.
func (w *Monitor) knows(node cluster.NodeID, l cluster.Lease) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := w.heard[node]
	return last.lease == l && last.due.Equal(last.at.Add(l.Dead)) && last.frozen.Equal(last.at.Add(l.Short().Dead))
}

func (w *Monitor) declareDead(ctx context.Context, node cluster.NodeID) error {
	err := w.propose(ctx, &cluster.LoseNode{Node: node, Term: w.term, Onward: true})
	if !loop.Unknown(err) {
		w.endDeclaringDead(node)
	}
	if cluster.CodeOf(err) == cluster.Conflict {
		return nil // it was lost already
	}
	return err
}
