package mirror

import (
	"context"
	"math"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// How long a replica's node is waited for before another replica is made: as long as that would take, or so.
const (
	copyPace    = 10 * time.Second // a GiB
	leastWaited = time.Minute
	mostWaited  = 15 * time.Minute
	tryPause    = 10 * time.Second // between two attempts to bring it up to date, if one broke off: the guest's writes wait until that is seen
)

// lag is since when a replica is not current, and how often it was tried to bring it up to date. The zero value: it is.
type lag struct {
	since time.Time
	tries int
	held  bool // failover was held for the replica's node at the last look
}

// comesBack has the guest go on without a replica whose node does not answer, while the hypervisor notes what that lacks. It returns true when the node answers
// again, and the hypervisor is connected with it; false: the replica is to be given up.
//
// The state hears first that the replica is not current, and begins another round. So nothing that was said before can call it current.
func (c *replicaLink) comesBack(ctx context.Context, why reason) bool {
	if c.now.Replica.Round == 0 || !c.said(ctx, cluster.ReplicaBuilding, why) {
		return false
	}
	c.sender.beforeBypass(c.in.ID)
	for _, l := range c.streams {
		l.refuse(true)
	}
	if !c.oweLostWrites(ctx) {
		return false
	}
	if c.lag.since.IsZero() {
		c.lag.since = time.Now()
	}
	wait := retryPause
	if c.lag.tries++; c.lag.tries > 1 {
		wait = tryPause
	}
	for c.pause(ctx, wait) && c.awaitsNode() {
		err := c.repair(ctx)
		if err == nil {
			err = c.reach(ctx)
		}
		if err == nil {
			for _, l := range c.streams {
				l.refuse(false)
			}
			c.log.Info("resynchronizing replica", "behind for", time.Since(c.lag.since))
			return true
		}
		if cluster.CodeOf(err) == cluster.NotFound {
			return false
		}
		if c.awaitsSaving(ctx, err, false) {
			c.lag.since = time.Now()
		}
		wait = retryPause
	}
	return false
}

// awaitsNode reports whether the replica's node is still worth waiting for. While failover is held
// for it, it always is. If it is back when the hold ends, its time begins then.
func (c *replicaLink) awaitsNode() bool {
	view, _ := c.sender.Cluster.Latest()
	held := view.FailoverHeld(c.in.Replica.Node)
	if c.lag.held && !held && !view.DeclaredDead(c.in.Replica.Node) {
		c.lag.since = time.Now()
	}
	c.lag.held = held
	return held || time.Since(c.lag.since) < c.resyncTimeout() && !c.lostFormer(view)
}

// follow takes in that another round has begun: a word of an earlier daemon may have been under way.
func (c *replicaLink) follow() {
	view, _ := c.sender.Cluster.Latest()
	in, ok := view.Instance(c.in.ID)
	if !ok || in.Replica == nil || !c.isOf(in.Replica) {
		return
	}
	if in.Replica.Round > c.now.Replica.Round || in.Replica.Changes > c.now.Replica.Changes {
		c.now = in
	}
}

// reach connects to each disk of the replica.
func (c *replicaLink) reach(ctx context.Context) error {
	for _, l := range c.streams {
		if err := l.reach(ctx); err != nil {
			return err
		}
	}
	return nil
}

// patience is how long the replica's node is waited for. Where no other node could take a replica, there is nothing better to do.
func (c *replicaLink) resyncTimeout() time.Duration {
	view, _ := c.sender.Cluster.Latest()
	if n, ok := view.Node(c.in.Replica.Node); ok && n.Roll.Active() && n.Roll.Fault == "" {
		return math.MaxInt64 // It is being rebooted, and the roll stops if it does not return in time.
	}
	for n := range view.Hypervisors() {
		if n.ID != c.in.Node && n.ID != c.in.Replica.Node && n.Host.Ready && !n.Service.Draining {
			return min(max(time.Duration(c.in.Replica.RoomGiB())*copyPace, leastWaited), mostWaited)
		}
	}
	return math.MaxInt64
}

// complete tells whether the replica has all. One that was behind gets what it lacks, and a first filling that stands still goes on. After an error the hypervisor may wait for a replica that is away again, and hear nothing
// until somebody answers.
func (c *replicaLink) complete(ctx context.Context, states map[virt.DiskID]virt.MirrorState) (bool, error) {
	if c.now.Replica.Round == 0 {
		return c.ready(states), nil
	}
	if c.awaitsVolume() {
		return false, nil
	}
	for _, l := range c.streams {
		if !l.opened.Load() { // After a swap, nothing else shows that the replica's files are there.
			return false, nil
		}
	}
	bounded, cancel := context.WithTimeout(ctx, holdBack)
	defer cancel()
	all, err := c.sender.Driver.CatchUp(bounded, c.in.ID)
	// A hypervisor that is slow to answer does not interrupt a first copy. The streams notice a silent replica.
	if _, in := c.latest(); notRunning(err) || bounded.Err() != nil && in.Replica.Build.Full && !c.ready(states) {
		err = nil
	}
	return all, err
}
