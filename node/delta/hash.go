package delta

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/virt"
)

const hashWorkers = 4

// hashedDisk computes the index of a local disk.
type hashedDisk struct {
	disk   Reader
	data   []virt.Extent // that later segments may need
	index  *repository.DiskIndex
	hashed func(bytes int64)
}

func (h *hashedDisk) size() int64 { return h.disk.Size() }
func (h *hashedDisk) close()      { h.disk.Close() }

func (h *hashedDisk) segment(ctx context.Context, number int64) (segment, error) {
	chunks := h.chunksWithData(number)
	g, ctx := errgroup.WithContext(ctx)
	for first := range min(hashWorkers, len(chunks)) {
		g.Go(func() error {
			buf := make([]byte, repository.ChunkSize)
			for i := first; i < len(chunks) && ctx.Err() == nil; i += hashWorkers {
				at := chunkExtent(chunks[i].Position, h.size())
				if n, err := h.disk.ReadAt(buf[:at.Length], at.Offset); int64(n) < at.Length {
					return fmt.Errorf("read the local disk at offset %d: %w", at.Offset, err)
				}
				chunks[i].Hash, _ = h.index.HashOf(buf[:at.Length])
				h.hashed(at.Length)
			}
			return ctx.Err()
		})
	}
	err := g.Wait()
	return segment{chunks: slices.DeleteFunc(chunks, func(c repository.Chunk) bool { return c.Hash == repository.Hash{} })}, err
}

// chunksWithData returns the chunks of a segment that may hold data, without their hashes.
func (h *hashedDisk) chunksWithData(number int64) (chunks []repository.Chunk) {
	first := number * repository.SegmentChunks
	for position := first; position < first+repository.SegmentChunks && position*repository.ChunkSize < h.size(); position++ {
		offset := position * repository.ChunkSize
		for len(h.data) > 0 && h.data[0].Offset+h.data[0].Length <= offset {
			h.data = h.data[1:]
		}
		if len(h.data) > 0 && h.data[0].Offset < offset+repository.ChunkSize {
			chunks = append(chunks, repository.Chunk{Position: position})
		}
	}
	return chunks
}

// chunkExtent returns the part of a disk that a chunk covers. Its length is not positive beyond the end.
func chunkExtent(position, diskSize int64) virt.Extent {
	offset := position * repository.ChunkSize
	return virt.Extent{Offset: offset, Length: min(repository.ChunkSize, diskSize-offset)}
}
