package sim

import (
	"context"
	"fmt"
	"net"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var (
	_ virt.WriteTracker  = (*Driver)(nil)
	_ virt.ReplicaLinker = (*Driver)(nil)
)

// Refusers implements virt.WriteTracker.
func (d *Driver) Refusers(_ context.Context, _ cluster.InstanceID, disks []virt.DiskID, _ virt.LUKSHeaders) (map[virt.DiskID]func(context.Context) (net.Conn, error), error) {
	all := map[virt.DiskID]func(context.Context) (net.Conn, error){}
	for _, disk := range disks {
		all[disk] = d.Refuse
	}
	return all, nil
}

// TrackWrites implements virt.WriteTracker.
func (d *Driver) TrackWrites(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	if h, _ := d.Look(id); h.Domain.Power == virt.PowerRunning && !d.moveOf(id).Pivoted {
		return fmt.Errorf("track the writes of %s: %w", id, errIsOn)
	}
	return d.mirrorDisks(ctx, id, sockets, false)
}

// LinkReplica implements virt.ReplicaLinker.
func (d *Driver) LinkReplica(ctx context.Context, id cluster.InstanceID, one virt.ReplicaDisk, epoch uint64, minBytes int64) error {
	return d.do(ctx, OpMakeReplica, func() error {
		from, err := d.replicaFile(id, one)
		if err != nil {
			return fmt.Errorf("use the replica of disk %s of %s: %w", one.ID, id, err)
		}
		s := d.records[id].Storage
		f := s.Files[s.index(one.Epoch, one.ID)]
		f.Epoch, f.Bytes = epoch, max(f.Bytes, minBytes)
		return d.adopt(id, f, from)
	})
}
