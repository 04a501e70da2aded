package nbdstream

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// The lengths of the headers, in bytes.
const (
	greetingBytes        = len(wire.Greeting) + 2
	optionBytes          = 20
	simpleBytes          = 16
	structuredBytes      = 20
	extendedBytes        = 32
	magicBytes           = 4
	requestBytes         = 28
	extendedRequestBytes = 32
	cookieBegins         = 8
	cookieEnds           = 16
)

// errReply means that the server failed a request.
var errReply = errors.New("the NBD server returned an error")

// Replies parses the stream from a server, in pieces of any size. It counts the replies and detects
// errors among them. The zero value is ready to use.
type Replies struct {
	phase phase
	head  []byte // of what comes next, as far as it came
	skip  uint64 // bytes of content that are of no interest
	count uint64 // of replies whose last header has come
	first error  // the first reply that is an error
	lost  error  // why what it says cannot be followed any further

	each func(cookie uint64) // unless nil, hears of each reply that is counted
}

type phase int

const (
	phaseGreeting phase = iota
	phaseNegotiation
	phaseTransmission
)

// Feed parses the next piece of the stream. It returns the first error reply or protocol violation
// seen so far. Once it has returned an error, every later call returns one too.
func (a *Replies) Feed(p []byte) error {
	for len(p) > 0 && a.lost == nil {
		if a.skip > 0 {
			n := min(a.skip, uint64(len(p)))
			a.skip -= n
			p = p[n:]
			continue
		}
		want := a.want()
		n := min(want-len(a.head), len(p))
		a.head = append(a.head, p[:n]...)
		p = p[n:]
		if len(a.head) == want {
			a.lost = a.read()
		}
	}
	return cmp.Or(a.first, a.lost)
}

// want is how long the header is that is being read, as far as is known by now.
func (a *Replies) want() int {
	switch {
	case a.phase == phaseGreeting:
		return greetingBytes
	case a.phase == phaseNegotiation:
		return optionBytes
	case len(a.head) < magicBytes:
		return magicBytes
	case binary.BigEndian.Uint32(a.head) == wire.MagicSimpleReply:
		return simpleBytes
	case binary.BigEndian.Uint32(a.head) == wire.MagicExtendedChunk:
		return extendedBytes
	}
	return structuredBytes
}

// read takes in a whole header, or, of a reply, its magic number.
func (a *Replies) read() error {
	h := a.head
	switch a.phase {
	case phaseGreeting:
		if string(h[:len(wire.Greeting)]) != wire.Greeting {
			return errors.New("the server did not send an NBD greeting")
		}
		a.phase = phaseNegotiation
	case phaseNegotiation:
		if binary.BigEndian.Uint64(h) != wire.MagicOptionReply {
			return errors.New("the NBD server sent an invalid option reply")
		}
		option, kind := binary.BigEndian.Uint32(h[8:]), binary.BigEndian.Uint32(h[12:])
		if a.skip = uint64(binary.BigEndian.Uint32(h[16:])); option == wire.OptGo && kind == wire.RepAck {
			a.phase = phaseTransmission
		}
	case phaseTransmission:
		if len(h) == magicBytes {
			if m := binary.BigEndian.Uint32(h); m != wire.MagicSimpleReply && m != wire.MagicChunk && m != wire.MagicExtendedChunk {
				return fmt.Errorf("the NBD server sent a reply with unknown magic number %#x", m)
			}
			return nil // the rest of the header comes
		}
		a.first = cmp.Or(a.first, a.reply(h))
	}
	a.head = a.head[:0]
	return nil
}

// reply takes in the header of a reply, and gives the error that it tells of.
func (a *Replies) reply(h []byte) error {
	if len(h) == simpleBytes {
		a.complete(h)
		if code := binary.BigEndian.Uint32(h[4:]); code != 0 {
			return fmt.Errorf("%w: %d", errReply, code)
		}
		return nil
	}
	if binary.BigEndian.Uint16(h[4:])&wire.ChunkFlagDone != 0 {
		a.complete(h)
	}
	if a.skip = uint64(binary.BigEndian.Uint32(h[16:])); len(h) == extendedBytes {
		a.skip = binary.BigEndian.Uint64(h[24:])
	}
	if kind := binary.BigEndian.Uint16(h[6:]); kind&wire.ChunkErrorBit != 0 {
		return fmt.Errorf("%w of type %#x", errReply, kind)
	}
	return nil
}

func (a *Replies) complete(header []byte) {
	if a.count++; a.each != nil {
		a.each(binary.BigEndian.Uint64(header[cookieBegins:]))
	}
}

// IsDisconnect reports whether a piece of a client's stream is exactly one disconnect request
// (NBD_CMD_DISC). That request has no flags, offset or length, and gets no reply.
func IsDisconnect(piece []byte) bool {
	magic := uint32(wire.MagicRequest)
	switch len(piece) {
	case extendedRequestBytes:
		magic = wire.MagicExtendedRequest
	case requestBytes:
	default:
		return false
	}
	return binary.BigEndian.Uint32(piece) == magic && binary.BigEndian.Uint32(piece[magicBytes:]) == wire.CmdDisconnect && len(bytes.Trim(piece[cookieEnds:], "\x00")) == 0
}
