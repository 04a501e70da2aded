package mirror

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

const (
	partEvery  = 50 * time.Millisecond // between two looks whether a hypervisor that ends has said farewell
	endsWithin = 2 * time.Second       // a hypervisor that has said farewell may still be there, and close the disks here
)

// BeforeStart implements reconcile.Replicas. A replica that has just what the guest's disks have goes on: from the word that it is being filled again until
// the mirror is in place, and the guest runs, it is not current. So does one that the records of recent writes can repair. Any other is given up, for what the guest writes goes to its own disk alone at first. So is one that is still being
// filled: the word that it is current may be on its way.
func (k *Sender) BeforeStart(ctx context.Context, in *cluster.Instance) (start func(context.Context) error, err error) {
	k.awaitArrival(ctx, in.ID)
	view, err := k.Cluster.Read(ctx)
	if err != nil {
		return nil, err
	}
	now, ok := view.Instance(in.ID)
	if !ok || now.Wanted == cluster.WantDeleted || now.Wanted == cluster.WantOff { // what its replica has of volumes may be their own copies by now, which are said to have all
		return nil, cluster.Errorf(cluster.Stale, "instance %s is being deleted or stopped", in.ID)
	}
	if wanted, _ := now.Desired(); wanted == cluster.WantOff {
		return nil, cluster.Errorf(cluster.Stale, "instance %s is being moved", in.ID)
	}
	if !k.counts(now) {
		return nil, nil
	}
	if start, err = k.prepareClean(ctx, view, in, now); start == nil && in.Epoch == now.Epoch {
		start, err = k.prepareRepair(ctx, view, now)
	}
	if start != nil || errors.Is(err, errOutdatedDisk) {
		return start, err
	}
	return nil, k.say(ctx, now, cluster.ReplicaStale, "the guest was restarted")
}

// awaitArrival gives the node that a guest has just swapped with a few seconds to remove its domain. It serves the
// replica only after that.
func (k *Sender) awaitArrival(ctx context.Context, id cluster.InstanceID) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	for {
		view, changed := k.Cluster.Latest()
		in, ok := view.Instance(id)
		if !ok || !in.Arrived() || !k.counts(in) {
			return
		}
		if _, waits := view.Tombstone(in.Replica.Node, id); !waits || !backoff.SleepOrWake(ctx, dialTimeout, changed) {
			return
		}
	}
}

// prepareClean is BeforeStart after a clean stop. It returns no function if there was none.
func (k *Sender) prepareClean(ctx context.Context, view *cluster.View, in, now *cluster.Instance) (func(context.Context) error, error) {
	if c := k.awaitLink(ctx, now); k.GoOn && c != nil && (c.equals(now) || c.grows(now)) && c.takeFollowing(ctx, now) {
		defer c.leave()
		if !c.equals(now) && !c.build.equal {
			return nil, nil
		}
		if in.Epoch == now.Epoch { // The domain is not the one from before a rollback.
			c.markRestored(ctx, view)
		}
		if slices.Equal(c.sockets(), k.sockets(now)) && c.parts(ctx) && c.untouched(ctx) {
			c.now = now
			return c.prepareStart(ctx, view)
		}
	}
	return nil, nil
}

// BeforeUnpause implements reconcile.Replicas. A guest that stands still may have been started by a daemon that ended before all its mirrors were in place.
func (k *Sender) BeforeUnpause(ctx context.Context, in *cluster.Instance) error {
	view, err := k.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	now, ok := view.Instance(in.ID)
	if !ok || !k.counts(now) || now.Replica.Anew() { // what is filled from nothing lacks nothing that was written before
		return nil
	}
	states, err := k.states(ctx, in.ID)
	if notRunning(err) {
		return nil
	}
	if err == nil && slices.ContainsFunc(disksOf(now), func(disk virt.DiskID) bool {
		return states[disk] == virt.MirrorNone && !mayCreate(now.Replica, disk)
	}) {
		err = k.say(ctx, now, cluster.ReplicaStale, "the guest resumed without its replica")
	}
	return err
}

