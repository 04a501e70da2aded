package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// How often and how long, as shares of a lease.
const (
	renewals       = 5  // in the time of a lease
	mostOften      = 10 // of a short one
	timeoutDivisor = 4  // a request may take this part of it
	fenceEvery     = 250 * time.Millisecond
	fenceAtMost    = time.Second // timers stand still while the machine sleeps, and the lease does not
	fenceCall      = 5 * time.Second
	reportEvery    = 200 * time.Millisecond // words about instances are gathered for so long
)

// Cluster is the replicated state as a Holder uses it.
type Cluster interface {
	// Latest returns the newest view and a channel that is closed when there is a newer one.
	Latest() (*cluster.View, <-chan struct{})

	// Propose commits a command.
	Propose(ctx context.Context, c cluster.Command) (cluster.Result, error)

	// WaitApplied returns when this node has applied an index.
	WaitApplied(ctx context.Context, index uint64) error

	// RenewLease asks the leader for a lease.
	RenewLease(ctx context.Context) (cluster.Grant, error)
}

// Hypervisor is what a Holder needs of virt.Driver.
type Hypervisor interface {
	Domains(ctx context.Context) ([]virt.Domain, error)
	Stop(ctx context.Context, id cluster.InstanceID, how virt.StopMode) error
}

// Notices is what a daemon and its watchdog tell each other over. Store is the one of real machines.
type Notices interface {
	Post(n Notice) error                   // replaces the notice
	Read() (Notice, error)                 // fails when there is none
	Fence(ids []cluster.InstanceID) error  // notes instances that are about to be ended
	Fenced() ([]cluster.InstanceID, error) // lists them, sorted
	Forget(id cluster.InstanceID) error    // drops one of them
}

// Config is what a Holder is made of.
type Config struct {
	Node    cluster.NodeID
	Cluster Cluster
	Driver  Hypervisor
	Board   Notices
	Watch   func() error // sees that a watchdog runs; nil: this node's guests end with its daemon, and need none
	Device  string       // hardware watchdog; "": none
	Boot    string       // names this boot of the machine
	Clock   Clock        // nil: BootTime
	Log     *slog.Logger

	Guests Guests // nil: no guest is frozen
	Peers  Peers  // nil: no promise is asked for
}

// Holder is a node's side. Make it with NewHolder, then call Run.
type Holder struct {
	Config

	mu     sync.Mutex
	until  time.Duration // by Clock; 0: never had one
	grant  cluster.Grant
	fenced map[cluster.InstanceID]bool
	orders map[cluster.InstanceID]*order
	fresh  bool          // the state of a grant was seen
	stir   chan struct{} // filled when there may be orders to watch

	reporting  map[cluster.InstanceID]uint64 // guards on their way into the state; see protected
	posted     []cluster.InstanceID          // what the watchdog knows of
	shut       []cluster.InstanceID          // what it knows to be barred
	ordered    []Order                       // and to be ordered
	posting    noticeLock                    // one notice after the other
	postFailed bool                          // under posting: the last one could not be posted

	short    shortLease
	promises promises
}

// NewHolder reads from the store what an earlier daemon and its watchdog left there.
func NewHolder(c Config) (*Holder, error) {
	if c.Clock == nil {
		c.Clock = BootTime
	}
	h := &Holder{Config: c, fenced: map[cluster.InstanceID]bool{}, orders: map[cluster.InstanceID]*order{}, stir: make(chan struct{}, 1),
		reporting: map[cluster.InstanceID]uint64{}}
	h.short.freezer = Freezer{Guests: c.Guests, Store: c.Board}
	h.promises = promises{
		unknown: c.Clock() + promiseKept, given: map[cluster.InstanceID]promise{}, taken: map[cluster.Protection]time.Duration{},
	}
	if n, err := c.Board.Read(); err == nil && n.Boot == c.Boot { // the daemon was restarted: the lease is the machine's
		h.until, h.grant, h.posted = n.Until, cluster.Grant{Stop: n.Stop, Kill: n.Kill}, n.Instances
		h.short.deadlines = n.Deadlines
		h.enforce()
		for _, o := range n.Orders {
			h.orders[o.ID] = &order{index: o.Index}
		}
	}
	return h, h.recall()
}

