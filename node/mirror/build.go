package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	reportEvery = 5 * time.Second
	stallLimit  = 5 * time.Minute // a build that has its turn makes no progress

	// leastProgress is more than the guest's writes in flight usually add to what is left.
	leastProgress = 4 << 20

	// suspendedSpeed is the bytes per second of a mirror whose turn a more urgent build has taken. A paused
	// job could not be told from one whose writes were refused.
	suspendedSpeed = 64 << 10
)

var errStalled = fmt.Errorf("the copy made no progress for %s", stallLimit)

// build is what a link knows of a replica that is building. It is owned by who has the link's turn.
type build struct {
	progress cluster.BuildProgress
	sampled  time.Time // when progress was updated

	mark   int64         // what was left at the last progress
	idle   time.Duration // since then, without the time in the queue or without the replica's node
	looked time.Time

	stopped *stoppedCopy
	equal   bool      // the stopped guest's disks equal the replica if their marks are still the link's
	resting time.Time // since when the guest is stopped without that
}

// latest returns the newest record of the link's instance, or its last known one.
func (c *replicaLink) latest() (*cluster.View, *cluster.Instance) {
	view, _ := c.sender.Cluster.Latest()
	if in, ok := view.Instance(c.in.ID); ok && in.Replica != nil && in.Replica.Epoch == c.in.Replica.Epoch {
		return view, in
	}
	return view, c.in
}

func (c *replicaLink) queued() bool {
	view, _ := c.sender.Cluster.Latest()
	return c.sender.queue.Place(view, c.in.ID) > 0
}

// awaitTurn returns when the build may run, and reports whether it had to wait.
func (c *replicaLink) awaitTurn(ctx context.Context) (waited bool) {
	for c.queued() && backoff.Sleep(ctx, lookEvery) {
		waited = true
	}
	return waited
}

// speed returns the limit of the build in bytes per second while it has its turn, or 0.
func (c *replicaLink) speed() int64 {
	view, _ := c.sender.Cluster.Latest()
	return c.sender.Pace.limit(c.in.Replica.Node, c.sender.queue.Speed(view, c.in.Node, c.in.Replica.Node))
}

// followBuild is the worker's step for a replica that is building. looked is the error of its last look
// at the mirrors. After an error the replica has to become stale.
func (c *replicaLink) followBuild(ctx context.Context, looked error) error {
	if notRunning(looked) {
		return c.followStopped(ctx)
	}
	c.build.resting = time.Time{}
	if looked != nil || c.sender.can.pacer == nil {
		return nil
	}
	speed := c.speed()
	if c.queued() {
		speed = suspendedSpeed
	}
	bounded, cancel := context.WithTimeout(ctx, holdBack)
	defer cancel()
	left, err := c.sender.can.pacer.PaceMirrors(bounded, c.in.ID, speed)
	if err != nil {
		c.log.Info("failed to measure and limit the replica's build, will retry", "err", err)
		return nil
	}
	if left < leastProgress && !c.now.Replica.Build.Full { // It may only be waiting for a volume, under a writing guest.
		left = 0
	}
	return c.observe(ctx, left)
}

// observe takes in how many bytes are left, and reports that from time to time. It fails if the build
// has stalled.
func (c *replicaLink) observe(ctx context.Context, left int64) error {
	b, now := &c.build, time.Now()
	switch since := now.Sub(b.looked); {
	case left <= b.mark-leastProgress:
		b.mark, b.idle, c.lag = left, 0, lag{} // The next outage gets its full time.
	case left > b.mark+leastProgress: // The scan has ended, or writes were missed.
		b.mark = left
	case left > 0 && since < callTimeout && !c.queued():
		b.idle += since
	}
	if b.looked = now; b.idle > c.stallLimit() {
		return errStalled
	}
	_, in := c.latest()
	p := &b.progress
	p.Total = max(p.Total, in.Replica.Build.Progress.Total, left)
	switch span := now.Sub(b.sampled); {
	case b.sampled.IsZero(), p.Left == 0 && left > 0:
		if p.Left, b.sampled = left, now; !in.Replica.Build.Full { // Most catch-ups end before a report.
			return nil
		}
	case span >= reportEvery:
		speed := int64(float64(max(0, p.Left-left)) / span.Seconds())
		if p.BytesPerSecond > 0 && speed > 0 {
			speed = (speed + 2*p.BytesPerSecond) / 3
		}
		if p.Left, p.BytesPerSecond, b.sampled = left, speed, now; c.queued() {
			p.BytesPerSecond = 0
		}
	default:
		return nil
	}
	if in.Replica.Anew() || in.Replica.Build.Progress != *p {
		c.reportBuild(ctx, &cluster.ReportReplicaBuild{Progress: *p})
	}
	return nil
}

// stallLimit allows for a speed limit under which even the least progress takes long.
func (c *replicaLink) stallLimit() time.Duration {
	if speed := c.speed(); speed > 0 {
		return max(stallLimit, time.Duration(4*leastProgress/speed)*time.Second)
	}
	return stallLimit
}

// reportBuild does not wait long, because the worker also watches the guest's writes.
func (c *replicaLink) reportBuild(ctx context.Context, r *cluster.ReportReplicaBuild) {
	ctx, cancel := context.WithTimeout(ctx, endsWithin)
	defer cancel()
	r.Node, r.ID, r.Replica = c.sender.Node, c.in.ID, c.in.Replica.Epoch
	if err := loop.Propose(ctx, c.sender.Cluster, r); err != nil && !loop.Superseded(err) && !errors.Is(ctx.Err(), context.Canceled) {
		c.log.Info("failed to report the progress of the replica, will retry", "err", err)
	}
}
