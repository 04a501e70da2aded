package vmimport

import (
	"context"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/internal/sparse"
)

// SendStream copies a raw disk of a size, which can be read only in order, to a target that reads as
// zeros where it was not written. It uses only to.Write, so an interrupted copy cannot be continued.
func SendStream(ctx context.Context, disk io.Reader, size int64, to Target) error {
	writers, ctx := errgroup.WithContext(ctx)
	free := make(chan []byte, partsInFlight)
	for range partsInFlight {
		free <- newPart(size)
	}
	writers.Go(func() error {
		data, stream := make([]byte, 1<<20), newPart(size)
		for at := int64(0); at < size; {
			n, err := io.ReadFull(disk, data[:min(int64(len(data)), size-at)])
			if err != nil {
				return err
			}
			stream, at = sparse.Append(stream, data[:n], at), at+int64(n)
			if len(stream) >= partBytes || at == size && len(stream) > 0 {
				full := stream
				stream = <-free
				writers.Go(func() error {
					defer func() { free <- full[:0] }()
					return to.Write(ctx, full)
				})
			}
			if err := ctx.Err(); err != nil {
				return err
			}
		}
		return nil
	})
	return writers.Wait()
}

// newPart returns a buffer that need not grow for one part of a disk of a size.
func newPart(size int64) []byte { return make([]byte, 0, min(size, partBytes+partBytes/8)) }
