package mirror

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// This file follows attaches and detaches while a guest is off after a clean stop. The other disks
// stay equal to their copies, so the next start compares nothing.

var errNotClean = errors.New("the server was not stopped cleanly")

// followDetach drops the streams of the volumes that have left a stopped guest's current replica.
// If a remaining disk has changed, the next start finds that.
func (c *replicaLink) followDetach(ctx context.Context, in *cluster.Instance) error {
	if c.left == "" || slices.Equal(c.sockets(), c.sender.sockets(in)) {
		return nil
	}
	if err := c.renewStreams(ctx, in); err != nil {
		return err
	}
	if marks, err := c.marks(ctx); err == nil && includes(c.left, marks) {
		c.left = fingerprint(marks)
		c.recordStop()
	}
	return nil
}

// renewStreams gives the link of a stopped guest the streams that its next start needs.
func (c *replicaLink) renewStreams(ctx context.Context, in *cluster.Instance) error {
	c.now = in
	if err := c.adjustStreams(ctx); err != nil {
		return err
	}
	for _, l := range slices.Clone(c.change.added) {
		c.admit(ctx, l)
	}
	c.markEqual(c.left)
	return nil
}

// attachedMarks is marks without the disks that a resize replaces, and without the volumes that were
// detached before the worker saw the guest stopped.
func (c *replicaLink) attachedMarks(ctx context.Context) (map[virt.DiskID]virt.DiskMark, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, in := c.latest()
	disks := slices.DeleteFunc(c.disks(), func(d virt.DiskID) bool {
		return c.equals(in) && !slices.Contains(disksOf(in), d) || slices.Contains(remadeDisks(in), d)
	})
	return c.sender.Driver.Marks(ctx, c.in.ID, disks)
}

// takeFollowing is take, but gives the worker the time to follow a change of the stopped guest's disks.
func (c *replicaLink) takeFollowing(ctx context.Context, in *cluster.Instance) bool {
	for began := time.Now(); c.take(ctx); backoff.Sleep(ctx, partEvery) {
		if time.Since(began) > endsWithin || slices.Equal(c.sockets(), c.sender.sockets(in)) {
			return true
		}
		c.leave()
		select {
		case c.wake <- struct{}{}:
		default:
		}
	}
	return false
}

// followAttach gives a stopped guest's replica its new volumes. The state lets a replica change at
// rest only if it was current then, and a start makes it stale, so no guest has written to them.
func (c *replicaLink) followAttach(ctx context.Context) error {
	c.build.equal = false
	for _, l := range slices.Clone(c.change.added) {
		if !c.untouched(ctx) {
			return errNotClean
		}
		mark, err := l.fillStopped(ctx)
		if isPreparing(err) || c.awaitsSaving(ctx, err, false) {
			c.build.resting = time.Time{}
			return nil
		} else if err != nil {
			return err
		}
		c.admit(ctx, l)
		c.markEqual(strings.Join(slices.Sorted(strings.Lines(c.left+mark)), ""))
	}
	if c.build.equal = c.untouched(ctx); !c.build.equal {
		return errNotClean
	}
	return nil
}

// fillStopped makes the replica's copy of a new volume equal to it, and returns the volume's fingerprint.
func (l *diskStream) fillStopped(ctx context.Context) (string, error) {
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if v, _ := l.now.Replica.Copy(cluster.VolumeID(l.disk)); !v.New {
		return "", errNotClean
	}
	if conn := l.linkSecondCopy(bounded); conn != nil {
		conn.Close()
		marks, err := l.sender.Driver.Marks(bounded, l.in.ID, []virt.DiskID{l.disk})
		return fingerprint(marks), err
	}
	defer func() {
		l.build.stopped.close()
		l.build.stopped = nil
	}()
	return l.copyStopped(ctx, []*diskStream{l})
}
