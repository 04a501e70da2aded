package delta

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/internal/backup/repository"
)

// ErrUnreadable says that a comparison failed at the local disk, and not at the backup.
var ErrUnreadable = errors.New("the local disk cannot be read")

// Comparison is the result of Compare.
type Comparison struct {
	Next    int64 // where to continue, or where the first chunk that differs begins
	Read    int64
	Differs bool
	Done    bool
}

// Compare compares a local disk with a disk of a backup, from an offset that is 0 or that it has returned. It
// stops after it has read limit bytes, and at the end of a segment. It does not read holes, nor what lies beyond
// the backup's disk.
func Compare(ctx context.Context, index *repository.DiskIndex, local Reader, offset, limit int64) (c Comparison, err error) {
	size, number := index.Size(), offset/segmentBytes
	if local.Size() < size {
		return Comparison{Next: local.Size(), Differs: true}, nil
	}
	saved, err := index.Chunks(ctx, number)
	if err != nil {
		return c, err
	}
	want := map[int64]repository.Hash{}
	for _, chunk := range saved {
		want[chunk.Position] = chunk.Hash
	}
	data, err := local.Data(ctx)
	if err != nil {
		return c, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	stored := map[int64]bool{}
	for _, chunk := range (&hashedDisk{disk: local, data: data}).chunksWithData(number) {
		stored[chunk.Position] = true
	}
	buf, end := make([]byte, repository.ChunkSize), min(size, (number+1)*segmentBytes)
	for c.Next = offset; c.Next < end && c.Read < limit && ctx.Err() == nil; c.Next += repository.ChunkSize {
		var have repository.Hash
		position := c.Next / repository.ChunkSize
		if at := chunkExtent(position, size); stored[position] {
			if n, err := local.ReadAt(buf[:at.Length], at.Offset); int64(n) < at.Length {
				return c, fmt.Errorf("%w at offset %d: %w", ErrUnreadable, at.Offset, err)
			}
			have, _ = index.HashOf(buf[:at.Length])
			c.Read += at.Length
		}
		if c.Differs = have != want[position]; c.Differs {
			return c, nil
		}
	}
	c.Done = c.Next >= size
	return c, ctx.Err()
}
