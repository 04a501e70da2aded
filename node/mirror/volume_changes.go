package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// volumeChange is the progress of a link in following the volumes of its replica.
type volumeChange struct {
	followed uint64        // the Replica.Changes for which the streams were adjusted
	added    []*diskStream // the streams of new volumes whose mirrors have not started
	since    time.Time
}

// followVolumes ends the mirrors of the volumes that have left the replica, and starts those of new
// ones. After an error the replica has to become stale.
func (c *replicaLink) followVolumes(ctx context.Context) error {
	if r := c.now.Replica; r.Changing && r.Changes != c.change.followed {
		if err := c.adjustStreams(ctx); err != nil {
			return err
		}
		c.change.followed, c.change.since, c.files = r.Changes, time.Now(), nil
	}
	if len(c.change.added) == 0 {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	switch err := c.startMirrors(bounded, c.change.added); {
	case err == nil:
		for _, l := range c.change.added {
			l.rests()
			c.open.Go(func() { l.watch(ctx) })
		}
		c.streams, c.change.added, c.files = append(c.streams, c.change.added...), nil, nil
		return nil
	case isPreparing(err), c.awaitsSaving(ctx, err, false): // Reading all disks would leave the other streams unwatched.
		c.change.since = time.Now()
		return nil
	case errors.Is(err, errInPart), time.Since(c.change.since) > beginWithin:
		return err
	default:
		c.log.Info("failed to add volume to replica, will retry", "err", err)
		return nil
	}
}

func (c *replicaLink) adjustStreams(ctx context.Context) error {
	wanted := c.sender.sockets(c.now)
	for _, l := range c.change.added {
		l.close()
	}
	c.change.added = nil
	c.streams = slices.DeleteFunc(c.streams, func(l *diskStream) bool {
		left := !slices.Contains(wanted, l.socket)
		if left {
			l.close()
		}
		return left
	})
	if err := c.endOtherMirrors(ctx); err != nil {
		return err
	}
	for _, s := range wanted {
		if slices.Contains(c.sockets(), s) {
			continue
		}
		l := c.newStream(s)
		c.change.added = append(c.change.added, l)
		var err error
		if l.listener, err = c.sender.Sockets.Listen(l.path); err != nil {
			return err
		}
		c.open.Go(func() { l.accept(ctx) })
	}
	return nil
}

// endOtherMirrors ends the mirrors for which the link has no stream, and discards their writes
// meanwhile. A new volume may take over the socket of such a mirror only afterwards.
func (c *replicaLink) endOtherMirrors(ctx context.Context) error {
	var served sync.WaitGroup
	defer served.Wait()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, path := range c.sender.everySocket(c.now) {
		if !slices.ContainsFunc(c.streams, func(l *diskStream) bool { return l.path == path }) {
			served.Go(func() { c.sender.standIn(ctx, c.in.ID, path) })
		}
	}
	for {
		states, err := c.sender.states(ctx, c.in.ID)
		for disk := range states {
			if !slices.Contains(c.disks(), disk) {
				err = errors.Join(err, c.sender.can.EndDiskMirror(ctx, c.in.ID, disk))
			}
		}
		if err == nil || notRunning(err) {
			return nil
		}
		if errors.Is(err, virt.ErrUnsupported) || !backoff.Sleep(ctx, retryPause) {
			return fmt.Errorf("end the mirror of a volume: %w", err)
		}
	}
}

// awaitsVolume reports whether a volume of the instance is not being mirrored yet.
func (c *replicaLink) awaitsVolume() bool {
	view, _ := c.sender.Cluster.Latest()
	in, ok := view.Instance(c.in.ID)
	return len(c.change.added) > 0 || ok && view.ReplicaAwaitsVolume(in)
}

// hasNewVolume reports whether a volume that was added to the replica has not been filled yet.
func hasNewVolume(r *cluster.Replica) bool {
	return slices.ContainsFunc(r.Volumes, func(c cluster.ReplicaVolume) bool { return c.New })
}

// mayCreate reports whether a disk of a replica may be created, which discards what it holds.
func mayCreate(r *cluster.Replica, disk virt.DiskID) bool {
	c, _ := r.Copy(cluster.VolumeID(disk))
	return r.Anew() || c.New
}