// recall takes in what was fenced, also by the watchdog.
func (h *Holder) recall() error {
	ids, err := h.Board.Fenced()
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range ids {
		h.fenced[id] = true
	}
	return nil
}

// Held tells whether this node holds a lease now. Nothing may be started without.
func (h *Holder) Held() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.held()
}

func (h *Holder) held() bool { return h.Clock() < h.until }

// Left is how long the lease lasts if nobody renews it; negative when it is over.
func (h *Holder) Left() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.until - h.Clock()
}

// MayStart says why no guest may be started now; nil: it may. As long as there are nodes that know no leases, there are none.
func (h *Holder) MayStart() error {
	if h.Held() {
		return nil
	}
	return cluster.Errorf(cluster.Unavailable, "this node holds no lease: it cannot reach the cluster leader")
}

// Fenced tells whether an instance that does not run was ended for want of a lease, or may have been, rather than by its guest.
func (h *Holder) Fenced(in *cluster.Instance) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.fenced[in.ID] || in.Protected() && !h.held()
}

// Started forgets that an instance was fenced.
func (h *Holder) Started(id cluster.InstanceID) {
	h.mu.Lock()
	was := h.fenced[id]
	delete(h.fenced, id)
	h.mu.Unlock()
	if !was {
		return
	}
	if err := h.Board.Forget(id); err != nil {
		h.Log.Warn("failed to clear the fencing record of a started instance, the stale record remains", "instance", id, "err", err)
	}
}

// Run holds the lease until ctx ends, and returns when all that it began has ended. The lease is not given back: the guests go on running, and
// whoever comes after has to renew it in time.
func (h *Holder) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { h.renew(ctx) })
	wg.Go(func() { h.fence(ctx) })
	wg.Go(func() { h.reportProtected(ctx) })
	wg.Go(func() { h.watchOrders(ctx) })
	if h.Guests != nil {
		wg.Go(func() { h.freeze(ctx) })
	}
	if h.Peers != nil {
		wg.Go(func() { h.collectPromises(ctx) })
	}
}

// HandOver renews the lease once more after Run has ended, so that the next daemon of this machine has nearly all of it to come up. When nothing is guarded nobody needs that.
func (h *Holder) HandOver() error {
	h.mu.Lock()
	needed, stop := len(h.posted) > 0, h.grant.Stop
	h.mu.Unlock()
	if !needed {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), stop/timeoutDivisor)
	defer cancel()
	for { // when this node led, the next leader may not be ready yet
		err := h.ask(ctx, stop/timeoutDivisor)
		if err == nil {
			err = h.declineEarlyFailover(ctx)
		}
		if err == nil || !backoff.Sleep(ctx, fenceEvery) {
			return err
		}
	}
}

// renew asks for the lease again and again.
func (h *Holder) renew(ctx context.Context) {
	var l cluster.Lease
	for ctx.Err() == nil {
		view, _ := h.Cluster.Latest()
		if chosen := view.Settings().Lease; chosen != l {
			l = chosen
			h.check(l)
		}
		err := h.ask(ctx, min(l.Stop/timeoutDivisor, l.Short().Stop*3/5))
		wait := min(renewEvery(l.Stop), l.Short().Stop/2)
		if _, deadlines := h.short.posted(); len(deadlines) > 0 {
			wait = renewEvery(l.Short().Stop)
		}
		if err != nil {
			h.Log.Debug("failed to renew lease, will retry", "err", err, "left", h.Left())
			wait /= renewals
		}
		if !backoff.Sleep(ctx, wait) {
			return
		}
	}
}

// check says when the lease in force is not safe. No such one can be chosen, but the state may be of a version with other rules.
func (h *Holder) check(l cluster.Lease) {
	if err := l.Check(); err != nil {
		h.Log.Error("the cluster's lease settings are unsafe and an instance may run twice: change them with kilonova cluster settings", "err", err)
	}
}

// electionTime is how long a new leader may need to start renewing leases after the old one falls
// silent: the heartbeat timeout, the staggered candidacies (see raftfsm) and a small margin. A
// split vote takes longer.
const electionTime = 3 * time.Second

