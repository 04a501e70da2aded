package nbd

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/virt"
)

const (
	// statusStep is the length of one block status request. It is a multiple of any block size.
	statusStep = 1 << 30

	// maxExtents limits a list of extents to 4 MiB of memory.
	maxExtents = 1 << 18
)

// Data returns the ranges that may hold data, ascending. The rest reads as zeros. If ctx ends first,
// the client is closed.
func (c *Client) Data(ctx context.Context) ([]virt.Extent, error) {
	if _, ok := c.contexts[contextAllocation]; !ok {
		var all extentList
		all.add(0, c.size)
		return all.extents, nil
	}
	// A hole without the zero flag may show the data of a backing file.
	return c.extents(ctx, contextAllocation, func(flags uint32) bool { return flags&stateZero == 0 })
}

// Changed returns the ranges that are marked in the dirty bitmap that was given to Dial, ascending.
// If ctx ends first, the client is closed.
func (c *Client) Changed(ctx context.Context, bitmap string) ([]virt.Extent, error) {
	return c.extents(ctx, contextBitmap+bitmap, func(flags uint32) bool { return flags&stateDirty != 0 })
}

// extents lists the ranges whose flags in a metadata context match.
func (c *Client) extents(ctx context.Context, name string, match func(flags uint32) bool) ([]virt.Extent, error) {
	id, ok := c.contexts[name]
	if !ok {
		return nil, fmt.Errorf("the NBD server does not offer the metadata context %q", name)
	}
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	var list extentList
	for at := int64(0); at < c.size; {
		r := &request{offset: at, status: map[uint32][]byte{}}
		err := c.do(cmdBlockStatus, uint32(min(statusStep, c.size-at)), r)
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		for d := r.status[id]; err == nil && len(d) >= 8 && at < c.size; d = d[8:] {
			length := min(int64(be.Uint32(d)), c.size-at)
			if match(be.Uint32(d[4:])) {
				list.add(at, length)
			}
			at += length
		}
		if err == nil && at == r.offset {
			err = errProtocol
		}
		if err != nil {
			return nil, fmt.Errorf("read block status at offset %d: %w", r.offset, err)
		}
	}
	return list.extents, nil
}

// extentList collects ascending ranges. It stays within maxExtents by merging the closest ones, so
// it may cover more than was added.
type extentList struct {
	extents []virt.Extent
	gap     int64 // ranges that are at most this far apart are merged
}

func (l *extentList) add(offset, length int64) {
	if length <= 0 {
		return
	}
	l.merge(virt.Extent{Offset: offset, Length: length})
	for len(l.extents) > maxExtents {
		old := l.extents
		l.extents, l.gap = old[:0], max(2*l.gap, 4096)
		for _, e := range old {
			l.merge(e)
		}
	}
}

func (l *extentList) merge(e virt.Extent) {
	if n := len(l.extents); n > 0 {
		if last := &l.extents[n-1]; e.Offset <= last.Offset+last.Length+l.gap {
			last.Length = max(last.Length, e.Offset+e.Length-last.Offset)
			return
		}
	}
	l.extents = append(l.extents, e)
}
