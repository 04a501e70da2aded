package mirror

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// How long things may take before a replica is given up.
const (
	holdBack    = 5 * time.Second  // the guest's writes wait for a replica that does not answer
	beginWithin = 2 * time.Minute  // attempts to begin a replica keep failing
	dialTimeout = 10 * time.Second // one attempt to connect to it
	standTime   = 30 * time.Second // a connection stands ready before it is made anew: it may have broken
	retryPause  = time.Second

	restartGrace = 200 * time.Millisecond // they wait for a replica whose host answers without its daemon
)

// freshTime is how long a connection that stands ready is given to the hypervisor. qemu-nbd hangs up on a client that has not ended its handshake within 10 s (since its
// remedy for CVE-2024-7409), and a QEMU that begins a mirror does not try again.
const freshTime = 5 * time.Second

// mirror keeps one replica until ctx ends: it is filled, called current, and, when one of its disks does not answer, brought up to date later, or called stale.
// What it must not leave half done ends with daemon.
func (k *Sender) mirror(ctx, daemon context.Context, in *cluster.Instance) {
	c := k.newLink(in)
	c.recallStop()
	if in.Replica.Restored && !c.awaitFormerGuest(ctx) {
		return
	}
	defer c.close()
	defer func() { _ = c.syncReplica(context.WithoutCancel(ctx)) }() // Otherwise the next worker repairs the replica.
	defer c.settleStop(daemon)
	defer k.lay(c)()
	if hasNewVolume(in.Replica) { // Whether an earlier daemon has started its mirror is not known.
		c.giveUp(ctx, "the node restarted while a volume was being added to the replica")
		return
	}
	if err := c.listen(); err != nil {
		c.giveUp(ctx, because("listen for the mirror: %v", err))
		return
	}
	first := phaseOf(in.Replica) == phaseNew
	if _, untracked := k.untracked.Load(in.ID); untracked && !first {
		c.close()
		c.giveUp(ctx, "the guest's writes after its migration were not tracked")
		return
	}
	k.untracked.Delete(in.ID)
	if first && !c.cleared(ctx) {
		c.close()
		if c.said(ctx, cluster.ReplicaStale, "an earlier replica was still being synchronized") {
			k.release(daemon, in)
		}
		return
	}
	owes := in.Replica.Repair.Pending
	for _, l := range c.streams {
		l.refuse(owes)
	}
	c.accept(ctx)
	if first && !c.begin(ctx) {
		return
	}
	c.watch(ctx)
	// The guest must not wait while the replica's node saves its last consistent state.
	if why := reason(in.Replica.Note); (owes || in.Replica.Behind && len(c.keptThere()) > 0) && !c.comesBack(ctx, why) && ctx.Err() == nil {
		c.giveUp(ctx, why)
	}
	for ctx.Err() == nil {
		began := time.Now()
		act, why := c.keep(ctx)
		if time.Since(began) > leastWaited { // This is another outage than the last.
			c.lag = lag{}
		}
		if act == actReplace && c.promoteThird(ctx) {
			<-ctx.Done() // The next worker connects to the new replica.
			return
		}
		if back := act != actAbandon && c.comesBack(ctx, why); !back && ctx.Err() == nil {
			c.giveUp(ctx, why)
		}
	}
}

