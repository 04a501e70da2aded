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
)

// This file keeps the records of recent writes while guests run; see virt.WriteRecorder.

const (
	recordRetry = 5 * time.Second
	recordPause = 30 * time.Second // after the driver has declined

	// slowAnswer is how long a write may have waited for the replica when a checkpoint begins. The whole
	// guest would wait with it.
	slowAnswer = 250 * time.Millisecond
)

// recording is what a link knows of its records. It is owned by who has the link's turn.
type recording struct {
	next    time.Time // before which no checkpoint is tried
	failure string    // the last one that was logged
	stopped bool      // the records of an earlier daemon were removed

	readBefore uint64 // the first round whose owed regions have not been read
	aged       bool   // see oweRecent
}

// recorder returns the driver if this node keeps records, or nil.
func (k *Sender) recorder() virt.WriteRecorder {
	if !k.RecordWrites || !k.GoOn {
		return nil
	}
	return k.can.recorder
}

func pairOf(in *cluster.Instance) virt.CopyPair {
	return virt.CopyPair{Instance: in.ID, Epoch: in.Epoch, Replica: in.Replica.Lineage()}
}

// sweepRecords serves the records and removes those of instances that have left, until ctx ends.
func (k *Sender) sweepRecords(ctx context.Context) {
	needed := func(id cluster.InstanceID) bool {
		view, _ := k.Cluster.Latest()
		in, ok := view.Instance(id)
		_, leaving := view.Tombstone(k.Node, id)
		return leaving || ok && (in.Node == k.Node || in.Replica != nil && in.Replica.Node == k.Node && in.Replica.Repair.Former != 0)
	}
	for on := k.can.recorder != nil; on; on = backoff.Sleep(ctx, sweepEvery) {
		if err := k.can.recorder.SweepRecords(ctx, needed); err != nil && ctx.Err() == nil {
			k.Log.Warn("failed to open or sweep the records of recent writes, will retry", "err", err)
		}
	}
}

// record is the worker's step for a replica that is in sync. It reports whether the replica has
// stopped answering meanwhile. The hypervisor then answers nothing either.
func (c *replicaLink) record(ctx context.Context) (away bool) {
	driver := c.sender.can.recorder
	_, in := c.latest()
	r, wanted := &c.recording, c.sender.recorder() != nil
	if driver == nil || !wanted && r.stopped || time.Now().Before(r.next) || c.now.Replica.Round == 0 || in.Replica.Repair.Pending || !c.mayDrain() {
		return false
	}
	ctx, cancel := c.whileAnswering(ctx)
	defer cancel()
	var err error
	if !wanted {
		err = driver.StopRecording(ctx, in.ID)
		r.stopped = err == nil
	} else if err = driver.RecordWrites(ctx, pairOf(c.in), c.disks()); err == nil && !c.now.Replica.Repair.Recorded {
		err = c.reportRepair(ctx, cluster.RepairRecorded)
	}
	if err == nil || notRunning(err) {
		r.failure = ""
		return false
	}
	if r.next = time.Now().Add(recordRetry); errors.Is(err, virt.ErrUnsupported) {
		r.next = time.Now().Add(recordPause)
	}
	if r.failure != err.Error() {
		r.failure = err.Error()
		c.log.Info("failed to update the record of recent writes, will retry", "err", err)
	}
	return c.anySilent()
}

// mayDrain reports whether the hypervisor may be asked for something that first completes the guest's requests.
func (c *replicaLink) mayDrain() bool {
	_, in := c.latest()
	return (in.Op == nil || in.Op.Kind != cluster.OpLive) && in.Wanted == cluster.WantOn && !slices.ContainsFunc(c.streams, (*diskStream).slow)
}

// whileAnswering returns a context for such a call, which also ends if the replica falls silent.
func (c *replicaLink) whileAnswering(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	streams := slices.Clone(c.streams)
	c.open.Go(func() {
		for backoff.Sleep(ctx, partEvery) {
			if slices.ContainsFunc(streams, (*diskStream).silent) {
				cancel()
			}
		}
	})
	return ctx, cancel
}

func (c *replicaLink) anySilent() bool { return slices.ContainsFunc(c.streams, (*diskStream).silent) }

// slow reports whether the hypervisor has been waiting for the replica for some time.
func (l *diskStream) slow() bool {
	if l.lostWrites() {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.pipe.Load()
	return l.open == nil && !l.wanted.IsZero() || l.open != nil && p != nil && p.waits(slowAnswer)
}

// reportRepair commits a step, and takes in the result.
func (c *replicaLink) reportRepair(ctx context.Context, step cluster.RepairStep) error {
	ctx, cancel := context.WithTimeout(ctx, holdBack)
	defer cancel()
	r := c.now.Replica
	err := loop.Propose(ctx, c.sender.Cluster, &cluster.ReportReplica{
		Node: c.sender.Node, ID: c.in.ID, Epoch: c.in.Epoch, Replica: r.Epoch, State: r.State, Round: r.Round, Repair: step})
	if err != nil {
		return err
	}
	return c.readRepair(ctx)
}

// readRepair brings the link's knowledge of the repair up to date.
func (c *replicaLink) readRepair(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	view, err := c.sender.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	in, ok := view.Instance(c.in.ID)
	if !ok || !c.sender.counts(in) || in.Epoch != c.in.Epoch || in.Replica.Epoch != c.in.Replica.Epoch {
		return cluster.Errorf(cluster.Stale, "the replica of instance %s was replaced", c.in.ID)
	}
	r := *c.now.Replica
	r.Repair, c.now = in.Replica.Repair, c.now.Clone()
	c.now.Replica = &r
	return nil
}
