package disk

import (
	"context"
	"io"

	"github.com/kilonova/kilonova/virt"
)

// maxSpanGap is the longest hole that is cheaper to read than another request to QEMU.
const maxSpanGap = 64 << 10

// spanReader reads extents that lie close together in one request, with the holes between them.
type spanReader struct{ io.ReaderAt }

// ReadBlock implements BlockReader.
func (r spanReader) ReadBlock(ctx context.Context, extents []virt.Extent, into []byte) error {
	buffer := blockBuffers.Get().(*[blockBytes]byte)
	defer blockBuffers.Put(buffer)
	for len(extents) > 0 {
		span, n := extents[0], 1
		for _, e := range extents[1:] {
			at := e.Offset - span.Offset
			if at-span.Length > maxSpanGap || at+e.Length > blockBytes {
				break
			}
			span.Length, n = at+e.Length, n+1
		}
		if err := readBlock(ctx, r.ReaderAt, []virt.Extent{span}, buffer[:span.Length]); err != nil {
			return err
		}
		for _, e := range extents[:n] {
			into = into[copy(into[:e.Length], buffer[e.Offset-span.Offset:]):]
		}
		extents = extents[n:]
	}
	return nil
}
