package nbd

import (
	"fmt"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// WriteAt implements io.WriterAt, for an export that is not read-only.
func (c *Client) WriteAt(p []byte, offset int64) (int, error) {
	for n := 0; n < len(p); {
		part := p[n:min(len(p), n+wire.MaxRequestBytes)]
		at := offset + int64(n)
		if err := c.do(wire.CmdWrite, uint32(len(part)), &request{offset: at, payload: part}); err != nil {
			return n, fmt.Errorf("write %d bytes at offset %d: %w", len(part), at, err)
		}
		n += len(part)
	}
	return len(p), nil
}

// WriteZeroes makes a range read as zeros. The server may free its space.
func (c *Client) WriteZeroes(offset, length int64) error {
	for end := offset + length; offset < end; offset += statusStep {
		part := min(end-offset, statusStep)
		if err := c.do(wire.CmdWriteZeroes, uint32(part), &request{offset: offset}); err != nil {
			return fmt.Errorf("zero %d bytes at offset %d: %w", part, offset, err)
		}
	}
	return nil
}

// Sync makes the writes that have returned durable.
func (c *Client) Sync() error { return c.do(wire.CmdFlush, 0, &request{}) }
