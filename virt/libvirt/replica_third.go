package libvirt

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/kilonova/kilonova/internal/nbd"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/internal/nbdstream"
	"github.com/kilonova/kilonova/virt/internal/resync"
)

var _ virt.ReplicaForwarder = (*Driver)(nil)

// WatchWrites implements virt.ReplicaForwarder.
func (d *Driver) WatchWrites(replica net.Conn, w virt.WriteWatcher) {
	ctx, cancel := context.WithCancel(context.Background())
	writes := nbdstream.NewOpenWrites()
	replica.(*served).watch = &writeWatch{
		writes:  writes,
		written: func(ranges []virt.Extent) error { return w.Written(ctx, ranges) },
		end: func() {
			cancel()
			w.Ended(writes.Open())
		},
	}
}

// writeWatch connects a stream to its virt.WriteWatcher.
type writeWatch struct {
	writes  *nbdstream.OpenWrites
	written func([]virt.Extent) error
	end     func()
}

// Write passes requests to the program.
func (s *served) Write(p []byte) (int, error) {
	if s.watch != nil {
		if err := s.watch.writes.Asked(p); err != nil {
			return 0, err
		}
	}
	return s.Conn.Write(p)
}

// watchedDisk reports the writes of a stream for differences.
type watchedDisk struct {
	*nbd.Client
	watch *writeWatch // may be nil
}

func (d watchedDisk) WriteAt(p []byte, offset int64) (int, error) {
	n, err := d.Client.WriteAt(p, offset)
	if d.watch != nil { // A write that failed may have changed the disk, too.
		err = errors.Join(err, d.watch.written([]virt.Extent{{Offset: offset, Length: int64(len(p))}}))
	}
	return n, err
}

// OpenCopier implements virt.ReplicaForwarder. It reads through the qemu-nbd that writes the replica, so
// it sees every completed write. An encrypted volume is copied as it is stored, with its header.
func (d *Driver) OpenCopier(ctx context.Context, replica, third, differences net.Conn) (virt.ReplicaCopier, error) {
	from, err := replica.(*served).client(ctx)
	if err != nil {
		return nil, fmt.Errorf("open the replica: %w", err)
	}
	return resync.Copier(ctx, localDisk{Client: from}, third, differences)
}
