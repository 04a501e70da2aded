// Package sparse encodes parts of a disk without their blocks of zeros.
//
// A stream is a sequence of frames. Each has an offset of 8 bytes and a length of 4 bytes, both
// big-endian, and then that many bytes of data. If the highest bit of the length is set, no data
// follows, and the range becomes zeros.
package sparse

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

const (
	// maxFrame is the largest length of a frame.
	maxFrame = 1 << 20

	headerBytes = 12
	zeroFlag    = 1 << 31
	blockBytes  = 4 << 10
)

// ErrInvalid means that a stream is malformed, or does not fit its disk.
var ErrInvalid = errors.New("invalid disk data")

var zeros [blockBytes]byte

// Append adds the frames for data at an offset to a stream. It leaves out the blocks of zeros.
func Append(stream, data []byte, offset int64) []byte {
	isZero := func(at int) bool {
		block := data[at:min(at+blockBytes, len(data))]
		return bytes.Equal(block, zeros[:len(block)])
	}
	for start := 0; start < len(data); {
		end := start
		for end < len(data) && end-start < maxFrame && !isZero(end) {
			end = min(end+blockBytes, len(data))
		}
		if end == start {
			start += blockBytes
			continue
		}
		stream = appendHeader(stream, offset+int64(start), uint32(end-start))
		stream, start = append(stream, data[start:end]...), end
	}
	return stream
}

func appendHeader(stream []byte, offset int64, length uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(stream, uint64(offset)), length)
}

// Read calls write for each complete frame of a stream for a disk of size bytes. The data is valid
// only during the call.
func Read(stream io.Reader, size int64, write func(data []byte, offset int64) error) error {
	buffer := make([]byte, maxFrame)
	for {
		var header [headerBytes]byte
		if _, err := io.ReadFull(stream, header[:]); err == io.EOF {
			return nil
		} else if err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		offset, length := int64(binary.BigEndian.Uint64(header[:])), int64(binary.BigEndian.Uint32(header[8:]))
		zeroed := length&zeroFlag != 0
		length &^= zeroFlag
		if offset < 0 || length > maxFrame || offset > size-length {
			return fmt.Errorf("%w: %d bytes at offset %d do not fit a frame, or a disk of %d bytes", ErrInvalid, length, offset, size)
		}
		if zeroed {
			clear(buffer[:length])
		} else if _, err := io.ReadFull(stream, buffer[:length]); err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		if err := write(buffer[:length], offset); err != nil {
			return err
		}
	}
}