// renewEvery is how long a node rests between two renewals. The leader may fall silent at any moment: if the lease is long enough at all, what is left of it then
// outlasts the succession, so that no guest is ended for it.
func renewEvery(stop time.Duration) time.Duration {
	return max(stop/mostOften, min(stop/renewals, stop-electionTime))
}

// ask renews the lease once. It counts from before the question was sent.
func (h *Holder) ask(ctx context.Context, patience time.Duration) error {
	if err := h.mayRenew(); err != nil {
		return err
	}
	asked := h.Clock()
	bounded, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	g, err := h.Cluster.RenewLease(bounded)
	if err != nil {
		return err
	}
	if !h.upToDate() {
		// The instances may be elsewhere by now. What says so is in the state of the grant, and what the watchdog did is in the store.
		if err := h.Cluster.WaitApplied(bounded, g.Index); err != nil {
			return fmt.Errorf("catch up with the state of the lease grant: %w", err)
		}
		if err := h.recall(); err != nil {
			return err
		}
	} else if !h.heldShort() && h.Cluster.WaitApplied(bounded, g.Index) != nil {
		h.Log.Warn("failed to catch up with the cluster's log, frozen guests stay frozen until then")
		return h.tell(&g, asked+g.Stop, 0) // Frozen guests may have failed over, but the others have not.
	}
	if err := h.take(asked, g); err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(ctx, patience) // The next renewal must not wait for long.
	defer cancel()
	if err := h.keep(ctx); err != nil {
		return err
	}
	return h.comeBack(ctx)
}

// upToDate tells whether this daemon has seen the state of a grant since its lease was over last.
func (h *Holder) upToDate() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.fresh && h.held()
}

// comeBack says that a node which was taken for dead is back.
func (h *Holder) comeBack(ctx context.Context) error {
	view, _ := h.Cluster.Latest()
	self, ok := view.Node(h.Node)
	if !ok || self.Lost == nil || !h.Held() {
		return nil
	}
	err := loop.Propose(ctx, h.Cluster, &cluster.ReturnNode{Node: h.Node, Lost: self.Lost.At})
	if err != nil {
		return fmt.Errorf("report that this node is back: %w", err)
	}
	h.Log.Info("this node was declared dead and has rejoined")
	return h.post() // Frozen guests can resume now.
}

// fence ends the guarded instances whenever there is no lease.
func (h *Holder) fence(ctx context.Context) {
	timer := time.NewTimer(fenceAtMost)
	defer timer.Stop()
	for {
		left := h.Left()
		if left <= 0 {
			if err := h.end(ctx); err != nil && ctx.Err() == nil {
				h.Log.Warn("failed to stop HA instances after lease expiry, will retry", "err", err)
			}
		}
		timer.Reset(min(max(left, fenceEvery), fenceAtMost))
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
	}
}

// end ends what is guarded and runs.
func (h *Holder) end(ctx context.Context) error {
	view, _ := h.Cluster.Latest()
	_, deadlines := h.short.posted()
	all := (&Notice{Instances: h.protected(view, false), Deadlines: deadlines}).PoweredOff()
	if len(all) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fenceCall)
	defer cancel()
	domains, err := h.Driver.Domains(ctx)
	if err != nil {
		return err
	}
	var ids []cluster.InstanceID
	for _, d := range domains {
		on := d.Power == virt.PowerRunning || d.Power == virt.PowerPaused
		if on && slices.Contains(all, d.ID) {
			ids = append(ids, d.ID)
		}
	}
	if len(ids) == 0 || h.Held() {
		return nil
	}
	h.Log.Warn("lease expired, stopping HA instances so that they can fail over", "instances", len(ids))
	h.mu.Lock()
	for _, id := range ids {
		h.fenced[id] = true
	}
	h.mu.Unlock()
	if err := h.Board.Fence(ids); err != nil {
		h.Log.Warn("failed to record fenced instances, stopping them anyway", "err", err)
	}
	failed := make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { failed[i] = h.Driver.Stop(ctx, id, virt.Destroy) })
	}
	wg.Wait()
	return errors.Join(failed...)
}
