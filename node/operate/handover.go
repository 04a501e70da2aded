package operate

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

const (
	switchTimeout      = time.Second     // the longest that a paused guest waits for a switch
	connectionsTimeout = 3 * time.Second // for one copy of a guest's tracked connections
	connectionsEvery   = 2 * time.Second // between two copies during a migration
)

// Network is this node's switch, as a live migration uses it.
type Network interface {
	reconcile.Network

	// Connections returns the tracked connections of the instance's ports on this node.
	Connections(ctx context.Context, id cluster.InstanceID) ([]byte, error)

	// AddConnections adds what Connections returned on another node. It is called several times in
	// one migration, the last time while the guest resumes.
	AddConnections(ctx context.Context, id cluster.InstanceID, data []byte) error

	// GuestAt tells the switch on which node a migrating guest runs. It is idempotent and needs no
	// quorum.
	GuestAt(ctx context.Context, id cluster.InstanceID, node cluster.NodeID) error
}

// networkPeers is an optional interface of Landings. See peer.NetworkReceiver.
type networkPeers interface {
	AddConnections(ctx context.Context, destination cluster.NodeID, m peer.Move, data []byte) error
	SwitchOver(ctx context.Context, destination cluster.NodeID, m peer.Move) error
}

var (
	_ networkPeers         = (*peer.Client)(nil)
	_ peer.NetworkReceiver = (*Destination)(nil)
)

// tellSwitch calls GuestAt. A failure costs only the packets that arrive before the cluster records
// the guest's node, so it never stops a migration.
func tellSwitch(ctx context.Context, network Network, log *slog.Logger, id cluster.InstanceID, at cluster.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	if err := network.GuestAt(ctx, id, at); err != nil {
		log.Warn("failed to redirect traffic of migrating guest, it will follow when the migration ends", "instance", id, "err", err)
	}
}

// switched reports whether the instance uses this node's switch.
func (l *Loop) switched(in *cluster.Instance) bool {
	view, _ := l.Cluster.Latest()
	return l.Network != nil && reconcile.UsesSwitch(in, view)
}

// guestAt tells this node's switch where a migrating guest runs.
func (l *Loop) guestAt(ctx context.Context, in *cluster.Instance, at cluster.NodeID) {
	if l.switched(in) {
		tellSwitch(ctx, l.Network, l.Log, in.ID, at)
	}
}

// switchToArrivals tells the switch about guests that already run here while their migration is
// still recorded as in progress. A restarted daemon learns of them in no other way.
func (l *Loop) switchToArrivals(ctx context.Context, view *cluster.View, domains []virt.Domain) {
	for in := range view.UnderWay() {
		if in.Op.Step != cluster.StepMigrating || in.Op.Move.To != l.Node {
			continue
		}
		if slices.ContainsFunc(domains, func(d virt.Domain) bool {
			return d.ID == in.ID && d.Stamp.Epoch == in.Op.Move.Epoch && d.Power == virt.PowerRunning
		}) {
			l.guestAt(ctx, in, l.Node)
		}
	}
}

// switchOver directs the guest's traffic to the destination at both ends, before post-copy.
func (w *work) switchOver(ctx context.Context, in *cluster.Instance) {
	var here sync.WaitGroup
	defer here.Wait()
	here.Go(func() { w.guestAt(ctx, in, in.Op.Move.To) })
	view, _ := w.Cluster.Latest()
	peers, ok := w.Landings.(networkPeers)
	if !ok || !reconcile.UsesSwitch(in, view) {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	if err := peers.SwitchOver(bounded, in.Op.Move.To, inName(in)); err != nil {
		w.log.Warn("failed to redirect traffic on the destination, it will follow when the guest runs there", "err", err)
	}
}

// followConnections keeps copying the guest's tracked connections to the destination, so that they
// are there before the guest pauses. The function that it returns cancels the copying at once.
func (w *work) followConnections(ctx context.Context, in *cluster.Instance) (stop func()) {
	if !w.switched(in) {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	w.workers.Go(func() {
		for {
			w.sendConnections(ctx, in)
			if !backoff.Sleep(ctx, connectionsEvery) {
				return
			}
		}
	})
	return cancel
}

// sendConnections copies the guest's tracked connections to the destination once.
func (w *work) sendConnections(ctx context.Context, in *cluster.Instance) {
	peers, ok := w.Landings.(networkPeers)
	if !ok || !w.switched(in) {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, connectionsTimeout)
	defer cancel()
	data, err := w.Network.Connections(bounded, in.ID)
	if err == nil && len(data) > peer.MaxConnectionBytes {
		err = fmt.Errorf("they take %d bytes, and the limit is %d", len(data), peer.MaxConnectionBytes)
	}
	if err == nil && len(data) > 0 {
		err = peers.AddConnections(bounded, in.Op.Move.To, inName(in), data)
	}
	if err != nil && ctx.Err() == nil && !w.warnedOfConnections.Swap(true) {
		w.log.Warn("failed to copy tracked connections to the destination, idle connections of the guest may stall", "err", err)
	}
}

// AddConnections implements peer.NetworkReceiver.
func (d *Destination) AddConnections(ctx context.Context, m peer.Move, data []byte) error {
	if _, _, err := d.expected(m); err != nil || d.network == nil {
		return err
	}
	return d.network.AddConnections(ctx, m.Instance, data)
}

// SwitchOver implements peer.NetworkReceiver.
func (d *Destination) SwitchOver(ctx context.Context, m peer.Move) error {
	view, in, err := d.expected(m)
	if err == nil {
		d.guestHere(ctx, view, in)
	}
	return err
}

// guestHere tells the switch that a guest is about to resume on this node.
func (d *Destination) guestHere(ctx context.Context, view *cluster.View, in *cluster.Instance) {
	if d.network != nil && reconcile.UsesSwitch(in, view) {
		tellSwitch(ctx, d.network, d.log, in.ID, d.node)
	}
}
