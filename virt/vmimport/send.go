package vmimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"

	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/virt"
)

// An interrupted Send repeats at most checkpointBytes and the parts that were in flight.
const (
	readBytes       = 4 << 20
	partBytes       = 12 << 20
	partsInFlight   = 4
	checkpointBytes = 128 << 20
)

// Target receives a disk.
type Target struct {
	// Write stores a stream of package sparse durably. It is called concurrently.
	Write func(ctx context.Context, stream []byte) error

	// Hashes returns sparse.Hash of ranges of the target. It is called concurrently, and only for a
	// content from Differing.
	Hashes func(ctx context.Context, ranges []sparse.ByteRange) ([]byte, error)

	// Checkpoint records that all data below an offset has been written.
	Checkpoint func(ctx context.Context, offset int64) error

	// Progress is told how many more bytes of the source have been handled.
	Progress func(bytes int64)
}

// part is the ranges that are sent in one request.
type part struct {
	ranges []virt.Extent
	bytes  int64
	sent   chan error
}

// Remaining returns how many bytes of a disk from an offset on may hold data.
func (c *Content) Remaining(from int64) (bytes int64) {
	for _, e := range c.Data {
		bytes += max(0, e.Offset+e.Length-max(e.Offset, from))
	}
	return bytes
}

// parts divides the data from an offset on.
func (c *Content) parts(from int64) iter.Seq[*part] {
	return func(yield func(*part) bool) {
		p := &part{}
		for _, e := range c.Data {
			for at, end := max(e.Offset, from), e.Offset+e.Length; at < end; {
				n := min(end-at, readBytes, partBytes-p.bytes)
				p.ranges, p.bytes, at = append(p.ranges, virt.Extent{Offset: at, Length: n}), p.bytes+n, at+n
				if p.bytes == partBytes {
					if !yield(p) {
						return
					}
					p = &part{}
				}
			}
		}
		if p.bytes > 0 {
			yield(p)
		}
	}
}

// Send copies a disk from an offset on to a target that reads as zeros where it was not written.
func (c *Content) Send(ctx context.Context, from int64, to Target) error {
	var senders sync.WaitGroup
	defer senders.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		inFlight   []*part
		unrecorded int64
		buffers    [partsInFlight]struct{ read, stream []byte }
	)
	awaitOldest := func() error {
		p := inFlight[0]
		if err := <-p.sent; err != nil {
			return err
		}
		inFlight = inFlight[1:]
		to.Progress(p.bytes)
		if unrecorded += p.bytes; unrecorded < checkpointBytes {
			return nil
		}
		last := p.ranges[len(p.ranges)-1]
		unrecorded = 0
		return to.Checkpoint(ctx, last.Offset+last.Length)
	}
	turn := 0
	for p := range c.parts(from) {
		if len(inFlight) == partsInFlight {
			if err := awaitOldest(); err != nil {
				return err
			}
		}
		b := &buffers[turn%partsInFlight]
		if turn++; b.read == nil {
			b.read, b.stream = make([]byte, readBytes), make([]byte, 0, partBytes+partBytes/16)
		}
		p.sent, inFlight = make(chan error, 1), append(inFlight, p)
		senders.Go(func() { p.sent <- c.sendPart(ctx, p, b.read, b.stream, to) })
	}
	for len(inFlight) > 0 {
		if err := awaitOldest(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Content) sendPart(ctx context.Context, p *part, buffer, stream []byte, to Target) error {
	encode, err := c.encoder(ctx, p, to)
	if err != nil {
		return err
	}
	for _, e := range p.ranges {
		if err := ctx.Err(); err != nil {
			return err
		}
		data := buffer[:e.Length]
		if n, err := c.ReadAt(data, e.Offset); n < len(data) || err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read the source at offset %d: %w", e.Offset, cmp.Or(err, io.ErrUnexpectedEOF))
		}
		stream = encode(stream, data, e.Offset)
	}
	if len(stream) == 0 {
		return nil
	}
	return to.Write(ctx, stream)
}
