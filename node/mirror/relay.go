package mirror

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
)

// RelayedDisk is a disk whose writes a Relay forwards.
type RelayedDisk struct {
	Socket string
	Node   cluster.NodeID // that has the replica
	Copy   peer.Copy
}

// RelayedDisks lists the disks that this node mirrors.
func (k *Sender) RelayedDisks() (all []RelayedDisk) {
	view, _ := k.Cluster.Latest()
	for in := range view.ProtectedOn(k.Node) {
		// While volumes change, a socket may still be in use for another disk.
		if !k.concerns(in) || !view.Mirrors(in) || phaseOf(in.Replica) <= phaseChanging || in.Replica.Repair.Pending || in.Status.Power == cluster.PowerShutdown {
			continue
		}
		if in.Replica.Restored { // The guest is the one from before a rollback.
			continue
		}
		for _, s := range k.sockets(in) {
			all = append(all, RelayedDisk{s.path, in.Replica.Node, peer.Copy{Instance: in.ID, Epoch: in.Replica.Epoch, Disk: string(s.disk)}})
		}
	}
	return all
}

// Relay forwards the writes of guests to their replicas while the node's daemon restarts. It never
// answers a write itself, so it needs no state: if a replica's node refuses, the guest waits.
type Relay struct {
	Peers   Peers
	Sockets Sockets
	Log     *slog.Logger
}

// Run takes over the sockets of the disks, and then calls ready. It gives up each disk when another
// process replaces its socket, and returns when none is left or ctx ends.
func (r *Relay) Run(ctx context.Context, disks []RelayedDisk, ready func()) {
	var all sync.WaitGroup
	defer all.Wait()
	defer ready()
	for _, d := range disks {
		listener, err := r.Sockets.Listen(d.Socket)
		if err != nil {
			r.Log.Warn("failed to relay the writes of a disk, they will wait for the daemon", "instance", d.Copy.Instance, "err", err)
			continue
		}
		own, _ := os.Lstat(d.Socket)
		ctx, replaced := context.WithCancel(ctx)
		all.Go(func() { r.serve(ctx, listener, d) })
		all.Go(func() {
			defer listener.Close()
			defer replaced()
			for backoff.Sleep(ctx, partEvery) {
				if now, err := os.Lstat(d.Socket); err != nil || !os.SameFile(own, now) {
					return
				}
			}
		})
	}
}

func (r *Relay) serve(ctx context.Context, listener net.Listener, d RelayedDisk) {
	for {
		near, err := listener.Accept()
		if err != nil {
			return // It was closed.
		}
		if err := r.forward(ctx, near, d); err != nil && ctx.Err() == nil {
			r.Log.Warn("failed to connect to replica, the guest's writes wait", "instance", d.Copy.Instance, "err", err)
		}
	}
}

func (r *Relay) forward(ctx context.Context, near net.Conn, d RelayedDisk) error {
	defer near.Close()
	bounded, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	far, err := r.Peers.Replica(bounded, d.Node, d.Copy)
	for err != nil && backoff.Sleep(bounded, time.Second/2) { // Closing the connection would make QEMU wait longer.
		far, err = r.Peers.Replica(bounded, d.Node, d.Copy)
	}
	if err != nil {
		return err
	}
	end := func() { near.Close(); far.Close() }
	defer context.AfterFunc(ctx, end)()
	var both sync.WaitGroup
	both.Go(func() { _, _ = io.Copy(near, far); end() }) // An error on either side ends the connection.
	both.Go(func() { _, _ = io.Copy(far, near); end() })
	both.Wait()
	return nil
}
