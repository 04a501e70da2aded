package libvirt

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
	"github.com/kilonova/kilonova/virt/nbdstream"
	"github.com/kilonova/kilonova/virt/resync"
)

// This file opens disks and replicas for package resync.

// localDisk is a file of this host behind a qemu-nbd. It implements resync.Device.
type localDisk struct {
	*nbd.Client
	server *served       // nil: others use it, too
	before virt.DiskMark // of the file, before it was opened
}

// unlocked returns the arguments with which qemu-nbd reads a file that a guest's QEMU may have locked.
func unlocked(which virt.DiskID, path, cache string) []string {
	options := fmt.Sprintf("driver=%s,file.driver=file,file.locking=off,%s", formatOf(which), nbd.FileOptions(path))
	return []string{"--read-only", "--cache=" + cache, "--image-opts", "--", options}
}

// openLocal gives a file to QEMU's user, and opens it with the given arguments of qemu-nbd.
func (d *Driver) openLocal(ctx context.Context, which virt.DiskID, path string, args []string) (localDisk, error) {
	j, err := d.jail(ctx)
	if err == nil {
		j, err = j.forFile(ctx, path, disk.Format(formatOf(which)))
	}
	if err != nil {
		return localDisk{}, err
	}
	return j.openLocal(ctx, path, args)
}

func (j jail) openLocal(ctx context.Context, path string, args []string) (l localDisk, err error) {
	if l.before, err = markOf(path); err != nil {
		return l, err
	}
	if l.server, err = serveNBD(ctx, j, args...); err != nil {
		return l, err
	}
	if l.Client, err = nbd.Connect(ctx, l.server.Conn, mirrorExport, ""); err != nil {
		l.server.Close()
	}
	return l, err
}

func (l localDisk) Close() error {
	if l.server != nil {
		defer l.server.Close()
	}
	return l.Client.Close()
}

func (l localDisk) ReadAt(p []byte, offset int64) (int, error) {
	return damaged(l.Client.ReadAt(p, offset))
}

func (l localDisk) WriteAt(p []byte, offset int64) (int, error) {
	return damaged(l.Client.WriteAt(p, offset))
}

func (l localDisk) DataWithin(ctx context.Context, within virt.Extent) ([]virt.Extent, error) {
	return damaged(l.Client.DataWithin(ctx, within))
}

// damaged makes an error that qemu-nbd has answered count as damage, except for a lack of memory.
func damaged[T any](result T, err error) (T, error) {
	if errors.Is(err, nbd.ErrServer) && !errors.Is(err, syscall.ENOMEM) {
		err = fmt.Errorf("%w: %w", virt.ErrDamaged, err)
	}
	return result, err
}

var _ virt.StoppedSender = (*Driver)(nil)

// OpenStopped implements virt.StoppedSender. An encrypted volume is sent as it is stored, with its header.
func (d *Driver) OpenStopped(ctx context.Context, id cluster.InstanceID, which virt.DiskID) (s virt.StoppedDisk, err error) {
	path, err := d.DiskFile(ctx, id, which)
	if err != nil {
		return nil, err
	}
	local, err := d.openLocal(ctx, which, path, unlocked(which, path, "writeback")) // That changes the file's mark.
	if err != nil {
		return nil, fmt.Errorf("open disk %s of %s: %w", which, id, err)
	}
	own := []virt.Extent{{Length: local.Size()}}
	if formatOf(which) == string(disk.QCOW2) {
		own, err = d.mapRanges(ctx, path, true)
	}
	if err == nil {
		s, err = resync.Stopped(ctx, local, own)
	}
	if after, markErr := markOf(path); err == nil && (markErr != nil || after != local.before) {
		err = errors.Join(markErr, errors.New("it was changed while it was being mapped"))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open disk %s of %s: %w", which, id, err), local.Close())
	}
	return s, nil
}

// ServeDifferences implements virt.Resyncer. It writes through the qemu-nbd of the replica's stream,
// so none of its writes can arrive after those of a later stream. They are not synced, because each sender
// flushes the replica's stream before it relies on them.
func (d *Driver) ServeDifferences(ctx context.Context, replica net.Conn) (net.Conn, error) {
	s, ok := replica.(*served)
	if !ok {
		return nil, errors.New("compare a replica: the stream is not one of this driver")
	}
	var client *nbd.Client
	conn, err := s.dialCached(ctx)
	if err == nil {
		client, err = nbd.Connect(ctx, conn, mirrorExport, "")
	}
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
	ctx, cancel := context.WithTimeout(d.lifetime, time.Second) // The guest may be waiting.
	defer cancel()
	version, err := ask(ctx, d.rpc, "get version", func(l *rpc.Libvirt) (uint64, error) { return l.ConnectGetVersion() })
	return nbdstream.Comparing(replica, differences, wanted, err == nil && int(version) < nudgedBefore.number())
}

// nudgedBefore is the first QEMU that is not known to ignore the chunks with which nbdstream hurries its NBD client.
var nudgedBefore = qemuVersion{10, 1, 0}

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
