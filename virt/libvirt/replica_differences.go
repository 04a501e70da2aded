package libvirt

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/kilonova/kilonova/virt/internal/nbdstream"
	"github.com/kilonova/kilonova/virt/internal/resync"
)

// ServeDifferences implements virt.Resyncer. It writes through the qemu-nbd of the replica's stream,
// so none of its writes can arrive after those of a later stream.
func (d *Driver) ServeDifferences(ctx context.Context, replica net.Conn) (net.Conn, error) {
	s, ok := replica.(*served)
	if !ok {
		return nil, errors.New("compare a replica: the stream is not one of this driver")
	}
	client, err := s.client(ctx)
	if err != nil {
		return nil, fmt.Errorf("compare a replica: %w", err)
	}
	near, far := net.Pipe()
	go func() {
		<-s.done
		far.Close()
	}()
	go func() {
		defer far.Close()
		defer client.Close()
		d.log.Debug("replica comparison ended", "err", resync.ServeDifferences(far, watchedDisk{client, s.watch}))
	}()
	return near, nil
}

// SendDifferences implements virt.Resyncer. QEMU never has two overlapping writes in flight to a
// mirror's target, so a range does not change between its comparison and its write.
func (d *Driver) SendDifferences(replica, differences net.Conn, wanted func() bool) net.Conn {
	return nbdstream.Comparing(replica, differences, wanted)
}
