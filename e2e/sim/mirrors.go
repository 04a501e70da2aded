package sim

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/mirror"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// mirrors is a daemon's replication of disks, wired as in package node. It implements operate.Replicas.
type mirrors struct {
	*mirror.Sender
	*mirror.Receiver
}

func newMirrors(reach *access, log *slog.Logger) mirrors {
	d, m := reach.d, reach.d.machine
	return mirrors{
		mirror.NewSender(mirror.SenderConfig{Node: m.id, Cluster: reach, Driver: m.driver, Peers: &wire{w: m.w, d: d},
			Sockets: m.driver.sockets, Dir: m.driver.Sockets().Dir, GoOn: true, Swaps: d, Log: log}),
		mirror.NewReceiver(mirror.ReceiverConfig{Node: m.id, Cluster: reach, Driver: m.driver, Images: m.imageCache, Log: log}),
	}
}

// runMirrors starts the daemon's replication, if the run has replicas.
func (d *daemon) runMirrors(all *sync.WaitGroup) {
	if d.machine.w.cfg.Replicas {
		all.Go(func() { d.mirrors.Sender.Run(d.ctx) })
		all.Go(func() { d.mirrors.Receiver.Run(d.ctx) })
	}
}

// startGate is what a guest passes before it starts, or nil in a run without replicas.
func (d *daemon) startGate() reconcile.Replicas {
	if !d.machine.w.cfg.Replicas {
		return nil
	}
	return d.mirrors.Sender
}

// StartMirrored implements virt.Mirrors, with the checks of Start. Its steps end with their caller.
func (d *driver) StartMirrored(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	asked := time.Now()
	if !d.w.mayHold(d.machine.id) {
		d.w.broken(CheckStart, "machine %d starts %s and holds no lease", d.machine.number, id)
	}
	return d.call(ctx, sim.Op("start-mirrored"), id, func(ctx context.Context) error {
		return d.running(id, asked, false, func() error { return d.Driver.StartMirrored(ctx, id, sockets) })
	})
}

// CutSwap implements mirror.Swaps.
func (d *daemon) CutSwap(id cluster.InstanceID) { d.moves.CutSwap(id) }

// Replica implements mirror.Peers.
func (x *wire) Replica(ctx context.Context, node cluster.NodeID, c peer.Copy) (net.Conn, error) {
	d, err := x.reach(ctx, node, &peer.Move{})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()
	c.Asker = x.d.machine.id
	conn, err := d.mirrors.Take(ctx, c)
	if err != nil {
		return nil, err
	}
	if !x.w.net.reaches(x.d.machine, d.machine) {
		conn.Close()
		return nil, errLost
	}
	return x.w.net.span(conn, x.d.machine, d.machine), nil
}

// replicate makes the instances of an order HA servers with a replica, whose guests can be frozen.
func replicate(op *cluster.CreateInstances) *cluster.CreateInstances {
	op.Spec.Metadata = map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}
	return op
}
