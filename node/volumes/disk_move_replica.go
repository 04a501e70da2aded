package volumes

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/setaside"
	"github.com/kilonova/kilonova/virt"
)

// Replicas is this node's replication, as the move of a disk uses it. See mirror.Sender.
type Replicas interface {
	SyncStopped(ctx context.Context, in *cluster.Instance) bool
	RestartMirror(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, restart func(socket string) error) (bool, error)
	BeginSwitch(id cluster.InstanceID) (end func())
	AfterSwitch(ctx context.Context, id cluster.InstanceID) error
}

// mirror returns virt.DiskMove.Mirror. In a cluster that is being upgraded, no replica follows a move.
func (c *diskCopy) mirror() virt.MovedMirror {
	view, _ := c.loop.cfg.Cluster.Latest()
	if in, ok := view.Instance(c.instance); !ok || !view.Mirrors(in) || !view.AllKnow(cluster.CommandSet20) {
		return nil
	}
	return c
}

// Restart implements virt.MovedMirror.
func (c *diskCopy) Restart(ctx context.Context, restart func(socket string) error) (restarted bool, err error) {
	view, _ := c.loop.cfg.Cluster.Latest()
	if m, ok := view.DiskMove(c.id); ok && m.Run.Replica.Node != "" && c.loop.cfg.Replicas != nil {
		restarted, err = c.loop.cfg.Replicas.RestartMirror(ctx, c.instance, virt.DiskID(m.Disk), restart)
	}
	if !restarted && err == nil {
		err = c.GiveUp(ctx)
	}
	return restarted, err
}

// GiveUp implements virt.MovedMirror.
func (c *diskCopy) GiveUp(ctx context.Context) error {
	return c.commit(ctx, cluster.ReportDiskMove{State: cluster.DiskMoveCopying, Unmirrors: true})
}

// awaitReplica returns when the node of the server's replica has copied its file too, or will not.
func (c *diskCopy) awaitReplica(ctx context.Context) {
	for {
		view, changed := c.loop.cfg.Cluster.Latest()
		if m, ok := view.DiskMove(c.id); !ok || !m.AwaitsReplica() || !backoff.SleepOrWake(ctx, passEvery, changed) {
			return
		}
	}
}

// stoppedInSync reports whether the disks of a server that is off equal the replica that follows their move.
func (c *diskCopy) stoppedInSync(ctx context.Context) bool {
	view, _ := c.loop.cfg.Cluster.Latest()
	in, ok := view.Instance(c.instance)
	return ok && c.record.Run.Replica.Node != "" && c.loop.cfg.Replicas != nil && c.loop.cfg.Replicas.SyncStopped(ctx, in)
}

// pivotedInSync reports whether the mirrors of all the replica's disks can be started again without a copy.
func (w *diskMove) pivotedInSync() bool {
	driver, able := w.driver.(virt.MirroredMover)
	view, _ := w.loop.cfg.Cluster.Latest()
	in, ok := view.Instance(w.instance)
	return able && ok && w.loop.cfg.Replicas != nil && in.Replica != nil &&
		driver.MirrorsInSync(w.instance) == len(setaside.OwnDisksOf(in))+len(in.Replica.Volumes)
}
