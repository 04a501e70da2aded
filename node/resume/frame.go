package resume

import (
	"encoding/binary"
	"errors"
	"io"
	"sync"
)

// These sizes in bytes are part of the protocol.
const (
	headerSize = 21
	maxFrame   = 64 << 10 // with its header
	maxPayload = maxFrame - headerSize
	window     = 4 << 20   // a writer waits while this much is unread
	ackEvery   = 256 << 10 // a reader that sends nothing acknowledges after this much
)

// The kinds of frames. All but kindAck have a position in the stream, and are sent again after a move.
const (
	kindAck        = iota // the first frame on each carrier; its position is the number of moves so far
	kindData              // the only kind with a payload
	kindCloseWrite        // the sender writes no more
	kindClose             // the sender neither writes nor reads any more
)

var errProtocol = errors.New("received an invalid frame")

// frame is a header and a payload. The header has the kind (1 byte), the position (8), the position
// up to which the sender has read (8) and the payload's length (4). Positions count whole frames.
type frame []byte

func (f frame) kind() byte       { return f[0] }
func (f frame) position() uint64 { return binary.BigEndian.Uint64(f[1:]) }
func (f frame) ack() uint64      { return binary.BigEndian.Uint64(f[9:]) }
func (f frame) end() uint64      { return f.position() + uint64(len(f)) }

var largeFrames = sync.Pool{New: func() any { return new([maxFrame]byte) }}

func allocate(payload int) frame {
	if payload < maxFrame/2 {
		return make(frame, headerSize+payload)
	}
	return largeFrames.Get().(*[maxFrame]byte)[:headerSize+payload]
}

func (f frame) release() {
	if cap(f) == maxFrame {
		largeFrames.Put((*[maxFrame]byte)(f[:maxFrame]))
	}
}

func newFrame(kind byte, position, ack uint64, payload []byte) frame {
	f := allocate(len(payload))
	f[0] = kind
	binary.BigEndian.PutUint64(f[1:], position)
	binary.BigEndian.PutUint64(f[9:], ack)
	binary.BigEndian.PutUint32(f[17:], uint32(len(payload)))
	copy(f[headerSize:], payload)
	return f
}

func readFrame(r io.Reader) (frame, error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	kind, length := header[0], binary.BigEndian.Uint32(header[17:])
	if kind > kindClose || length > maxPayload || (kind == kindData) != (length > 0) {
		return nil, errProtocol
	}
	f := allocate(int(length))
	copy(f, header[:])
	_, err := io.ReadFull(r, f[headerSize:])
	return f, err
}