// keep calls the replica current as soon as it is. It returns when the replica lacks something, or may.
func (c *replicaLink) keep(ctx context.Context) (action, reason) {
	for c.stir(); ctx.Err() == nil; c.rest(ctx) {
		if c.follow(); c.failed {
			return actAbandon, startFailed
		}
		if c.alone {
			if c.alone = false; c.now.Replica.Repair.Pending {
				return actBypass, startedOwing
			}
			return actBypass, startedAlone
		}
		if c.isQuiet() {
			continue
		}
		if err := c.followVolumes(ctx); err != nil {
			return actAbandon, because("the replica cannot follow the change of a volume: %v", err)
		}
		grew := c.growing()
		states, err := c.look(ctx)
		if c.follow(); c.now.Replica.Changing && c.now.Replica.Changes != c.change.followed {
			continue // The mirror of a volume may have ended because of that.
		}
		seen := observation{err: err, growing: grew || c.growing()}
		for _, l := range c.streams {
			if seen.idle() {
				l.rests()
			}
			seen.states, seen.silent = append(seen.states, states[l.disk]), seen.silent || l.silent()
		}
		act, why := nextAction(phaseOf(c.now.Replica), seen)
		if act != actCheckpoint || err != nil {
			c.stir()
		}
		if act == actAbandon && c.now.Replica.State == cluster.ReplicaBuilding { // A read error ends a mirror.
			c.sender.suspect.Store(c.in.ID, true)
		}
		if (act == actCheckpoint || act == actFill) && c.sender.GoOn && err == nil && c.files == nil {
			c.files, _ = c.marks(ctx) // or the next start copies all
		}
		if act == actWait && notRunning(err) {
			c.recordRestored(ctx)
		}
		if act == actFill {
			act, why = c.fill(ctx, states, err)
		}
		if act == actCheckpoint && (c.record(ctx) || c.adjustAhead(ctx)) {
			return actReplace, notResponding
		} else if act == actCheckpoint {
			act, why = c.reclaim(ctx)
		}
		if act >= actReplace {
			return act, why
		}
	}
	return actAbandon, ""
}

// fill is the worker's step for a replica that is building. looked is the error of its look at the mirrors.
func (c *replicaLink) fill(ctx context.Context, states map[virt.DiskID]virt.MirrorState, looked error) (action, reason) {
	if err := c.followBuild(ctx, looked); err != nil {
		return actAbandon, reason(err.Error())
	} else if looked != nil {
		return actWait, ""
	}
	switch all, err := c.complete(ctx, states); {
	case err != nil:
		return actBypass, because("the replica cannot be resynchronized: %v", err)
	case all && c.record(ctx):
		return actReplace, notResponding
	case all && c.readyNow(ctx):
		c.callCurrent(ctx)
	}
	return actWait, ""
}

// look asks the hypervisor how far the mirrors are. When it has none it is asked once more: the guest may be going off, and its lines have not heard that yet.
func (c *replicaLink) look(ctx context.Context) (states map[virt.DiskID]virt.MirrorState, err error) {
	for range 2 {
		if states, err = c.sender.states(ctx, c.in.ID); c.ended(ctx, err) {
			return nil, virt.ErrNotRunning
		}
		if err != nil || len(states) > 0 || !backoff.Sleep(ctx, partEvery) {
			break
		}
	}
	return states, err
}

// readyNow is ready, after the replica was found to have all that is mirrored: a mirror that broke off before is not part of that.
func (c *replicaLink) readyNow(ctx context.Context) bool {
	states, err := c.sender.states(ctx, c.in.ID)
	return err == nil && c.ready(states) && c.syncReplica(ctx) == nil
}

func (c *replicaLink) callCurrent(ctx context.Context) {
	if err := c.say(ctx, cluster.ReplicaCurrent, ""); err != nil {
		c.log.Warn("failed to report replica as current, will retry", "err", err)
		return
	}
	c.lag, c.build = lag{}, build{}
	for _, l := range c.streams {
		l.compares.Store(false)
	}
}

// replicaLink connects the hypervisor to one replica, with one diskStream for each disk. The
// replica is current only if every stream is.
type replicaLink struct {
	sender  *Sender
	in      *cluster.Instance
	log     *slog.Logger
	streams []*diskStream
	open    sync.WaitGroup
	turn    chan struct{} // holds a token of who acts on the replica: its worker, but for its pauses, or a start of the guest
	wake    chan struct{} // ends the worker's pause
	traffic atomic.Uint64 // counts the hypervisor's connections, their ends and the pieces that it has sent

	// Owned by who has the turn.
	now    *cluster.Instance // with what the state has taken in of its replica since
	lag    lag
	change volumeChange
	build  build
	failed bool                          // the guest may have been started without its mirrors
	alone  bool                          // the guest was just started with mirrors whose writes are refused
	files  map[virt.DiskID]virt.DiskMark // the guest's disks here, when it ran; nil: not known
	off    bool                          // the guest was seen off since the last farewell
	left   string                        // the fingerprint of its disks then; "": they may not be as they were at the farewell

	nextReclaim time.Time // see reclaim

	recording recording
	adjusted  time.Time // see adjustAhead
	quiet     quietSpell
}