// counts tells whether the instance has a replica that is of use, or will be, if its guest's writes go there, too.
func (k *Sender) counts(in *cluster.Instance) bool {
	return in.Node == k.Node && in.Replica != nil && in.Replica.State != cluster.ReplicaStale && in.Replica.Of == in.Epoch
}

// linkOf gives what mirrors a guest, if that was begun.
func (k *Sender) linkOf(id cluster.InstanceID) *replicaLink {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.links[id]
}

// lay makes linkOf return the link until the function that it gives is called.
func (k *Sender) lay(c *replicaLink) (forget func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.links[c.in.ID] = c
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.links, c.in.ID)
	}
}

// equals tells whether the cable is that of the replica that an instance has now, and that is current. A rescued guest's disks are written to by another.
func (c *replicaLink) equals(now *cluster.Instance) bool {
	r := now.Replica
	return r.State == cluster.ReplicaCurrent && r.Round > 0 && c.isOf(r) && now.Mode.Rescue == nil
}

// isOf reports whether the link was made for a replica with its present files.
func (c *replicaLink) isOf(r *cluster.Replica) bool {
	return r.Epoch == c.in.Replica.Epoch && r.Moves == c.in.Replica.Moves
}

// take waits until the worker does nothing about the replica, which it does as long as nothing is wrong with it. Who is given true calls leave.
func (c *replicaLink) take(ctx context.Context) bool {
	timer := time.NewTimer(holdBack)
	defer timer.Stop()
	select {
	case c.turn <- struct{}{}:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return false
}

func (c *replicaLink) leave() { <-c.turn }

// rest is the worker's pause, in which a start may have the turn.
func (c *replicaLink) rest(ctx context.Context) {
	c.leave()
	backoff.SleepOrWake(ctx, c.untilLook(), c.wake)
	c.turn <- struct{}{} // also when ctx has ended: nothing is started any more from then on
}

// parts tells whether the hypervisor has said farewell to every disk. It may be ending just now.
func (c *replicaLink) parts(ctx context.Context) bool {
	for began := time.Now(); time.Since(began) < holdBack; {
		at, under := c.parted()
		if !at.IsZero() || !under {
			return !at.IsZero()
		}
		if !backoff.Sleep(ctx, partEvery) {
			break
		}
	}
	return false
}

// parted tells when the hypervisor had said farewell to every disk, and, if it has not (zero), whether it may yet do so.
func (c *replicaLink) parted() (at time.Time, under bool) {
	all := true
	for _, l := range c.streams {
		l.mu.Lock()
		if all, under = all && !l.parted.IsZero(), under || l.open != nil; l.parted.After(at) {
			at = l.parted
		}
		l.mu.Unlock()
	}
	if !all {
		at = time.Time{}
	}
	return at, under
}

// markEqual records that the guest is off, and has left disks with this fingerprint equal to the replica.
func (c *replicaLink) markEqual(left string) {
	c.off, c.left = true, left
	for _, l := range c.streams {
		l.mu.Lock()
		l.parted = time.Now()
		l.mu.Unlock()
	}
}

// ended tells whether the guest is off after a farewell, or about to be. err is what the hypervisor has just said of the guest. That it is on is believed soon, and at once when the guest was
// off before: then somebody else has started it, and it writes to its own disks alone.
func (c *replicaLink) ended(ctx context.Context, err error) bool {
	at, _ := c.parted()
	switch {
	case at.IsZero():
		c.off, c.left = false, ""
		return false
	case c.off && err != nil: // The hypervisor may still be booting. No mirror can wait for the replica.
	case !notRunning(err):
		return !c.off && time.Since(at) < endsWithin
	case !c.off:
		c.left = c.leftSince(ctx, at)
		c.off = c.left != "" || ctx.Err() == nil // Otherwise settleStop looks again.
		c.recordStop()
	}
	return true
}

// leftSince gives the fingerprint of the guest's disks, if they are those that it had when it ran, and nobody has written to them since its hypervisor had time to close them; else "".
func (c *replicaLink) leftSince(ctx context.Context, farewell time.Time) string {
	marks, err := c.attachedMarks(ctx)
	if err != nil {
		c.log.Info("failed to inspect disks of stopped guest, its replica cannot be reused", "err", err)
		return ""
	}
	for disk, m := range marks {
		if m.File != c.files[disk].File || m.Written.After(farewell.Add(endsWithin)) {
			return ""
		}
	}
	return fingerprint(marks)
}

// untouched tells whether the guest is off, and its disks are as its hypervisor left them.
func (c *replicaLink) untouched(ctx context.Context) bool {
	if _, err := c.sender.states(ctx, c.in.ID); !notRunning(err) || !c.ended(ctx, err) || c.left == "" {
		return false
	}
	marks, err := c.marks(ctx)
	return err == nil && unchanged(c.left, marks)
}

func (c *replicaLink) marks(ctx context.Context) (map[virt.DiskID]virt.DiskMark, error) {
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return c.sender.Driver.Marks(bounded, c.in.ID, c.disks())
}

// answers returns an error unless each disk of the replica can be written now. It has a connection ready for the hypervisor then.
func (c *replicaLink) answers(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, holdBack)
	defer cancel()
	for _, l := range c.streams {
		select {
		case l.turn <- struct{}{}:
		case <-bounded.Done():
			return bounded.Err()
		}
		err := l.reach(bounded)
		if <-l.turn; err != nil {
			return err
		}
	}
	return nil
}

