package disk

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/virt"
)

// A source is read in blocks, several at a time. That hides the time between asking and answering.
const (
	blockBytes     = 2 << 20
	blockExtents   = 512
	blocksInFlight = 8
)

// Pusher is a source that copies itself faster than it can be read in order. A copy prefers it.
type Pusher interface {
	// PushTo writes the source's extents to w, concurrently and in any order. It returns
	// errors.ErrUnsupported, without writing, if it cannot.
	PushTo(ctx context.Context, w io.WriterAt) error
}

// BlockReader is a source that reads many extents in one request, such as a disk on another node.
type BlockReader interface {
	// ReadBlock reads extents, one after the other, into a buffer of their length.
	ReadBlock(ctx context.Context, extents []virt.Extent, into []byte) error
}

// writerFunc is an io.WriterAt that writes all or fails.
type writerFunc func(p []byte, offset int64) error

func (f writerFunc) WriteAt(p []byte, offset int64) (int, error) {
	if err := f(p, offset); err != nil {
		return 0, err
	}
	return len(p), nil
}

// blocks divides extents into lists of at most size bytes and count extents.
func blocks(extents []virt.Extent, size int64, count int) iter.Seq[[]virt.Extent] {
	return func(yield func([]virt.Extent) bool) {
		block, left := []virt.Extent(nil), size
		for i, e := range extents {
			for e.Length > 0 {
				n := min(e.Length, left)
				block = append(block, virt.Extent{Offset: e.Offset, Length: n})
				e.Offset, e.Length, left = e.Offset+n, e.Length-n, left-n
				if left == 0 || len(block) == count || e.Length == 0 && i == len(extents)-1 {
					if !yield(block) {
						return
					}
					block, left = nil, size
				}
			}
		}
	}
}

// eachExtent calls f with the part of a block's data that belongs to each of its extents.
func eachExtent(block []virt.Extent, data []byte, f writerFunc) error {
	for _, e := range block {
		if err := f(data[:e.Length], e.Offset); err != nil {
			return err
		}
		data = data[e.Length:]
	}
	return nil
}

var blockBuffers = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// transfer passes the extents of a source to write, in the fastest way that the source has. A nil
// source has zeros. inOrder keeps a file from being fragmented; otherwise writes overlap, too.
func transfer(parent context.Context, from io.ReaderAt, extents []virt.Extent, write writerFunc, inOrder bool) error {
	if p, ok := from.(Pusher); ok {
		if err := p.PushTo(parent, write); err != errors.ErrUnsupported {
			return err
		}
	}
	g, ctx := errgroup.WithContext(parent)
	g.SetLimit(blocksInFlight)
	var last chan struct{}
	for block := range blocks(extents, blockBytes, blockExtents) {
		if ctx.Err() != nil {
			break
		}
		previous, done := last, make(chan struct{})
		last = done
		g.Go(func() error {
			defer close(done)
			buffer := blockBuffers.Get().(*[blockBytes]byte)
			defer blockBuffers.Put(buffer)
			if err := readBlock(ctx, from, block, buffer[:Length(block)]); err != nil {
				return err
			}
			if inOrder && previous != nil {
				<-previous
			}
			return eachExtent(block, buffer[:], write)
		})
	}
	return cmp.Or(g.Wait(), parent.Err())
}

func readBlock(ctx context.Context, from io.ReaderAt, block []virt.Extent, into []byte) error {
	switch from := from.(type) {
	case nil:
		clear(into)
		return nil
	case BlockReader:
		return from.ReadBlock(ctx, block, into)
	}
	return eachExtent(block, into, func(p []byte, offset int64) error {
		n, err := from.ReadAt(p, offset)
		if err != nil && err != io.EOF {
			return err
		} else if n < len(p) {
			return io.ErrUnexpectedEOF
		}
		return ctx.Err()
	})
}
