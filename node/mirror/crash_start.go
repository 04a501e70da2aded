package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	files "github.com/kilonova/kilonova/virt/disk"
)

// This file starts a guest whose disks differ from their replica in the regions that their records mark.

// A guest's start waits for a repair only within these limits.
const (
	fetchWithin = 10 * time.Second
	mostFetched = 4 << 30
)

// prepareRepair is BeforeStart after anything but a clean stop. It returns no function if the replica
// has to be given up.
func (k *Sender) prepareRepair(ctx context.Context, view *cluster.View, in *cluster.Instance) (func(context.Context) error, error) {
	r := in.Replica
	node, ok := view.Node(r.Node)
	if k.recorder() == nil || !ok || node.DeadForGood() || !view.Mirrors(in) || phaseOf(r) < phaseRepairing || in.Mode.Rescue != nil {
		return nil, nil
	}
	marked, err := k.recentWrites(ctx, in)
	if errors.Is(err, virt.ErrDamaged) {
		return nil, k.reportOutdated(ctx, in, err)
	}
	if err != nil {
		k.Log.Info("found no usable record of recent writes, the replica will be compared in full", "instance", in.ID, "err", err)
		return nil, nil
	}
	c := k.takeLink(ctx, in)
	if c == nil {
		return nil, nil
	}
	defer c.leave()
	if c.follow(); c.failed || !slices.Equal(c.sockets(), k.sockets(in)) || c.left != "" && !c.untouched(ctx) {
		return nil, nil
	}
	bytes := int64(0)
	for _, regions := range marked {
		bytes += files.Length(regions)
	}
	if c.equals(in) && c.equals(c.now) && node.Lost == nil && bytes <= mostFetched {
		began := time.Now()
		if err = c.fetchRecent(ctx); err == nil {
			c.log.Info("repaired the guest's disks from their replica", "bytes", bytes, "took", time.Since(began))
			return c.prepareStart(ctx, view)
		}
		c.log.Info("failed to repair the guest's disks from their replica, the guest starts without it", "err", err)
		if errors.Is(err, virt.ErrDamaged) { // The replica must not be overwritten before all data has been read.
			k.suspect.Store(in.ID, true)
			return nil, nil
		}
		if cluster.CodeOf(err) == cluster.NotFound || errors.Is(err, virt.ErrNotFound) {
			return nil, nil
		}
	}
	alone := c.refusers(ctx)
	if alone == nil {
		return nil, nil
	}
	return func(ctx context.Context) error { return c.startOwing(ctx, alone) }, nil
}

// errOutdatedDisk refuses the start of a guest from a disk that has lost writes.
var errOutdatedDisk = cluster.Errorf(cluster.Unavailable, "a disk is older than the record of its writes")

// reportOutdated keeps a disk that has gone back in time from overwriting its replica.
func (k *Sender) reportOutdated(ctx context.Context, in *cluster.Instance, cause error) error {
	k.Log.Error("found a disk that has lost writes, its other copies are kept", "instance", in.ID, "err", cause)
	err := loop.Propose(ctx, k.Cluster, &cluster.ReportDiskDamage{Node: k.Node, ID: in.ID, Epoch: in.Epoch, Generation: in.Generation,
		Note: errOutdatedDisk.Message, Stopped: true})
	return errors.Join(errOutdatedDisk, err)
}

// recentWrites returns the marked regions of a guest that is off and has had no I/O error.
func (k *Sender) recentWrites(ctx context.Context, in *cluster.Instance) (map[virt.DiskID][]virt.Extent, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := k.Driver.Mirrored(ctx, in.ID); !notRunning(err) {
		return nil, errors.Join(err, errors.New("the guest may be running"))
	}
	_, err := k.Driver.Marks(ctx, in.ID, disksOf(in))
	if repair := in.Replica.Repair; err == nil && repair.Unstarted && repair.WasThird {
		if k.Thirds == nil {
			return nil, virt.ErrNotFound
		}
		return k.Thirds.Unsettled(in)
	}
	marked := map[virt.DiskID][]virt.Extent{}
	for _, disk := range disksOf(in) {
		if err == nil && !in.Replica.Repair.Unstarted {
			marked[disk], err = k.can.recorder.RecentWrites(ctx, pairOf(in), disk)
		}
	}
	return marked, err
}

// takeLink waits for the link of an instance's replica, and for its turn. It returns nil if that takes too long.
func (k *Sender) takeLink(ctx context.Context, in *cluster.Instance) *replicaLink {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout+endsWithin) // The worker may be dialing a dead host.
	defer cancel()
	for {
		if c := k.linkOf(in.ID); c != nil && c.in.Epoch == in.Epoch && c.isOf(in.Replica) && c.take(ctx) {
			return c
		}
		if !backoff.Sleep(ctx, partEvery) {
			return nil
		}
	}
}

// fetchRecent copies the marked regions from a current replica, which has the acknowledged writes that
// the crash has cost the local disks. The replica is only read, so it stays current. The link then
// continues as after a clean stop.
func (c *replicaLink) fetchRecent(ctx context.Context) (err error) {
	bounded, cancel := context.WithTimeout(ctx, fetchWithin)
	defer cancel()
	for _, l := range c.streams {
		if err := l.fetchRecent(bounded); err != nil {
			return err
		}
	}
	if c.files, err = c.marks(ctx); err != nil {
		return err
	}
	c.markEqual(fingerprint(c.files))
	return nil
}

func (l *diskStream) fetchRecent(ctx context.Context) error {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	l.standBy(nil)
	dialing, cancel := context.WithTimeout(ctx, holdBack)
	defer cancel()
	conn, err := l.dial(dialing, false) // That ends the connection before, with the writes that it still had.
	if err != nil {
		return err
	}
	defer conn.Close()
	return l.sender.can.recorder.FetchRecent(ctx, pairOf(l.in), l.disk, conn)
}

// startOwing starts the guest with mirrors whose writes are refused, until repair has succeeded.
func (c *replicaLink) startOwing(ctx context.Context, alone refusers) error {
	if !c.take(ctx) {
		return cluster.Errorf(cluster.Unavailable, "the replica of instance %s was abandoned", c.in.ID)
	}
	defer c.leave()
	c.failed = true
	var owed map[virt.DiskID][]virt.Extent
	err := c.say(ctx, cluster.ReplicaBuilding, startedOwing) // No report from before applies to this round.
	if err == nil {
		err = c.readRepair(ctx)
	}
	if err == nil {
		owed, err = c.sender.recentWrites(ctx, c.now)
	}
	if err == nil {
		err = c.reportRepair(ctx, cluster.RepairBegun)
	}
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "begin the repair of the replica of instance %s: %v", c.in.ID, err)
	}
	err = c.sender.can.recorder.StartRecorded(ctx, pairOf(c.in), c.startSockets(alone), owed)
	c.failed, c.recording.aged = err != nil, true
	return err
}
