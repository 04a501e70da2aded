package nbd

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// statusStep is the length of one block status request. It is a multiple of any block size.
const statusStep = 1 << 30

// maxExtents limits a list of extents to 4 MiB of memory.
const maxExtents = 1 << 18

// ExtentList collects ascending ranges. It bounds their number by merging the closest ones, so it
// may cover more than was added. The zero value is an empty list.
type ExtentList struct {
	Extents []virt.Extent
	gap     int64 // ranges that are at most this far apart are merged
}

// Add adds a range that does not begin before the last one.
func (l *ExtentList) Add(offset, length int64) {
	if length <= 0 {
		return
	}
	l.merge(virt.Extent{Offset: offset, Length: length})
	for len(l.Extents) > maxExtents {
		old := l.Extents
		l.Extents, l.gap = old[:0], max(2*l.gap, 4096)
		for _, e := range old {
			l.merge(e)
		}
	}
}

func (l *ExtentList) merge(e virt.Extent) {
	if n := len(l.Extents); n > 0 {
		if last := &l.Extents[n-1]; e.Offset <= last.Offset+last.Length+l.gap {
			last.Length = max(last.Length, e.Offset+e.Length-last.Offset)
			return
		}
	}
	l.Extents = append(l.Extents, e)
}

// Split returns the beginning of some ranges, up to a total length, and the rest.
func Split(ranges []virt.Extent, bytes int64) (first, rest []virt.Extent) {
	for i, e := range ranges {
		if bytes == 0 {
			return first, ranges[i:]
		} else if e.Length > bytes {
			cut := virt.Extent{Offset: e.Offset + bytes, Length: e.Length - bytes}
			return append(first, virt.Extent{Offset: e.Offset, Length: bytes}), append([]virt.Extent{cut}, ranges[i+1:]...)
		}
		first, bytes = append(first, e), bytes-e.Length
	}
	return first, nil
}

// AddFile adds the ranges of a file's first size bytes that are not holes. It moves the file's position.
func (l *ExtentList) AddFile(ctx context.Context, f *os.File, size int64) error {
	for at := int64(0); at < size && ctx.Err() == nil; {
		start, err := f.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break
		}
		if err == nil {
			at, err = f.Seek(start, unix.SEEK_HOLE)
		}
		if err != nil {
			return fmt.Errorf("find data and holes: %w", err)
		}
		l.Add(start, min(at, size)-start)
	}
	return ctx.Err()
}

// Data returns the ranges that may hold data, ascending. The rest reads as zeros. If ctx ends first,
// the client is closed.
func (c *Client) Data(ctx context.Context) ([]virt.Extent, error) {
	return c.OverlayData(ctx, []virt.Extent{{Length: c.size}})
}

// OverlayData is Data for a server that describes only the top layer of an image. A hole that is
// not known to be zero then shows the backing file, whose data ranges the caller gives.
func (c *Client) OverlayData(ctx context.Context, backing []virt.Extent) ([]virt.Extent, error) {
	return c.data(ctx, virt.Extent{Length: c.size}, backing)
}

// DataWithin is Data for one range of the export.
func (c *Client) DataWithin(ctx context.Context, within virt.Extent) ([]virt.Extent, error) {
	return c.data(ctx, within, []virt.Extent{within})
}

func (c *Client) data(ctx context.Context, within virt.Extent, backing []virt.Extent) ([]virt.Extent, error) {
	var list ExtentList
	if _, ok := c.contexts[contextAllocation]; !ok {
		list.Add(within.Offset, within.Length)
		return list.Extents, nil
	}
	err := c.walk(ctx, contextAllocation, within, func(start, end int64, flags uint32) {
		switch flags & (stateHole | stateZero) {
		case 0:
			list.Add(start, end-start)
		case stateHole:
			for len(backing) > 0 && backing[0].Offset+backing[0].Length <= start {
				backing = backing[1:]
			}
			for i := 0; i < len(backing) && backing[i].Offset < end; i++ {
				from := max(start, backing[i].Offset)
				list.Add(from, min(end, backing[i].Offset+backing[i].Length)-from)
			}
		}
	})
	return list.Extents, err
}

// Changed returns the ranges that are marked in the dirty bitmap that was given to Dial, ascending.
// If ctx ends first, the client is closed.
func (c *Client) Changed(ctx context.Context, bitmap string) ([]virt.Extent, error) {
	var list ExtentList
	err := c.EachChanged(ctx, bitmap, func(e virt.Extent) { list.Add(e.Offset, e.Length) })
	return list.Extents, err
}

// EachChanged is Changed for a caller that needs the exact ranges, however many they are.
func (c *Client) EachChanged(ctx context.Context, bitmap string, visit func(virt.Extent)) error {
	return c.walk(ctx, contextBitmap+bitmap, virt.Extent{Length: c.size}, func(start, end int64, flags uint32) {
		if flags&stateDirty != 0 {
			visit(virt.Extent{Offset: start, Length: end - start})
		}
	})
}

// walk visits the extents of a metadata context in ascending order.
func (c *Client) walk(ctx context.Context, name string, within virt.Extent, visit func(start, end int64, flags uint32)) error {
	id, ok := c.contexts[name]
	if !ok {
		return fmt.Errorf("the NBD server does not offer the metadata context %q", name)
	}
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	for at, end := within.Offset, within.Offset+within.Length; at < end; {
		r := &request{offset: at, status: map[uint32][]byte{}}
		err := c.do(wire.CmdBlockStatus, uint32(min(statusStep, end-at)), r)
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		for d := r.status[id]; err == nil && len(d) >= 8 && at < end; d = d[8:] {
			length := min(int64(be.Uint32(d)), end-at)
			visit(at, at+length, be.Uint32(d[4:]))
			at += length
		}
		if err == nil && at == r.offset {
			err = errProtocol
		}
		if err != nil {
			return fmt.Errorf("read block status at offset %d: %w", r.offset, err)
		}
	}
	return nil
}
