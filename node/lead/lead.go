package lead

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/placement"
)

// How often the leader looks when nothing changes, how soon again when much does, and how long a node may be silent
// before a deletion on it no longer keeps its user waiting.
const (
	leadEvery    = time.Second
	leadPause    = 10 * time.Millisecond
	forgetAfter  = 30 * time.Second
	reclaimEvery = 10 * time.Second

	clearedWithin = 2 * time.Minute // what a node has of an instance that it could not build
	backWithin    = 5 * time.Minute // a dead node with instances that it was to build; enough for most machines to boot
	placeAtOnce   = 128             // proposals under way
)

// Cluster is the leader's replica.
type Cluster interface {
	// Latest returns the newest view and a channel that is closed when there is a newer one.
	Latest() (*cluster.View, <-chan struct{})

	// Propose commits a command. A refusal may come as an error or in the result.
	Propose(ctx context.Context, c cluster.Command) (cluster.Result, error)
}

// Duty is additional work for each pass of the leader. The attempt function runs do unless an action
// with the same description is backing off after a failure. The description is a verb phrase that
// completes the log message "failed to ...".
type Duty func(ctx context.Context, view *cluster.View, attempt func(what string, do func() error))

// Config is what a Leader is made of.
type Config struct {
	Cluster   Cluster
	Chooser   *Chooser
	Hints     func() map[cluster.NodeID]placement.Hint // what gossip says; nobody changes it
	Lifecycle Lifecycle
	Duties    []Duty // are attended to before all others in each pass
	Log       *slog.Logger

	// Measure returns the latest usage of the hosts and their guests. Without it, nothing is rebalanced.
	Measure func(context.Context) Sample
}

// Leader is what the leader does on its own account, for as long as its term lasts. Make it with New, then call Run.
type Leader struct {
	Config
	retries         retryTracker
	gateways        gatewayPlanner
	storage         storageLosses
	reclaimed       time.Time // when reclaim looked last
	mirrored        time.Time // when replicas did
	doubled         time.Time // when copyVolumes did
	awaited         time.Time // when stopAwaiting did
	withdrawn       time.Time // when withdrawUnclaimed did
	drainTurns      turns
	relocationTurns turns
	refetches       refetches
	drains          map[cluster.InstanceID]drainTry
	useless         map[cluster.InstanceID]uselessReplica
	thirds          thirdHistory
	sentAhead       map[cluster.InstanceID]replicaAhead
	successors      map[cluster.InstanceID]uselessReplica // see followSuccessors
	retired         map[cluster.InstanceID]time.Time      // whose copy left a drained node, and is not current elsewhere yet, and since when
	orphans         map[cluster.OperationID]time.Time     // when this leader saw first that the node of what is started elsewhere was removed
	starts          map[cluster.OperationID]failoverStart // when it saw first that a node starts what was brought there; the state's clock is not this node's

	poolsDrained time.Time // when drainPools last looked
	settledViews
}

// settledViews are views in which nothing was to be done. Until there is a newer one, no pass reads
// all instances again.
type settledViews struct {
	allPlaced *cluster.View // no instance waits for a node
	allCopied *cluster.View // no replica is missing, or one too many
	allStay   *cluster.View // no replica is to be made anew
	allSingle *cluster.View // no volume asks for a copy
}

// New makes the leader of one term.
func New(c Config) *Leader {
	return &Leader{Config: c, sentAhead: map[cluster.InstanceID]replicaAhead{}}
}

// Run is one term. It returns when ctx ends, and all that it began has ended.
func (l *Leader) Run(ctx context.Context) {
	l.Log.Info("started leader duties")
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { (&rebalancer{Config: &l.Config}).returnServers(ctx) })
	if l.Measure != nil {
		background.Go(func() { (&rebalancer{Config: &l.Config}).run(ctx) })
	}
	for {
		view, changed := l.Cluster.Latest()
		l.Chooser.hint()
		for _, duty := range l.Duties {
			duty(ctx, view, func(what string, do func() error) { l.attempt(ctx, newTask(what), do) })
		}
		l.moveRouters(ctx, view)
		l.moveBalancers(ctx, view)
		l.advanceEncryption(ctx, view)
		l.withdrawUnclaimed(ctx, view)
		l.advanceReplacements(ctx, view)
		l.placeWaiting(ctx, view)
		l.restarts(ctx, view)
		l.failOverFromLostStorage(ctx, view)
		l.moves(ctx, view)
		l.stopAwaiting(ctx, view)
		l.forget(ctx, view)
		l.transferOwnership(ctx, view)
		l.replicas(ctx, view)
		l.relocateReplicas(ctx, view)
		l.thirdCopies(ctx, view)
		l.copyVolumes(ctx, view)
		l.drain(ctx, view)
		l.refetchStandbys(ctx, view)
		l.drainPools(ctx, view)
		l.reclaim(ctx, view)
		l.retries.tidy()
		if !rest(ctx, changed) {
			break
		}
	}
	l.Log.Info("stopped leader duties")
}

