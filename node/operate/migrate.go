package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

// How long a migration may stand still before it is aborted, and how long a daemon that stops waits for its abort.
const (
	stallTimeout = 5 * time.Minute
	abortTimeout = 20 * time.Second
)

// Landings reach the destinations of running guests. See peer.MigrationReceiver.
type Landings interface {
	Land(ctx context.Context, destination cluster.NodeID, m peer.Move) (json.RawMessage, error)
	Arrival(ctx context.Context, destination cluster.NodeID, m peer.Move) (peer.Arrival, error)
	Resume(ctx context.Context, destination cluster.NodeID, m peer.Move) error
	Stream(ctx context.Context, destination cluster.NodeID, m peer.Move, which peer.Stream) (net.Conn, error)
}

// errAborted says why a migration ended that its user did not want any more.
//
//lint:ignore ST1005 users read it as it is
var errAborted = errors.New("The migration was aborted.")

// errDestinationRemoved says why a migration ended whose destination is no node any more.
//
//lint:ignore ST1005 users read it as it is
var errDestinationRemoved = errors.New("The destination was removed from the cluster.")

// migrate sends the running guest of an instance to its destination. Whatever happens on the way, it ends with a verdict by what
// both hosts have.
func (w *work) migrate(ctx context.Context, in *cluster.Instance) error {
	if err := failpoint.Hit(ctx, pointMigrateBegun); err != nil {
		return err
	}
	here, err := w.sight(ctx)
	if err != nil {
		return undecided{err}
	}
	if in.Op.Move.To == "" {
		return w.conclude(ctx, in, errDestinationRemoved)
	}
	if !here.alive(in.Wanted) {
		return w.conclude(ctx, in, errors.New("the guest is no longer running"))
	}
	if w.latest().Op.Move.Signal == cluster.SignalAbort {
		return w.conclude(ctx, in, errAborted)
	}
	if err := w.stopEarlier(ctx); err != nil {
		return undecided{err}
	}
	w.waits.Store(false)
	landing, err := w.land(ctx, in)
	if err != nil {
		return err
	}
	if err := failpoint.Hit(ctx, pointMigrateLanding); err != nil {
		return err
	}
	options, handedOver := w.Options, false
	var outcome error
	options.HandOver = func() { handedOver, outcome = true, w.conclude(ctx, in, nil) }
	options.SendChanges = w.changeSender(ctx, in)
	err = w.fly(ctx, in, landing, options)
	if handedOver { // If the hypervisor has failed since, the tombstone removes what is left here.
		return outcome
	}
	return w.conclude(ctx, in, err)
}

// stopEarlier ends the migration that an earlier daemon of this node began, if it is under way: its streams ended with that daemon.
func (w *work) stopEarlier(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return w.Driver.AbortMigrate(ctx, w.key.instance)
}

// sight looks what this host has of the guest.
func (w *work) sight(ctx context.Context) (guestStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return sight(ctx, w.Driver, w.key.instance, 0)
}

// domains lists what a hypervisor has.
type domains interface {
	Domains(ctx context.Context) ([]virt.Domain, error)
}

// sight looks what a host has of a guest, of one epoch or, with 0, of any.
func sight(ctx context.Context, d domains, id cluster.InstanceID, epoch uint64) (guestStatus, error) {
	all, err := d.Domains(ctx)
	if err != nil {
		return guestStatus{}, err
	}
	for _, one := range all {
		if one.ID == id && (epoch == 0 || one.Stamp.Epoch == epoch) {
			return guestStatus{defined: true, moving: one.Moving, torn: one.Torn, power: one.Power, name: one.Name}, nil
		}
	}
	return guestStatus{}, nil
}

// land lets the destination prepare, for as long as it tells that it goes on.
func (w *work) land(ctx context.Context, in *cluster.Instance) (virt.Landing, error) {
	var l virt.Landing
	said := ""
	for {
		bounded, cancel := context.WithTimeout(ctx, callTimeout)
		raw, err := w.Landings.Land(bounded, in.Op.Move.To, inName(in))
		cancel()
		if err == nil {
			w.progressed()
			if err := json.Unmarshal(raw, &l); err != nil {
				return l, permanentError{fmt.Errorf("decode the destination's migration parameters: %w", err)}
			}
			return l, nil
		}
		if cluster.CodeOf(err) != cluster.Unavailable {
			return l, unreached(err)
		}
		if note := err.Error(); note != said { // the destination is at it
			said = note
			w.progressed()
			w.note(ctx, note, nil)
		} else if w.futile() {
			return l, err
		}
		if !backoff.Sleep(ctx, retryAfter) {
			return l, ctx.Err()
		}
		if w.latest().Op.Move.Signal == cluster.SignalAbort {
			return l, cancelled{errAborted}
		}
	}
}

// fly sends the guest. What it returns is a hint at best; see conclude.
func (w *work) fly(ctx context.Context, in *cluster.Instance, l virt.Landing, options virt.MigrateOptions) error {
	view, _ := w.Cluster.Latest()
	options.CopyDisks = copied(view, in)
	options.PostCopy = options.PostCopy && !in.HA()
	if len(options.CopyDisks) > 0 && !in.Swaps() && in.Op.Move.CopyDisks == "no" {
		return fmt.Errorf("the disks of instance %s are not on shared storage, and block migration is disabled: allow a block migration", in.ID)
	}
	p, paths, err := w.openProxy(ctx, in.Op.Move.To, inName(in))
	if err != nil {
		return err
	}
	defer p.close()
	l.Libvirt, l.Memory, l.NBD = paths[peer.StreamLibvirt], paths[peer.StreamMemory], paths[peer.StreamDisks]
	if in.Swaps() {
		return w.flySwapping(ctx, in, l, options, p)
	}
	return w.send(ctx, in, l, options)
}

