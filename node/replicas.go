package node

import (
	"context"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/diskcopies"
	"github.com/kilonova/kilonova/node/mirror"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/node/scrub"
	"github.com/kilonova/kilonova/virt"
)

// replicas is this node's part in keeping copies of disks.
type replicas struct {
	sender   *mirror.Sender // nil: the hypervisor cannot
	receiver *mirror.Receiver
	pace     *mirror.Pace
	guard    *diskcopies.Guard // nil: the hypervisor cannot
	scrubber *scrub.Scrubber   // nil: the hypervisor cannot
	relay    func()            // hands the sender's mirrors to another process
}

func (n *node) openReplicas(h *host) replicas {
	driver, able := h.driver.(virt.Mirrors)
	timer, _ := h.driver.(virt.DiskTimer)
	r := replicas{pace: mirror.NewPace(timer, n.transport.bulk)}
	var copies mirror.Copies
	if keeper, able := h.driver.(diskcopies.Driver); able {
		r.guard = diskcopies.New(diskcopies.Config{
			Node: n.id.Node, Dir: n.dir.path, Cluster: n.state, Driver: keeper, Volumes: h.volumes, DirectoryOf: h.volumes.DirectoryOf, Log: n.cfg.Log,
			SetAside: h.setAside,
		})
		copies = r.guard
	}
	r.receiver = mirror.NewReceiver(mirror.ReceiverConfig{
		Node: n.id.Node, Cluster: n.state, Driver: driver, Images: h.images, Volumes: h.volumes, Log: n.cfg.Log, Copies: copies,
		Peers: n.transport.bulk, Releaser: h.setAside, Pace: r.pace,
	})
	if able {
		r.sender = mirror.NewSender(mirror.SenderConfig{
			Node: n.id.Node, Cluster: n.state, Driver: driver, Peers: n.transport.bulk, Sockets: operate.UNIXSockets{},
			Dir: h.driver.Sockets().Dir, GoOn: n.cfg.Hypervisor.KeepReplicas, Log: n.cfg.Log, Swaps: h, Copies: copies,
			StopDir: n.dir.file("clean-stops"), RecordWrites: n.cfg.Hypervisor.RecordWrites, Thirds: r.receiver, Pace: r.pace,
		})
		r.relay = func() {
			if err := n.startRelay(r.sender.RelayedDisks()); err != nil {
				n.cfg.Log.Warn("failed to start the relay, the writes of replicated guests will wait for the next daemon", "err", err)
			}
		}
	}
	if reader, reads := h.driver.(virt.CopyReader); able && reads {
		r.scrubber = scrub.New(scrub.Config{
			Node: n.id.Node, Cluster: n.state, Driver: reader, Volumes: h.volumes, Peers: n.transport.bulk, Log: n.cfg.Log,
			StoppedCleanly: r.sender.StoppedCleanly,
		})
	}
	return r
}

// scrubs hashes this node's copies for its peers.
func (r *replicas) scrubs() peer.Scrubs {
	if r.scrubber == nil {
		return nil
	}
	return r.scrubber
}

// run returns when ctx has ended, and all that was begun.
func (r *replicas) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.receiver.Run(ctx) })
	wg.Go(func() { r.pace.Run(ctx) })
	if r.guard != nil {
		wg.Go(func() { r.guard.Run(ctx) })
	}
	if r.scrubber != nil {
		wg.Go(func() { r.scrubber.Run(ctx) })
	}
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

// disks checks a guest's disks before they are used or removed.
func (r *replicas) disks() reconcile.Disks {
	if r.guard == nil {
		return nil
	}
	return r.guard
}

// makes reports whether files of an instance's or a volume's replica are being created here.
func (r *replicas) makes(instance cluster.InstanceID, volume cluster.VolumeID) bool {
	return r.receiver.Busy(instance) || r.receiver.Makes(volume) || r.guard != nil && r.guard.Stages(instance, volume)
}

// beforeRemoveVolume saves an outdated file of a volume that a kept copy or the next replica needs.
func (r *replicas) beforeRemoveVolume(v *cluster.Volume, place uint64, path string) error {
	if r.guard != nil {
		if err := r.guard.BeforeRemoveVolume(v, place); err != nil {
			return err
		}
	}
	r.receiver.KeepOldVolume(v, path)
	return nil
}

// beforeChange checks the disks of a stopped instance before they are moved, or one is extended.
func (r *replicas) beforeChange(ctx context.Context, id cluster.InstanceID, grows cluster.VolumeID) error {
	if r.guard == nil {
		return nil
	}
	return r.guard.BeforeChange(ctx, id, grows)
}

func (r *replicas) growDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, bytes int64, resize func() error) error {
	if r.sender == nil {
		return resize()
	}
	return r.sender.GrowDisk(ctx, id, disk, bytes, resize)
}

// checkedDisks is the source of a cold move. It refuses disks that were changed while their guest was off.
type checkedDisks struct {
	virt.Disks
	replicas *replicas
}

func (c checkedDisks) Export(ctx context.Context, id cluster.InstanceID, epoch uint64) ([]virt.ExportedDisk, error) {
	if err := c.replicas.beforeChange(ctx, id, ""); err != nil {
		return nil, err
	}
	return c.Disks.Export(ctx, id, epoch)
}

// ExportChanges passes on that call of virt.ChangeMover.
func (c checkedDisks) ExportChanges(ctx context.Context, id cluster.InstanceID) ([]byte, error) {
	if mover, ok := c.Disks.(virt.ChangeMover); ok {
		return mover.ExportChanges(ctx, id)
	}
	return nil, nil
}

// HandOver implements operate.Replicas.
func (r *replicas) HandOver(in *cluster.Instance) { r.receiver.HandOver(in) }

// TrackWrites implements operate.Replicas.
func (r *replicas) TrackWrites(ctx context.Context, in *cluster.Instance, headers virt.LUKSHeaders) error {
	if r.sender == nil {
		return virt.ErrUnsupported
	}
	return r.sender.TrackWrites(ctx, in, headers)
}

// SyncStopped implements operate.Replicas.
func (r *replicas) SyncStopped(ctx context.Context, in *cluster.Instance) bool {
	return r.sender != nil && r.sender.SyncStopped(ctx, in)
}

// RestartMirror implements volumes.Replicas.
func (r *replicas) RestartMirror(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, restart func(socket string) error) (bool, error) {
	if r.sender == nil {
		return false, nil
	}
	return r.sender.RestartMirror(ctx, id, disk, restart)
}

// BeginSwitch implements volumes.Replicas.
func (r *replicas) BeginSwitch(id cluster.InstanceID) (end func()) {
	if r.sender == nil {
		return func() {}
	}
	return r.sender.BeginSwitch(id)
}

// AfterSwitch implements volumes.Replicas.
func (r *replicas) AfterSwitch(ctx context.Context, id cluster.InstanceID) error {
	if r.sender == nil {
		return nil
	}
	return r.sender.AfterSwitch(ctx, id)
}

// CutSwap implements mirror.Swaps.
func (h *host) CutSwap(id cluster.InstanceID) { h.operations.loop.CutSwap(id) }

// busy tells whether disks of an instance are being made here.
func (h *host) busy(id cluster.InstanceID) bool {
	return h.operations.busy(id) || h.replicas.makes(id, "") || h.restores.Busy(id)
}
