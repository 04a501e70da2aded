package blockdiff

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Remote is a file on another node.
type Remote interface {
	io.ReaderAt
	disk.BlockReader

	// Describe calls Sender.Describe there.
	Describe(ctx context.Context, extents []virt.Extent) ([]byte, error)
}

// Receiver is a source for disk.Copy that reads a remote file.
type Receiver struct {
	Remote
	Similar []io.ReaderAt // disks as a guest sees them, the most similar first
}

// wanted is a block whose data is still missing.
type wanted struct {
	virt.Extent
	guest int64
	sum   [sha256.Size]byte
	into  []byte
}

// ReadBlock implements disk.BlockReader.
func (r Receiver) ReadBlock(ctx context.Context, extents []virt.Extent, into []byte) error {
	description, err := r.Describe(ctx, extents)
	if err != nil {
		return err
	}
	missing, err := decode(description, extents, into)
	if err != nil {
		return fmt.Errorf("read the description of disk blocks: %w", err)
	}
	for _, similar := range r.Similar {
		missing = takeFrom(similar, missing)
	}
	if len(missing) == 0 {
		return nil
	}
	var parts []virt.Extent
	for _, b := range missing {
		if last := len(parts) - 1; last >= 0 && parts[last].Offset+parts[last].Length == b.Offset {
			parts[last].Length += b.Length
		} else {
			parts = append(parts, b.Extent)
		}
	}
	data := make([]byte, disk.Length(parts))
	if err := r.Remote.ReadBlock(ctx, parts, data); err != nil {
		return err
	}
	for _, b := range missing {
		data = data[copy(b.into, data):]
	}
	return nil
}

// decode fills in the blocks that a description includes, and returns the others.
func decode(description []byte, extents []virt.Extent, into []byte) (missing []wanted, err error) {
	r, err := gzip.NewReader(bytes.NewReader(description))
	if err != nil {
		return nil, err
	}
	for e := range blocks(extents) {
		b := wanted{Extent: e, into: into[:e.Length]}
		into = into[e.Length:]
		switch err = binary.Read(r, binary.BigEndian, &b.guest); {
		case err != nil:
		case b.guest == inline:
			_, err = io.ReadFull(r, b.into)
		default:
			_, err = io.ReadFull(r, b.sum[:])
			missing = append(missing, b)
		}
		if err != nil {
			return nil, err
		}
	}
	if _, err := io.ReadFull(r, make([]byte, 1)); err != io.EOF { // The end of the stream has its checksum.
		return nil, cmp.Or(err, errors.New("it has too many blocks"))
	}
	return missing, nil
}

// takeFrom fills in the blocks that a disk has, and returns the others. It reads neighbours together.
func takeFrom(similar io.ReaderAt, all []wanted) (missing []wanted) {
	for len(all) > 0 {
		first, n, length := all[0], 1, all[0].Length
		for ; n < len(all) && all[n].Offset == first.Offset+length && all[n].guest == first.guest+length; n++ {
			length += all[n].Length
		}
		_, _ = similar.ReadAt(first.into[:length], first.guest) // Only the hashes decide.
		for _, b := range all[:n] {
			if sha256.Sum256(b.into) != b.sum {
				missing = append(missing, b)
			}
		}
		all = all[n:]
	}
	return missing
}