// start starts the guest with its mirrors in place. The worker calls the replica current when it sees that.
// Unless alone is nil, it answers the mirrors until the replica can be reached.
func (c *replicaLink) start(ctx context.Context, alone refusers) error {
	if !c.take(ctx) {
		return cluster.Errorf(cluster.Unavailable, "the replica of instance %s was abandoned", c.in.ID)
	}
	defer c.leave()
	c.failed = true
	if !c.untouched(ctx) {
		return cluster.Errorf(cluster.Unavailable, "instance %s was started or its disks were changed in the meantime", c.in.ID)
	}
	err := c.sender.Driver.StartMirrored(ctx, c.in.ID, c.startSockets(alone))
	c.failed = err != nil
	return err
}

// refusers opens, for each disk, a stream that refuses the writes of a mirror that is just beginning.
type refusers = map[virt.DiskID]func(context.Context) (net.Conn, error)

// prepareStart is BeforeStart for disks that equal their replica. If the replica's node is away, the
// guest starts with mirrors whose writes are refused, and the replica catches up later. It returns
// no function if the replica has to be given up.
func (c *replicaLink) prepareStart(ctx context.Context, view *cluster.View) (func(context.Context) error, error) {
	node, ok := view.Node(c.now.Replica.Node)
	if !ok || node.Lost == nil {
		err := c.answers(ctx)
		if err == nil {
			return func(ctx context.Context) error { return c.start(ctx, nil) }, c.say(ctx, cluster.ReplicaBuilding, restarting)
		}
		c.log.Info("failed to reach replica, the guest starts without it", "err", err)
		if code := cluster.CodeOf(err); code == cluster.NotFound || code == cluster.Stale {
			return nil, nil
		}
	}
	if !ok || node.DeadForGood() {
		return nil, nil
	}
	alone := c.refusers(ctx)
	if alone == nil {
		return nil, nil
	}
	return func(ctx context.Context) error { return c.start(ctx, alone) }, c.say(ctx, cluster.ReplicaBuilding, startedAlone)
}

// refusers returns nil if the guest cannot start without its replica.
func (c *replicaLink) refusers(ctx context.Context) refusers {
	alone, err := c.sender.can.Refusers(ctx, c.in.ID, c.disks(), nil)
	if err != nil {
		c.log.Info("failed to track the guest's writes, its replica will be compared", "err", err)
		return nil
	}
	return alone
}

// startSockets returns the sockets for a guest that is about to start. Unless alone is nil, it answers them.
func (c *replicaLink) startSockets(alone refusers) map[virt.DiskID]string {
	c.sender.forgetStop(c.in.ID)
	c.alone = alone != nil
	sockets := map[virt.DiskID]string{}
	for _, l := range c.streams {
		if sockets[l.disk] = l.path; c.alone {
			l.refuse(true)
			l.mu.Lock()
			l.refuser = alone[l.disk]
			l.mu.Unlock()
		}
	}
	return sockets
}
