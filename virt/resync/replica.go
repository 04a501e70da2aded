package resync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	// Export is the name of a replica's disk in its NBD stream.
	Export = "root"

	copiesAtOnce = 16 // how many requests qemu-nbd serves for one client
)

// remote is a copy on another host. WriteAt sends only the blocks that differ.
type remote struct {
	*nbd.Client
	write func(data []byte, offset int64) error
}

// connect opens the other copy of a local disk. The error wraps mismatch if their sizes differ.
func connect(ctx context.Context, local Device, replica, differences net.Conn, mismatch error) (remote, error) {
	client, err := nbd.Connect(ctx, replica, Export, "")
	if err == nil && client.Size() != local.Size() {
		err = errors.Join(fmt.Errorf("%w: the disk has %d bytes, and its copy %d", mismatch, local.Size(), client.Size()), client.Close())
	}
	return remote{client, Writer(differences)}, err
}

func (r remote) WriteAt(p []byte, offset int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if err := r.write(p, offset); err != nil {
		return 0, err
	}
	return len(p), nil
}

// stopped implements virt.StoppedDisk.
type stopped struct {
	Device
	job job
}

// Stopped returns the first copy of ranges of a disk, and closes the disk with it.
func Stopped(ctx context.Context, local Device, ranges []virt.Extent) (virt.StoppedDisk, error) {
	data, err := local.DataWithin(ctx, virt.Extent{Length: local.Size()})
	s := &stopped{Device: local, job: job{zeros: Intersect(ranges, gaps(data, local.Size())), data: Intersect(ranges, data)}}
	s.job.from = s
	s.job.left.Store(disk.Length(s.job.data) + int64(len(s.job.zeros))*smallWrite)
	return s, err
}

// ReadAt counts every error as damage, because a build cannot open its disk again.
func (s *stopped) ReadAt(p []byte, offset int64) (int, error) {
	n, err := s.Device.ReadAt(p, offset)
	if err != nil && !errors.Is(err, virt.ErrDamaged) {
		err = fmt.Errorf("%w: %w", virt.ErrDamaged, err)
	}
	return n, err
}

func (s *stopped) Left() int64 { return s.job.left.Load() }

func (s *stopped) Send(ctx context.Context, replica, differences net.Conn) error {
	to, err := connect(ctx, s, replica, differences, virt.ErrUnsupported)
	if err != nil {
		return err
	}
	defer to.Close()
	return s.job.run(ctx, to)
}

// Send durably copies ascending ranges of a local disk to its replica. The error is virt.ErrNotFound if
// their sizes differ.
func Send(ctx context.Context, local Device, ranges []virt.Extent, replica, differences net.Conn) error {
	to, err := connect(ctx, local, replica, differences, virt.ErrNotFound)
	if err != nil {
		return err
	}
	defer to.Close()
	return repair(ctx, local, to, ranges)
}

// Fetch is Send in the other direction.
func Fetch(ctx context.Context, local Device, ranges []virt.Extent, replica net.Conn) error {
	from, err := connect(ctx, local, replica, nil, virt.ErrNotFound)
	if err != nil {
		return err
	}
	defer from.Close()
	return repair(ctx, from, patched{local}, ranges)
}

func repair(ctx context.Context, from, to Device, ranges []virt.Extent) error {
	ranges, err := used(ctx, ranges, from, to)
	if err != nil {
		return err
	}
	return (&job{from: from, data: ranges}).run(ctx, to)
}

// patched writes only the blocks that differ, so that the others stay unallocated or shared.
type patched struct{ Device }

func (d patched) WriteAt(p []byte, offset int64) (int, error) {
	have := make([]byte, len(p))
	if _, err := d.ReadAt(have, offset); err != nil {
		return 0, err
	}
	for at := 0; at < len(p); at += smallWrite {
		if end := min(at+smallWrite, len(p)); !bytes.Equal(have[at:end], p[at:end]) {
			if _, err := d.Device.WriteAt(p[at:end], offset+int64(at)); err != nil {
				return at, err
			}
		}
	}
	return len(p), nil
}

// Read returns an error unless ascending ranges of a disk can be read.
func Read(ctx context.Context, local Device, ranges []virt.Extent) error {
	ranges, err := used(ctx, ranges, local)
	if err != nil {
		return err
	}
	return eachPiece(ctx, local, ranges, func([]byte, int64) error { return nil })
}

// eachPiece reads ranges of a disk, up to its end, and gives them to concurrent calls of use.
func eachPiece(ctx context.Context, from Device, ranges []virt.Extent, use func(data []byte, offset int64) error) error {
	group, failed := errgroup.WithContext(ctx)
	group.SetLimit(copiesAtOnce)
	for _, e := range ranges {
		for at, end := e.Offset, min(e.Offset+e.Length, from.Size()); at < end && failed.Err() == nil; at += pieceBytes {
			offset, data := at, make([]byte, min(pieceBytes, end-at))
			group.Go(func() error {
				if _, err := from.ReadAt(data, offset); err != nil {
					return err
				}
				return use(data, offset)
			})
		}
	}
	return errors.Join(group.Wait(), ctx.Err())
}

// copier implements virt.ReplicaCopier.
type copier struct {
	from Device
	to   remote
}

// Copier connects a replica to its third copy. It closes the replica's device at the end, or if it fails.
func Copier(ctx context.Context, replica Device, third, differences net.Conn) (virt.ReplicaCopier, error) {
	to, err := connect(ctx, replica, third, differences, virt.ErrUnsupported)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open the third copy: %w", err), replica.Close())
	}
	return copier{replica, to}, nil
}

func (c copier) Close() error { return errors.Join(c.from.Close(), c.to.Close()) }

func (c copier) Used(ctx context.Context) ([]virt.Extent, error) {
	return used(ctx, []virt.Extent{{Length: c.from.Size()}}, c.from, c.to)
}

// Copy is on the path of a guest's write. It needs no flush, because the other host syncs each request.
func (c copier) Copy(ranges []virt.Extent) error {
	return eachPiece(context.Background(), c.from, ranges, func(data []byte, offset int64) error {
		if bytes.Count(data, []byte{0}) == len(data) {
			return c.to.WriteZeroes(offset, int64(len(data)))
		}
		_, err := c.to.Client.WriteAt(data, offset)
		return err
	})
}

func (c copier) Patch(ranges []virt.Extent) error {
	j := job{from: c.from}
	for _, e := range ranges {
		j.data = append(j.data, Intersect([]virt.Extent{e}, []virt.Extent{{Length: c.from.Size()}})...)
	}
	return j.run(context.Background(), c.to)
}