func (k *Sender) newLink(in *cluster.Instance) *replicaLink {
	c := &replicaLink{sender: k, in: in, now: in, turn: make(chan struct{}, 1), wake: make(chan struct{}, 1),
		log: k.Log.With("instance", in.ID, "on", in.Replica.Node)}
	c.turn <- struct{}{}
	for _, s := range k.sockets(in) {
		l := c.newStream(s)
		l.compares.Store(in.Replica.Build.Full && !in.Replica.Anew()) // An earlier daemon has begun it.
		c.streams = append(c.streams, l)
	}
	return c
}

func (c *replicaLink) newStream(s socket) *diskStream {
	return &diskStream{replicaLink: c, socket: s, log: c.log.With("disk", s.disk), turn: make(chan struct{}, 1), reached: time.Now()}
}

func (c *replicaLink) sockets() (all []socket) {
	for _, l := range c.streams {
		all = append(all, l.socket)
	}
	return all
}

func (c *replicaLink) disks() []virt.DiskID { return disksIn(c.streams) }

func disksIn(streams []*diskStream) (all []virt.DiskID) {
	for _, l := range streams {
		all = append(all, l.disk)
	}
	return all
}

func (c *replicaLink) listen() (err error) {
	for _, l := range c.streams {
		if l.listener, err = c.sender.Sockets.Listen(l.path); err != nil {
			return err
		}
	}
	return nil
}

func (c *replicaLink) accept(ctx context.Context) {
	for _, l := range c.streams {
		c.open.Go(func() { l.accept(ctx) })
	}
}

func (c *replicaLink) watch(ctx context.Context) {
	for _, l := range c.streams {
		c.open.Go(func() { l.watch(ctx) })
	}
}

// close returns when nothing is carried any more. It may be called twice.
func (c *replicaLink) close() {
	for _, l := range slices.Concat(c.streams, c.change.added) {
		l.close()
	}
	c.open.Wait()
}

// ready tells whether the other side has every disk: from then on it has each write before the guest is told of it.
func (c *replicaLink) ready(states map[virt.DiskID]virt.MirrorState) bool {
	for _, l := range c.streams {
		if states[l.disk] != virt.MirrorReady {
			return false
		}
	}
	return true
}

// giveUp tells the state that the replica is stale. The guest is let go on when that is seen in the state, by another worker.
func (c *replicaLink) giveUp(ctx context.Context, why reason) {
	if c.said(ctx, cluster.ReplicaStale, why) {
		<-ctx.Done() // what is to be done now stands in the state
	}
	backoff.Sleep(ctx, retryPause) // The failover for which the report was refused may be cancelled.
}

// say tells the state about the replica, and remembers what that has taken in.
func (c *replicaLink) say(ctx context.Context, s cluster.ReplicaState, note reason) error {
	err := c.sender.say(ctx, c.now, s, note)
	if err == nil {
		r := *c.now.Replica
		if r.State = s; s == cluster.ReplicaBuilding {
			r.Round++
		} else {
			r.Changing, r.Growing, r.Build = false, false, cluster.ReplicaBuild{}
		}
		c.now = c.now.Clone()
		c.now.Replica = &r
	}
	return err
}

// said says that the replica is not current until the state has taken it in, or, false, has another.
func (c *replicaLink) said(ctx context.Context, s cluster.ReplicaState, why reason) bool {
	for {
		err := c.say(ctx, s, why)
		if err == nil || cluster.CodeOf(err) == cluster.Stale {
			return err == nil
		}
		c.log.Warn("failed to report replica as out of date, will retry", "why", why, "err", err)
		if !backoff.Sleep(ctx, retryPause) {
			return false
		}
	}
}