// rest waits for leadPause, and then for a change or for leadEvery. It wakes up once if nothing changes, and returns false when ctx ends first.
func rest(ctx context.Context, changed <-chan struct{}) bool {
	began := time.Now()
	if !backoff.SleepOrWake(ctx, leadPause+leadEvery, changed) {
		return false
	}
	left := leadPause - time.Since(began)
	return left <= 0 || backoff.Sleep(ctx, left)
}

// attempt runs a task unless it is backing off after a failure. A refused command would be refused
// again, and every attempt advances the state's index, which wakes the loop.
func (l *Leader) attempt(ctx context.Context, what task, f func() error) {
	if !l.retries.due(what) {
		return
	}
	err := f()
	if ctx.Err() != nil {
		return // the term is over
	}
	if err != nil {
		wait := l.retries.failed(what)
		l.Log.With(what.attrs...).Warn("failed to "+what.action+", will retry", "err", err, "again_in", wait)
		return
	}
	l.retries.done(what)
}

// placeInstance proposes a choice. What the state would refuse again ends in error, with the reason.
func (l *Leader) placeInstance(ctx context.Context, in *cluster.Instance, op *cluster.PlaceInstance) error {
	err := l.propose(ctx, op)
	if op.Node == "" || !hopeless(err, in.Spec.Scheduling.Forced) {
		return err
	}
	none := *op
	none.Node = ""
	none.Explanation.Node, none.Explanation.NodeName, none.Explanation.Reasons = "", "", []string{cluster.OneLine(err.Error())}
	return l.propose(ctx, &none)
}

// placeWaiting finds nodes for instances without one: those whose first choice had no room any more when they were
// committed, or could not build them. Many at once share an entry of the log.
func (l *Leader) placeWaiting(ctx context.Context, view *cluster.View) {
	if view == l.allPlaced {
		return
	}
	if view.Restored().Held() {
		return // each would be refused, and those that no node has room for yet would end in error
	}
	l.allPlaced = view
	var group errgroup.Group
	group.SetLimit(placeAtOnce)
	for in := range view.Unplaced() {
		if in.HeldUp() {
			l.allPlaced = nil
			l.failBuild(ctx, view, in)
			continue
		}
		if !in.WaitsForNode() {
			continue
		}
		l.allPlaced = nil
		if ctx.Err() != nil {
			break
		}
		what := newTask("place instance", "instance", in.ID)
		if !l.retries.due(what) {
			continue
		}
		op, release := l.Chooser.place(in)
		group.Go(func() error {
			defer release()
			l.attempt(ctx, what, func() error { return l.placeInstance(ctx, in, op) })
			return nil
		})
	}
	_ = group.Wait() // each has told its own trouble
}

// failBuild puts a new instance in error when its former node has not cleaned up the failed build
// in time, so that the user does not wait forever.
func (l *Leader) failBuild(ctx context.Context, view *cluster.View, in *cluster.Instance) {
	if time.Since(in.Times.Updated.Std()) < clearedWithin {
		return
	}
	name := string(in.Mode.Await)
	if n, ok := view.Node(in.Mode.Await); ok {
		name = n.Name
	}
	l.attempt(ctx, newTask("mark unbuilt instance as failed", "instance", in.ID), func() error {
		return l.propose(ctx, &cluster.PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Explanation: cluster.Explanation{
			At: cluster.At(time.Now()), Reasons: []string{name + ": has not confirmed that it cleaned up the failed build, so no other node may build the server"},
		}})
	})
}

// forget ends what users wait for on a node which does not answer: deletions are finished, and after backWithin, or an operator's word, new instances are put in error.
// The room stays taken until it does.
func (l *Leader) forget(ctx context.Context, view *cluster.View) {
	for id, h := range l.Hints() {
		if !h.Silent || h.SilentFor < forgetAfter {
			continue
		}
		n, ok := view.Node(id)
		givenUp := ok && n.DeadForGood() && n.Lost != nil // what can be started elsewhere is on its way by then
		for in := range view.InstancesInTransitionOn(id) {
			if in.Wanted == cluster.WantDeleted {
				l.attempt(ctx, newTask("finish deleting instance on an unreachable node", "instance", in.ID), func() error {
					return l.propose(ctx, &cluster.ForgetInstance{ID: in.ID})
				})
			}
			if (h.SilentFor >= backWithin || givenUp) && view.Abandoned(in) {
				l.attempt(ctx, newTask("mark unbuilt instance as failed", "instance", in.ID), func() error {
					return l.propose(ctx, &cluster.PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch})
				})
			}
		}
	}
}

// propose commits an op of the leader's own. A refusal is an error.
func (l *Leader) propose(ctx context.Context, op cluster.Op) error {
	return loop.Propose(ctx, l.Cluster, op)
}
