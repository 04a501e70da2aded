package node

import (
	"context"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/mirror"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

// replicas is this node's part in keeping copies of disks.
type replicas struct {
	sender   *mirror.Sender // nil: the hypervisor cannot
	receiver *mirror.Receiver
	relay    func() // hands the sender's mirrors to another process
}

func (n *node) openReplicas(h *host) replicas {
	driver, able := h.driver.(virt.Mirrors)
	r := replicas{receiver: mirror.NewReceiver(mirror.ReceiverConfig{
		Node: n.id.Node, Cluster: n.state, Driver: driver, Images: h.images, Volumes: h.volumes, Log: n.cfg.Log,
	})}
	if able {
		r.sender = mirror.NewSender(mirror.SenderConfig{
			Node: n.id.Node, Cluster: n.state, Driver: driver, Peers: n.transport.client, Sockets: operate.UNIXSockets{},
			Dir: h.driver.Sockets().Dir, GoOn: n.cfg.Hypervisor.KeepReplicas, Log: n.cfg.Log, Swaps: h,
		})
		r.relay = func() {
			if err := n.startRelay(r.sender.RelayedDisks()); err != nil {
				n.cfg.Log.Warn("failed to start the relay, the writes of replicated guests will wait for the next daemon", "err", err)
			}
		}
	}
	return r
}

// run returns when ctx has ended, and all that was begun.
func (r *replicas) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.receiver.Run(ctx) })
	if r.sender == nil {
		return
	}
	sending, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	wg.Go(func() { r.sender.Run(sending) })
	<-ctx.Done()
	r.relay()
}

// gate is what a guest passes before it is started.
func (r *replicas) gate() reconcile.Replicas {
	if r.sender == nil {
		return nil
	}
	return r.sender
}

// HandOver implements operate.Replicas.
func (r *replicas) HandOver(in *cluster.Instance) { r.receiver.HandOver(in) }

// TrackWrites implements operate.Replicas.
func (r *replicas) TrackWrites(ctx context.Context, in *cluster.Instance) error {
	if r.sender == nil {
		return virt.ErrUnsupported
	}
	return r.sender.TrackWrites(ctx, in)
}

// CutSwap implements mirror.Swaps.
func (h *host) CutSwap(id cluster.InstanceID) { h.operations.loop.CutSwap(id) }

// busy tells whether disks of an instance are being made here.
func (h *host) busy(id cluster.InstanceID) bool {
	return h.operations.busy(id) || h.replicas.receiver.Busy(id) || h.restores.Busy(id)
}
