package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// arrivedFor is how long a guest has to run at its destination before the destination says so itself. The source says it at once;
// only one that died at the last moment never does.
const arrivedFor = 30 * time.Second

// arrivals watches for guests that run here after a migration whose source never said that it is over. A guest stands still here until
// its source has nothing left of it and says so (Resume), so whoever sees it run knows how it ended. The hypervisors alone do not see to
// that: libvirt's source lets its guest go on when the destination's last answer is lost, whatever the destination does.
type arrivals struct {
	since  map[workKey]time.Time // when each was first seen to run here
	looked time.Time             // when the hypervisor was asked last
}

// look says which migrations to this node are over, as far as this node can tell.
func (a *arrivals) look(now time.Time, self cluster.NodeID, view *cluster.View, domains func() ([]virt.Domain, error)) []*cluster.AdvanceOperation {
	var coming []*cluster.Instance
	for in := range view.UnderWay() {
		if in.Op.Step == cluster.StepMigrating && in.Op.Move.To == self && in.Wanted != cluster.WantDeleted {
			coming = append(coming, in)
		}
	}
	if len(coming) > 0 && now.Sub(a.looked) < lookEvery {
		return nil
	}
	seen := map[workKey]time.Time{}
	defer func() { a.since = seen }()
	if len(coming) == 0 {
		return nil
	}
	a.looked = now
	all, err := domains()
	if err != nil {
		seen = a.since
		return nil
	}
	var over []*cluster.AdvanceOperation
	for _, in := range coming {
		if !runsHere(in, all) {
			continue
		}
		key := workKey{in.ID, in.Op.ID, in.Op.Step}
		first, ok := a.since[key]
		if !ok {
			first = now
		}
		seen[key] = first
		if now.Sub(first) >= arrivedFor {
			over = append(over, &cluster.AdvanceOperation{Node: self, ID: in.ID, Operation: in.Op.ID, Step: in.Op.Step, Done: true})
		}
	}
	return over
}

// runsHere tells whether a guest runs under the epoch of its move, and needs its source no more: during post-copy it still does.
func runsHere(in *cluster.Instance, all []virt.Domain) bool {
	for _, d := range all {
		if d.ID == in.ID {
			return d.Power == virt.PowerRunning && d.Stamp.Epoch == in.Op.Move.Epoch && !d.Moving
		}
	}
	return false
}

// greet tells the state of guests whose source cannot.
func (l *Loop) greet(ctx context.Context, view *cluster.View) {
	over := l.arrivals.look(time.Now(), l.Node, view, func() ([]virt.Domain, error) {
		bounded, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		all, err := l.Driver.Domains(bounded)
		l.switchToArrivals(ctx, view, all)
		return all, err
	})
	for _, op := range over {
		l.Log.Info("migrated guest is running here without confirmation from its source, completing the migration", "instance", op.ID)
		if err := loop.Propose(ctx, l.Cluster, op); err != nil {
			l.Log.Warn("failed to report arrival of migrated guest, will retry", "instance", op.ID, "err", err)
		}
	}
}

// Arrivals looks at guests that were on their way to this node.
type Arrivals interface {
	// Settled ends what still arrives of an instance's guest, waits until the hypervisor has made up its mind about it, and says what
	// it is here under the epoch of its move.
	Settled(ctx context.Context, in *cluster.Instance) (peer.Arrival, error)
}

// errNotArrived says that the guest of a migration whose source died is not here.
//
//lint:ignore ST1005 users read it as it is
var errNotArrived = errors.New("The guest had not arrived when its node died.")

// tellArrival says whether the guest of an instance is here whose source an operator gave up in the middle of its migration. nil: it is.
func (w *work) tellArrival(ctx context.Context, in *cluster.Instance) error {
	if err := failpoint.Hit(ctx, pointAskBegun); err != nil {
		return err
	}
	a, err := w.Arrivals.Settled(ctx, in)
	if err != nil {
		return undecided{fmt.Errorf("check whether the guest has arrived: %w", err)}
	}
	v := migrationOutcome(in.Wanted, guestStatus{}, &a)
	switch {
	case v == stayed, a.Landed && in.Swaps(): // The source may have gone on, and written to the replica.
		return permanentError{errNotArrived}
	case in.Wanted != cluster.WantOn:
		return nil
	case a.Landed:
		return w.survive(ctx, in)
	}
	w.anew = a.Off // survive ended it, before this daemon began anew
	return nil
}
