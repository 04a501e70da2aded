package libvirt

import (
	"context"
	"errors"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// An agent may need a moment to answer after its guest resumes, so it is asked several times.
const (
	clockAttempts = 5
	clockRetry    = 2 * time.Second
)

// maxClockLag is how far a guest's clock may be behind without being set. A host's own clock can be
// wrong by that much before the cluster reports it.
const maxClockLag = 5 * time.Second

// guestClocks queues the guests whose clocks have stood still: they were paused, suspended or migrated.
type guestClocks chan cluster.InstanceID

// behind asks for a guest's clock to be set. It never blocks, because the guest may be waiting for
// the caller. If the queue is full, the guest is left to its own time synchronization.
func (c guestClocks) behind(id cluster.InstanceID) {
	select {
	case c <- id:
	default:
	}
}

// setClocks sets the clocks of the queued guests until ctx ends. No guest waits for another's agent.
func (d *Driver) setClocks(ctx context.Context) {
	for {
		select {
		case id := <-d.clocks:
			d.wg.Go(func() { d.setClock(ctx, id) })
		case <-ctx.Done():
			return
		}
	}
}

// errNoAgent says that no agent is connected in the guest.
var errNoAgent = errors.New("the guest has no agent")

func (d *Driver) setClock(ctx context.Context, id cluster.InstanceID) {
	var err error
	for range clockAttempts {
		err = d.sendTime(ctx, id)
		if err == nil || errors.Is(err, virt.ErrNotFound) || errors.Is(err, virt.ErrNotRunning) {
			return
		}
		select {
		case <-time.After(clockRetry):
		case <-ctx.Done():
			return
		}
	}
	if !errors.Is(err, errNoAgent) {
		d.log.Warn("failed to set guest clock, it stays behind until the guest corrects it", "instance", id, "err", err)
	}
}

// clockLags reports whether the guest's clock is far behind. The time that the answer takes does not
// count, so a slow agent cannot make a right clock look wrong.
func (send agentCaller) clockLags(ctx context.Context) (bool, error) {
	asked := time.Now()
	var nanoseconds int64
	err := send.call(ctx, "guest-get-time", map[string]any{}, &nanoseconds)
	return err == nil && asked.Sub(time.Unix(0, nanoseconds)) > maxClockLag, err
}

func (d *Driver) sendTime(ctx context.Context, id cluster.InstanceID) error {
	if d.cfg.mock() || d.cfg.xen() {
		return nil
	}
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return err
	}
	v, err := d.look(ctx, dom, 0)
	if err != nil {
		return err
	}
	if !v.agent() {
		return errNoAgent
	}
	if lags, err := d.agentOf(dom, agentQuerySeconds).clockLags(ctx); err != nil || !lags {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	return d.slowly(ctx, "set guest time", func(l *rpc.Libvirt) error {
		now := time.Now()
		return l.DomainSetTime(dom, now.Unix(), uint32(now.Nanosecond()), 0)
	})
}
