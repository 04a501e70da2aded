package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt"
)

// Arrival implements peer.MigrationReceiver.
func (d *Destination) Arrival(ctx context.Context, m peer.Move) (peer.Arrival, error) {
	if err := failpoint.Hit(within(ctx, m.Instance), pointLandArrival); err != nil {
		return peer.Arrival{}, refusal(fmt.Errorf("%w: %w", virt.ErrUnavailable, err))
	}
	_, in, err := d.allowed(ctx, m)
	if err != nil {
		return peer.Arrival{}, err
	}
	d.cut(m.Operation)
	return d.settled(ctx, in)
}

// Settled implements Arrivals: what Arrival says to the source of a migration, for one whose source is dead. Nothing of its guest arrives
// here any more after it.
func (d *Destination) Settled(ctx context.Context, in *cluster.Instance) (peer.Arrival, error) {
	d.mu.Lock()
	var ops []cluster.OperationID
	for op, set := range d.streams {
		if set.instance == in.ID {
			ops = append(ops, op)
		}
	}
	d.mu.Unlock()
	for _, op := range ops {
		d.cut(op)
	}
	return d.settled(ctx, in)
}

// settled waits until the hypervisor has made up its mind about a guest whose streams are cut.
func (d *Destination) settled(ctx context.Context, in *cluster.Instance) (peer.Arrival, error) {
	for deadline := time.Now().Add(settleTimeout); ; {
		bounded, cancel := context.WithTimeout(ctx, callTimeout)
		s, err := sight(bounded, d.driver, in.ID, in.Op.Move.Epoch)
		cancel()
		if err != nil {
			return peer.Arrival{}, refusal(err)
		}
		a := peer.Arrival{Defined: s.defined, Running: s.power == virt.PowerRunning && !s.moving, Torn: s.torn}
		a.Off = a.Defined && (s.power == virt.PowerOff || s.power == virt.PowerCrashed)
		a.Landed = s.power == virt.PowerPaused && !s.moving
		switch late := time.Now().After(deadline); {
		case !a.Defined || a.Running || a.Off || a.Landed:
			return a, nil
		case late && s.power == virt.PowerRunning:
			return peer.Arrival{}, cluster.Errorf(cluster.Unavailable, "the guest is running on the destination, which is still waiting for the rest of its memory")
		case late:
			return a, nil
		}
		if !backoff.Sleep(ctx, settlePoll) { // it is being given up, or lands
			return peer.Arrival{}, refusal(errors.Join(virt.ErrUnavailable, ctx.Err()))
		}
	}
}

// cut ends the streams of a migration, so that nothing arrives any more.
func (d *Destination) cut(op cluster.OperationID) {
	d.mu.Lock()
	set := d.streams[op]
	delete(d.streams, op)
	d.mu.Unlock()
	if set != nil {
		set.close()
	}
}
