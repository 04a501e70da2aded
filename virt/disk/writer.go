package disk

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	// stallLimit ends a copy that makes no progress. Sources retry for less than that by themselves.
	stallLimit = 10 * time.Minute

	// flushEvery keeps a copy close to its disk. Otherwise the last sync would find all of it
	// unwritten, and a guest that syncs on the same disk would wait for it.
	flushEvery = 8 << 20

	// minHole is the shortest run of zeros between data that a copy leaves unallocated. Shorter holes
	// would only fragment the file.
	minHole = 64 << 10
)

// Writer writes to a new raw disk that no guest has. It is safe for concurrent use.
type Writer struct {
	KeepZeros bool // write zeros too, because they may replace earlier data

	disk      Device
	location  string // "": it is on another host
	encrypted bool
	sameKey   bool // as the source's container, so the holes of both read alike
}

// Device is what a Writer writes to. It must allow concurrent calls.
type Device interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Sync() error
}

// RemoteWriter returns a Writer that overwrites a disk on another host.
func RemoteWriter(d Device) *Writer { return &Writer{KeepZeros: true, disk: d} }

// OpenWriter opens a file or an RBD image, which is a LUKS container if secret is not nil. ctx
// limits only the call.
func OpenWriter(ctx context.Context, location string, secret []byte) (w *Writer, err error) {
	w = &Writer{KeepZeros: secret != nil, location: location, encrypted: secret != nil}
	if w.encrypted || IsRBD(location) {
		w.disk, err = nbd.Start(ctx, nbd.Source{Path: location, Format: string(Raw), Secret: secret}, true)
	} else {
		w.disk, err = os.OpenFile(location, os.O_RDWR, 0)
	}
	return w, err
}

// Close releases the disk. Writes that are under way fail.
func (w *Writer) Close() error { return w.disk.Close() }

// Fill durably writes a source to the disk, with the CopyOptions of ctx. It fails with ErrFull before
// it uses a file system's reserve, and with ErrTimeLimit after ten minutes without progress. It does
// not wait for a read or a write that hangs, so after an error one may still be under way.
func (w *Writer) Fill(ctx context.Context, from virt.ExportedDisk) error {
	ctx, cancel := context.WithCancelCause(ctx)
	f := &filling{Writer: w, total: Length(from.Extents), due: time.Now(), flushes: make(chan struct{}, 1)}
	f.options, _ = ctx.Value(optionsKey{}).(CopyOptions)
	f.stall = time.AfterFunc(stallLimit, func() { cancel(fmt.Errorf("%w: the copy made no progress for %s", ErrTimeLimit, stallLimit)) })
	err := abandon.On(ctx, func() error { return f.run(ctx, from) })
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	cancel(nil)
	f.mu.Lock() // No call of Progress outlasts the copy.
	defer f.mu.Unlock()
	f.stall.Stop()
	return err
}

// filling is one call of Fill.
type filling struct {
	*Writer
	options CopyOptions
	stall   *time.Timer
	flushes chan struct{}
	written atomic.Int64 // without the zeros that were skipped

	mu          sync.Mutex
	done, total int64
	due         time.Time // when the speed limit allows the next write
}

func (f *filling) run(ctx context.Context, from virt.ExportedDisk) error {
	var holes []virt.Extent
	if f.encrypted && !f.sameKey { // They would read as noise.
		f.total = divideUp(from.Bytes, sector) * sector
		at := int64(0)
		for _, e := range append(slices.Clip(from.Extents), virt.Extent{Offset: f.total}) {
			if e.Offset > at {
				holes = append(holes, virt.Extent{Offset: at, Length: e.Offset - at})
			}
			at = e.Offset + e.Length
		}
	}
	if _, err := f.advance(ctx, 0); err != nil {
		return err
	}
	target, isFile := f.disk.(*os.File)
	if source, ok := from.File.(*os.File); ok && isFile && clone(target, source, from.Bytes) {
		_, err := f.advance(ctx, f.total)
		return cmp.Or(err, f.disk.Sync())
	}
	if err := f.checkSpace(f.total); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return f.flush(ctx) })
	g.Go(func() error {
		defer close(f.flushes)
		write := func(p []byte, offset int64) error { return f.write(ctx, p, offset) }
		if err := transfer(ctx, from.File, from.Extents, write, isFile); err != nil {
			return err
		}
		return transfer(ctx, nil, holes, write, isFile)
	})
	return g.Wait()
}

// clone lets a new file share the blocks of another of so many bytes, where the file system can (ioctl_ficlone(2)).
func clone(to, from *os.File, bytes int64) bool {
	info, err := from.Stat()
	return err == nil && info.Size() == bytes && unix.IoctlFileClone(int(to.Fd()), int(from.Fd())) == nil
}

func (f *filling) checkSpace(bytes int64) error {
	if f.location == "" || IsRBD(f.location) || isDevice(f.location) { // Their storage refuses writes by itself.
		return nil
	}
	return checkFloor(f.location, bytes, f.options.Floor)
}

// flush syncs the disk whenever that is due, and at the end. Others may fill the disk meanwhile.
func (f *filling) flush(ctx context.Context) error {
	for range f.flushes {
		began := time.Now()
		if err := cmp.Or(f.disk.Sync(), f.checkSpace(0)); err != nil {
			return err
		}
		if f.options.Gentle {
			backoff.Sleep(ctx, time.Since(began))
		}
	}
	return f.disk.Sync()
}

// advance reports progress, and returns how long the speed limit wants the caller to wait.
func (f *filling) advance(ctx context.Context, bytes int64) (time.Duration, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	limit := f.options.BytesPerSecond
	if f.options.Speed != nil {
		limit = f.options.Speed()
	}
	if limit > 0 { // It makes up for at most a second of delay.
		f.due = time.Now().Add(max(time.Until(f.due), -time.Second) + time.Duration(float64(bytes)/float64(limit)*float64(time.Second)))
	}
	wait := max(0, time.Until(f.due))
	f.stall.Reset(wait + stallLimit)
	f.done = min(f.done+bytes, f.total)
	return wait, f.options.report(f.done, f.total)
}

// write skips runs of zeros unless they are to be kept.
func (f *filling) write(ctx context.Context, p []byte, offset int64) error {
	const page = 4096
	start := 0 // of what is neither written nor skipped
	for at := 0; at < len(p) && !f.KeepZeros; at += page {
		zeros := at
		for at+page <= len(p) && *(*[page]byte)(p[at:]) == [page]byte{} {
			at += page
		}
		if at-zeros < minHole && zeros > 0 && at < len(p) {
			continue
		}
		if err := f.writeData(ctx, p[start:zeros], offset+int64(start)); err != nil {
			return err
		}
		start = at
	}
	if err := f.writeData(ctx, p[start:], offset+int64(start)); err != nil {
		return err
	}
	wait, err := f.advance(ctx, int64(len(p)))
	if err == nil && wait > 0 {
		backoff.Sleep(ctx, wait)
	}
	return err
}

// writeData waits if the copy is two flushes ahead of the disk.
func (f *filling) writeData(ctx context.Context, p []byte, offset int64) error {
	n, err := f.disk.WriteAt(p, offset)
	if f.written.Add(int64(n))%flushEvery < int64(n) {
		select {
		case f.flushes <- struct{}{}:
		case <-ctx.Done():
		}
	}
	return err
}
