package nbd

import (
	"encoding/binary"
	"fmt"
	"io"
)

var be = binary.BigEndian

// Magic numbers.
const (
	magicGreeting    = 0x4e42444d41474943 // "NBDMAGIC"
	magicOption      = 0x49484156454f5054 // "IHAVEOPT"
	magicOptionReply = 0x3e889045565a9
	magicRequest     = 0x25609513
	magicChunk       = 0x668e33ef
	magicSimpleReply = 0x67446698
)

// The handshake.
const (
	flagFixedNewstyle = 1
	flagNoZeroes      = 2

	optAbort      = 2
	optGo         = 7
	optStructured = 8
	optSetContext = 10

	repAck         = 1
	repInfo        = 3
	repContext     = 4
	repError       = 1 << 31
	repUnsupported = repError | 1

	infoExport = 0

	exportHasFlags     = 1
	exportReadOnly     = 2
	exportFlush        = 1 << 2
	exportWriteZeroes  = 1 << 6
	exportDontFragment = 1 << 7

	maxOptionBytes = 64 << 10
)

// The transmission phase.
const (
	cmdRead        = 0
	cmdWrite       = 1
	cmdDisconnect  = 2
	cmdFlush       = 3
	cmdWriteZeroes = 6
	cmdBlockStatus = 7

	cmdFlagDontFragment = 4

	chunkFlagDone = 1

	chunkNone   = 0
	chunkData   = 1
	chunkHole   = 2
	chunkStatus = 5
	chunkError  = 1<<15 | 1

	errnoIO      = 5
	errnoInvalid = 22

	maxRequestBytes = 32 << 20 // what every server accepts in one request
)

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
