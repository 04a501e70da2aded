package sim

import (
	"context"
	"errors"
	"net"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/resync"
)

var (
	_ virt.StoppedSender = (*Driver)(nil)
	_ virt.MirrorPacer   = (*Driver)(nil)
	_ virt.MirrorGrower  = (*Driver)(nil)
)

// OpenStopped implements virt.StoppedSender.
func (d *Driver) OpenStopped(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) (virt.StoppedDisk, error) {
	local, err := d.openDomainDisk(context.WithoutCancel(ctx), id, disk, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, local.cancel)
	s, err := resync.Stopped(ctx, local, []virt.Extent{{Length: local.Size()}})
	if stop(); err != nil {
		return nil, errors.Join(err, local.Close())
	}
	return stoppedDisk{s}, nil
}

type stoppedDisk struct{ virt.StoppedDisk }

func (s stoppedDisk) Send(ctx context.Context, replica, differences net.Conn) error {
	return s.StoppedDisk.Send(ctx, inTurns(replica), differences)
}

// PaceMirrors implements virt.MirrorPacer.
func (d *Driver) PaceMirrors(ctx context.Context, id cluster.InstanceID, bytesPerSecond int64) (int64, error) {
	return act(ctx, d, OpMirrored, func() (left int64, err error) {
		copying := int64(0)
		for _, m := range d.mirrors[id] {
			if left += disk.Length(m.dirty); len(m.dirty) > 0 {
				copying++
			}
		}
		for _, m := range d.mirrors[id] {
			m.speed = bytesPerSecond / max(copying, 1)
		}
		return left, nil
	})
}

// GrowMirrored implements virt.MirrorGrower.
func (d *Driver) GrowMirrored(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, bytes int64, socket string) error {
	return d.WhileInSync(ctx, id, []virt.DiskID{disk}, func() error {
		if err := errors.Join(d.EndDiskMirror(ctx, id, disk), d.ResizeDisk(ctx, id, disk, bytes)); err != nil {
			return err
		}
		return d.mirrorDisk(ctx, id, disk, socket, false)
	})
}

// GrowReplica implements virt.MirrorGrower.
func (d *Driver) GrowReplica(ctx context.Context, id cluster.InstanceID, one virt.ReplicaDisk, bytes int64) error {
	return d.do(ctx, OpMakeReplica, func() error {
		if _, err := d.replicaFile(id, one); err != nil {
			return err
		}
		r := d.records[id]
		f := r.Storage.Files[r.Storage.index(one.Epoch, one.ID)]
		f.Bytes = max(f.Bytes, bytes)
		r.Storage.put(f)
		return d.put(id, r)
	})
}
