package mirror

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	files "github.com/kilonova/kilonova/virt/disk"
)

// restLimit is how long a replica stays building after its guest has stopped. The hypervisor's record of
// what it lacks is gone, so the next replica is built from its files.
const restLimit = 10 * time.Second

var (
	errQueued  = errors.New("a more urgent replica is being built")
	errChanged = errors.New("the server's disks were changed while they were being copied")
)

// stoppedChecker is an optional interface of Copies. See reconcile.Disks.
type stoppedChecker interface {
	BeforeUse(ctx context.Context, in *cluster.Instance, built, starts bool) error
}

// stoppedCopy is the build of a stopped guest's replica. It outlasts failed connections.
type stoppedCopy struct {
	streams []*diskStream
	disks   []virt.StoppedDisk // one for each stream
	sent    int                // how many of them are complete
	marks   string             // their fingerprint before the first read
}

func (s *stoppedCopy) close() {
	if s != nil {
		for _, d := range s.disks {
			d.Close()
		}
	}
}

// buildStopped fills the replica of a guest that is off, or continues that.
func (c *replicaLink) buildStopped(ctx context.Context) error {
	marks, err := c.copyStopped(ctx, c.streams)
	if err == nil {
		c.markEqual(marks)
		c.build.equal = true
	}
	return err
}

// copyStopped copies disks of a guest that is off, and returns their fingerprint. Nothing keeps the guest
// from starting, because BeforeStart first makes such a replica stale. Other writers show in the marks.
func (c *replicaLink) copyStopped(ctx context.Context, streams []*diskStream) (string, error) {
	_, in := c.latest()
	if c.sender.can.stopped == nil || !in.DisksAtRest() {
		return "", virt.ErrNotRunning
	}
	if c.build.stopped == nil {
		s := &stoppedCopy{streams: streams}
		if err := c.openStopped(ctx, in, s); err != nil {
			s.close()
			return "", err
		}
		c.build.stopped = s
	}
	s := c.build.stopped
	prepared, err := c.prepare(ctx, streams)
	for _, l := range streams {
		if err == nil && !prepared && !l.opened.Load() {
			var conn net.Conn
			if conn, err = l.dial(ctx, true); err == nil {
				conn.Close()
			}
		}
	}
	for err == nil && s.sent < len(s.disks) {
		if err = c.sendStopped(ctx, s); err == nil {
			s.sent++
		}
	}
	if err != nil {
		return "", err
	}
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	marks, err := c.sender.Driver.Marks(bounded, in.ID, disksIn(streams))
	if err == nil && !unchanged(s.marks, marks) {
		err = errChanged
	}
	return s.marks, err
}

// openStopped first checks the disks, so that a damaged one never overwrites an old copy.
func (c *replicaLink) openStopped(ctx context.Context, in *cluster.Instance, s *stoppedCopy) error {
	if checker, able := c.sender.Copies.(stoppedChecker); able {
		if err := checker.BeforeUse(ctx, in, true, false); err != nil {
			return err
		}
	}
	all := map[virt.DiskID]virt.DiskMark{}
	for _, l := range s.streams {
		d, err := c.sender.can.stopped.OpenStopped(ctx, in.ID, l.disk)
		if err != nil {
			return err
		}
		s.disks = append(s.disks, d)
		marks, err := c.sender.Driver.Marks(ctx, in.ID, []virt.DiskID{l.disk})
		if err != nil {
			return err
		}
		all[l.disk] = marks[l.disk]
	}
	s.marks = fingerprint(all)
	return nil
}

// sendStopped sends the next disk, until the build stalls or loses its turn.
func (c *replicaLink) sendStopped(ctx context.Context, s *stoppedCopy) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- s.streams[s.sent].send(ctx, s.disks[s.sent]) }()
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-tick.C:
		}
		left := int64(0)
		for _, d := range s.disks {
			left += d.Left()
		}
		err := c.observe(ctx, max(left, 1)) // The last sync may hang, too.
		if err == nil && c.queued() {
			err = errQueued
		}
		if err != nil {
			cancel()
			<-done
			return err
		}
	}
}

func (l *diskStream) send(ctx context.Context, from virt.StoppedDisk) error {
	return l.withComparison(ctx, func(replica, differences net.Conn) error {
		return from.Send(files.WithCopyOptions(ctx, files.CopyOptions{Speed: l.speed}), replica, differences)
	})
}

// withComparison calls f with a stream to the replica's disk, and one for its differences.
func (l *diskStream) withComparison(ctx context.Context, f func(replica, differences net.Conn) error) error {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	p, err := l.sender.can.dialPair(dialing, l.sender.Peers, l.in.Replica.Node, l.name(), lanes(l.sender.Cluster))
	if err != nil {
		return err
	}
	defer p.close()
	defer context.AfterFunc(ctx, p.close)()
	return f(p.replica, p.differences)
}

// resumesStopped reports whether a copy that has made progress should still wait for the replica's node.
func (c *replicaLink) resumesStopped(err error) bool {
	if c.build.stopped == nil || c.build.looked.IsZero() || cluster.CodeOf(err) == cluster.NotFound {
		return false
	}
	if c.lag.since.IsZero() {
		c.lag.since = time.Now()
	}
	return c.awaitsNode()
}

// followStopped is followBuild for a guest that is off.
func (c *replicaLink) followStopped(ctx context.Context) error {
	view, in := c.latest()
	switch b := &c.build; {
	case c.sender.can.stopped == nil || !in.DisksAtRest() || view.ReplicaAwaitsGrowth(in) || view.Shutdown() != nil:
		b.resting = time.Time{}
	case b.equal && c.untouched(ctx):
		if !c.awaitsVolume() {
			c.callCurrent(ctx)
		}
		c.recordStop()
	case in.Replica.State != cluster.ReplicaBuilding, b.resting.IsZero():
		b.resting = time.Now()
	case time.Since(b.resting) > restLimit:
		return errors.New("the server was stopped before its replica was complete")
	}
	return nil
}
