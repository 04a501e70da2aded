package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// scanPerGiB is what the hypervisor may take to start a mirror, besides beginWithin.
const scanPerGiB = time.Second

// cleared tells whether the hypervisor mirrors nothing yet. Otherwise an earlier daemon began that, and may have said that the replica is current:
// whether that will yet be so nobody here knows. Or it waits for an earlier replica, and says nothing. Either way this one is given up before
// anything is ended.
func (c *replicaLink) cleared(ctx context.Context) bool {
	for began := time.Now(); ctx.Err() == nil; {
		states, err := c.sender.states(ctx, c.in.ID)
		switch {
		case err == nil:
			return len(states) == 0
		case notRunning(err):
			return true
		case time.Since(began) > holdBack:
			return false
		}
		backoff.Sleep(ctx, retryPause)
	}
	return true
}

// begin begins to fill the replica, once it has its turn. That of a stopped guest is complete then.
// Its node is connected to before the hypervisor is told: that would wait for it.
func (c *replicaLink) begin(ctx context.Context) bool {
	defer func() { c.build.stopped.close() }()
	c.awaitTurn(ctx)
	if _, suspect := c.sender.suspect.LoadAndDelete(c.in.ID); suspect {
		c.verify(ctx, true)
	}
	var failing time.Time // since the end of the first attempt that failed
	for ctx.Err() == nil {
		waited := c.awaitTurn(ctx)
		err := c.beginOnce(ctx)
		if waited || failing.IsZero() {
			failing = time.Now()
		}
		switch {
		case err == nil:
			return true
		case c.build.stopped != nil && errors.Is(err, virt.ErrDamaged):
			c.sender.suspect.Store(c.in.ID, true)
			fallthrough
		case errors.Is(err, errInPart), errors.Is(err, virt.ErrUnsupported), errors.Is(err, errChanged), errors.Is(err, errStalled):
			c.giveUp(ctx, reason(err.Error()))
			return false
		case notRunning(err), isPreparing(err), errors.Is(err, errQueued), c.awaitsSaving(ctx, err, true):
			failing = time.Time{}
		case !c.resumesStopped(err) && time.Since(failing) > beginWithin:
			c.giveUp(ctx, because("replication could not be started: %v", err))
			return false
		default:
			c.log.Info("failed to start replication, will retry", "err", err)
		}
		backoff.Sleep(ctx, retryPause)
	}
	return false
}

// errInPart says that an earlier attempt began something. To end it something has to answer in the replica's place, which has to be stale for that.
var errInPart = errors.New("an earlier attempt to start replication was interrupted")

func (c *replicaLink) beginOnce(ctx context.Context) error {
	driver, id := c.sender.Driver, c.in.ID
	bounded, cancel := context.WithTimeout(ctx, beginWithin)
	defer cancel()
	if begun, err := driver.Mirrored(bounded, id); notRunning(err) {
		return c.buildStopped(ctx)
	} else if err != nil {
		return err
	} else if len(begun) > 0 || c.build.stopped != nil {
		return errInPart
	}
	if err := driver.Mirror(bounded, id, nil); err != nil { // before the other node makes the disks
		return err
	}
	return c.startMirrors(ctx, c.streams)
}

// startMirrors has the replica's node create the disks of the streams, and starts to fill them.
func (c *replicaLink) startMirrors(ctx context.Context, streams []*diskStream) error {
	prepared, err := c.prepare(ctx, streams)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, beginWithin+time.Duration(c.now.Replica.RoomGiB())*scanPerGiB)
	defer cancel()
	sockets := map[virt.DiskID]string{}
	for _, l := range streams {
		dialing, cancel := context.WithTimeout(ctx, beginWithin)
		conn, err := l.dial(dialing, !prepared)
		cancel()
		if err != nil {
			return err
		}
		defer l.standBy(nil)
		l.standBy(conn)
		sockets[l.disk] = l.path
	}
	if err = c.sender.Driver.Mirror(ctx, c.in.ID, sockets); err != nil && c.now.Replica.Changing {
		err = errors.Join(errInPart, err)
	}
	return err
}