// send runs the hypervisor's migration, and passes on progress and the operator's signals.
func (w *work) send(ctx context.Context, in *cluster.Instance, l virt.Landing, options virt.MigrateOptions) error {
	done := make(chan error, 1)
	going, cancel := context.WithCancel(context.WithoutCancel(ctx)) // on ctx's end it is aborted, which takes its time
	defer cancel()
	defer w.followConnections(ctx, in)()
	options.BeforePostCopy = func() { w.switchOver(going, in) }
	view, _ := w.Cluster.Latest()
	f := &migrationAttempt{work: w, began: time.Now(), cancelStart: cancel, setUp: setUpTime(view, in)}
	go func() { done <- w.Driver.Migrate(going, in.ID, l, options, f.progress) }()
	tick := time.NewTicker(tellEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			return f.why(err)
		case <-w.poke:
			f.obey(going)
		case <-tick.C:
			f.obey(going)
			f.tell(going)
		case <-ctx.Done():
			f.abort(going)
			select {
			case err := <-done:
				return f.why(err)
			case <-time.After(abortTimeout):
			}
			cancel()
			return f.why(<-done)
		}
	}
}

// copied lists the disks that the guest takes with it: its own, and its volumes that are on this node's disk. One that boots from a volume has no root of
// its own.
func copied(view *cluster.View, in *cluster.Instance) []virt.DiskID {
	var ids []virt.DiskID
	root := true
	for v, a := range view.VolumesOf(in.ID) {
		root = root && !a.Boot
		if view.VolumeLeaves(v, in) {
			ids = append(ids, virt.DiskID(v.ID))
		}
	}
	if root {
		ids = append(ids, virt.DiskRoot)
	}
	for _, d := range reconcile.OwnDisks(in) {
		ids = append(ids, d.ID)
	}
	return ids
}

// conclude finds out where the guest is, after an attempt that ended with err. nil: it goes on at the destination.
func (w *work) conclude(ctx context.Context, in *cluster.Instance, err error) error {
	if hit := failpoint.Hit(ctx, PointMigrateSent); hit != nil {
		return undecided{hit}
	}
	if err == nil {
		return w.resume(ctx, in)
	}
	w.log.Info("migration returned an error, checking which node has the guest", "err", err)
	if err := w.stopEarlier(ctx); err != nil {
		return undecided{err}
	}
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	here, lookErr := w.sight(bounded)
	if lookErr != nil {
		return undecided{lookErr}
	}
	v := migrationOutcome(in.Wanted, here, nil)
	dead := false
	var there peer.Arrival
	if v == unclear {
		var askErr error
		there, askErr = w.askArrival(bounded, in)
		if dead = errors.Is(askErr, errDead); askErr != nil && !dead {
			w.waits.Store(true)
			w.note(ctx, "waiting for the destination to confirm whether the guest has arrived", nil)
			return undecided{fmt.Errorf("ask whether the guest has arrived: %w", askErr)}
		}
		v = migrationOutcome(in.Wanted, here, &there)
	}
	switch {
	case v == arrived && there.Landed:
		return w.resume(ctx, in)
	case v == arrived:
		w.guestAt(ctx, in, in.Op.Move.To)
		return nil
	case v == halved && !dead:
		w.log.Warn("migration failed after the guest had left this node, restarting the guest")
		w.anew = true
		return nil
	}
	//lint:ignore ST1005 users read it as it is
	failed := fmt.Errorf("Migration of instance %s failed: %w", in.ID, err)
	if v == halved { // what it did there is lost with its node, and so is its memory
		return staleSourceError{permanentError{failed}, true}
	}
	if here.defined && !here.up() && there.Landed && in.Wanted == cluster.WantOn { // its hypervisor had ended it here, and died before it was forgotten
		return staleSourceError{error: permanentError{failed}}
	}
	w.guestAt(ctx, in, w.Node)
	if here.power == virt.PowerPaused && in.Wanted == cluster.WantOn { // it was handed over, and nobody took it
		if dead && w.sharesVolumes(in) {
			return staleSourceError{error: permanentError{failed}}
		}
		if err := w.Driver.Unpause(bounded, in.ID); err != nil {
			return undecided{fmt.Errorf("resume the guest on the source: %w", err)}
		}
	}
	if errors.Is(err, errAborted) {
		return cancelled{err}
	}
	return permanentError{failed}
}

// errDead says that there is nobody to ask: an operator has given the destination up, and it has not answered for long.
var errDead = errors.New("the destination was declared dead")

// askArrival asks the destination what became of the guest. With errDead nobody answers any more, and a guest that may have run there is
// gone with it: what is left of it here is the one that survives.
func (w *work) askArrival(ctx context.Context, in *cluster.Instance) (peer.Arrival, error) {
	view, _ := w.Cluster.Latest()
	n, there := view.Node(in.Op.Move.To)
	if !there {
		return peer.Arrival{}, errDead
	}
	a, err := w.Landings.Arrival(ctx, n.ID, inName(in))
	if err != nil && n.Dead() && w.stuck() {
		return peer.Arrival{}, errDead
	}
	return a, err
}

// sharesVolumes tells whether the guest has volumes in the shared directory, which its copy at a destination that died since may have written to:
// what it had in memory here does not fit them any more.
func (w *work) sharesVolumes(in *cluster.Instance) bool {
	view, _ := w.Cluster.Latest()
	for v := range view.VolumesOf(in.ID) {
		if v.Backend().ClusterWide() {
			return true
		}
	}
	return false
}
