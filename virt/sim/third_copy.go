package sim

import (
	"context"
	"net"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/resync"
)

var _ virt.ReplicaForwarder = (*Driver)(nil)

// WatchWrites implements virt.ReplicaForwarder.
func (d *Driver) WatchWrites(replica net.Conn, w virt.WriteWatcher) {
	replica.(replicaConn).replica.watcher = w
}

// OpenCopier implements virt.ReplicaForwarder.
func (d *Driver) OpenCopier(ctx context.Context, replica, third, differences net.Conn) (virt.ReplicaCopier, error) {
	from := *replica.(replicaConn).replica.device
	from.ctx, from.cancel = context.WithCancel(from.ctx)
	return resync.Copier(ctx, borrowed{&from}, inTurns(third), differences)
}

// borrowed is a device whose file somebody else closes.
type borrowed struct{ *device }

func (b borrowed) Close() error {
	b.cancel()
	return nil
}
