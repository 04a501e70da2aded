package mirror

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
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
	_, in := c.latest()
	if c.equals(in) {
		return c.followDetach(ctx, in)
	} else if len(remadeDisks(in)) > 0 {
		return c.followResize(ctx, in)
	}
	if r := c.now.Replica; r.Changing && r.Changes != c.change.followed {
		if err := c.adjustStreams(ctx); err != nil {
			return err
		}
		c.change.followed, c.change.since = r.Changes, time.Now()
	}
	if c.now.Replica.Changing && in.Replica.Changing && in.DisksAtRest() {
		return c.followAttach(ctx)
	}
	if len(c.change.added) == 0 {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, l := range slices.Clone(c.change.added) {
		if joined, err := l.joinFromCopy(bounded); err != nil {
			return err
		} else if joined {
			c.admit(ctx, l)
		}
	}
	if len(c.change.added) == 0 {
		return nil
	}
	switch err := c.startMirrors(bounded, c.change.added); {
	case err == nil:
		for _, l := range slices.Clone(c.change.added) {
			c.admit(ctx, l)
		}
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

// admit makes the stream of a new volume, whose mirror has started, one like the others.
func (c *replicaLink) admit(ctx context.Context, l *diskStream) {
	l.rests()
	c.open.Go(func() { l.watch(ctx) })
	c.change.added = slices.DeleteFunc(c.change.added, func(one *diskStream) bool { return one == l })
	c.streams, c.files = append(c.streams, l), nil
}

// joinFromCopy starts a mirror on the second copy of a volume that was copied ahead, unless the guest has written to the
// volume. After an error it may have done so.
func (l *diskStream) joinFromCopy(ctx context.Context) (bool, error) {
	if l.sender.can.joiner == nil {
		return false, nil
	}
	conn := l.linkSecondCopy(ctx)
	if conn == nil {
		return false, nil
	}
	l.standBy(conn)
	defer l.standBy(nil)
	return l.sender.can.joiner.MirrorUnwritten(ctx, l.in.ID, l.disk, l.path)
}

// linkSecondCopy has the replica's node use the second copy of a volume that was copied ahead, and
// connects to it. It returns nil if the volume has to be copied instead.
func (l *diskStream) linkSecondCopy(ctx context.Context) net.Conn {
	if v, _ := l.now.Replica.Copy(cluster.VolumeID(l.disk)); !v.Copied || l.triedCopy {
		return nil
	}
	l.triedCopy = true
	name := l.name()
	name.Link = true
	conn, err := l.sender.Peers.Replica(ctx, l.in.Replica.Node, name)
	if err != nil {
		l.log.Info("failed to open the second copy of a new volume, it will be copied again", "err", err)
		return nil
	}
	l.opened.Store(true)
	return conn
}

// linkingVolumes is an optional interface of Volumes.
type linkingVolumes interface {
	// LinkSecondCopy makes a volume's second copy its copy in a replica. It fails if that has another file.
	LinkSecondCopy(ctx context.Context, v *cluster.Volume, c cluster.ReplicaVolume) error
}

// linkCopy gives a volume that was copied ahead its file in the replica.
func (r *Receiver) linkCopy(ctx context.Context, c peer.Copy, s *session) error {
	r.setBusy(s, true) // As in take, this comes before the question.
	defer r.setBusy(s, false)
	view, in, err := r.allowed(ctx, c)
	if err != nil {
		return err
	}
	copied, _ := in.Replica.Copy(cluster.VolumeID(c.Disk))
	volumes, able := r.Volumes.(linkingVolumes)
	if v, ok := view.Volume(copied.ID); ok && able && copied.Copied && v.File.Copy.Node == r.Node {
		return volumes.LinkSecondCopy(ctx, v, copied)
	}
	return cluster.Errorf(cluster.NotFound, "Volume %.40s has no second copy on this node.", c.Disk)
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
