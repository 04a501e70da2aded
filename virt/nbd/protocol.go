package nbd

import (
	"encoding/binary"
	"fmt"
	"io"
)

var be = binary.BigEndian

const maxOptionBytes = 64 << 10

// Metadata contexts, and the flags of their extents.
const (
	contextAllocation = "base:allocation"
	contextBitmap     = "qemu:dirty-bitmap:"

	stateHole  = 1
	stateZero  = 2
	stateDirty = 1
)

type greeting struct {
	Magic, OptionMagic uint64
	Flags              uint16
}

type optionHeader struct {
	Magic          uint64
	Option, Length uint32
}

type optionReplyHeader struct {
	Magic                uint64
	Option, Type, Length uint32
}

type requestHeader struct {
	Magic          uint32
	Flags, Command uint16
	Cookie, Offset uint64
	Length         uint32
}

type chunkHeader struct {
	Magic       uint32
	Flags, Type uint16
	Cookie      uint64
	Length      uint32
}

// appendFixed appends the wire form of a header.
func appendFixed(b []byte, header any) []byte {
	b, err := binary.Append(b, be, header)
	if err != nil {
		panic("nbd: a header has no fixed size: " + err.Error())
	}
	return b
}

// appendString appends s after its length.
func appendString(b []byte, s string) []byte {
	return append(be.AppendUint32(b, uint32(len(s))), s...)
}

// readPayload reads a payload whose length the peer has announced.
func readPayload(r io.Reader, length, limit uint32) ([]byte, error) {
	if length > limit {
		return nil, fmt.Errorf("a message of %d bytes exceeds the limit of %d", length, limit)
	}
	b := make([]byte, length)
	_, err := io.ReadFull(r, b)
	return b, err
}
