package nbdstream

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// parser is the part of requests and Replies that tells where a message ends.
type parser interface {
	// advance takes the start of p, but nothing of the next message. It reports whether that completes one.
	advance(p []byte) (n int, whole bool, err error)
}

func (r *requests) advance(p []byte) (n int, whole bool, err error) {
	if n = int(min(r.skip, uint64(len(p)))); r.skip == 0 {
		n = min(r.want()-len(r.head), len(p))
	}
	if r.Feed(p[:n]); r.lost || r.skip > maxCollected {
		return 0, false, errors.New("the NBD client sent an invalid request")
	}
	return n, len(r.head) == 0 && r.skip == 0, nil
}

func (a *Replies) advance(p []byte) (n int, whole bool, err error) {
	if n = int(min(a.skip, uint64(len(p)))); a.skip == 0 {
		n = min(a.want()-len(a.head), len(p))
	}
	if _ = a.Feed(p[:n]); a.skip > 2*maxCollected { // An error reply is a message like others.
		return 0, false, errors.New("the NBD server sent too large a reply")
	}
	return n, len(a.head) == 0 && a.skip == 0, a.lost
}

// splitter cuts a stream into whole messages.
type splitter struct {
	parser  parser
	partial []byte // the start of a message from earlier pieces
	owed    int64  // the bytes that are to come of a write whose start was taken
}

func splitRequests() splitter { return splitter{parser: &requests{skip: clientFlagsBytes}} }

func splitReplies() splitter { return splitter{parser: &Replies{}} }

// split calls each with the messages that a piece completes. They are valid only during that call.
func (s *splitter) split(piece []byte, each func(m message) error) error {
	for end := 0; end < len(piece); {
		n, whole, err := s.parser.advance(piece[end:])
		if end += n; err != nil {
			return err
		} else if !whole {
			continue
		}
		m := piece[:end]
		if len(s.partial) > 0 {
			m = append(s.partial, m...)
			s.partial = m[:0]
		}
		if err := each(m); err != nil {
			return err
		}
		piece, end = piece[end:], 0
	}
	s.partial = append(s.partial, piece...)
	return nil
}

// begunWrite returns the start of a write whose header has arrived, but not all of its data.
func (s *splitter) begunWrite() (start message, ok bool) {
	m := message(s.partial)
	return m, m.isRequest() && (m.magic() == wire.MagicRequest || len(m) >= extendedRequestBytes)
}

// takeStart forgets the result of begunWrite. The next pieces must pass through takeRest before split.
func (s *splitter) takeStart() {
	e, data := message(s.partial).parts()
	s.owed, s.partial = e.Length-int64(len(data)), s.partial[:0]
}

// takeRest cuts a piece into the data of the write whose start was taken, and what follows it.
func (s *splitter) takeRest(piece []byte) (data, after []byte) {
	n := min(s.owed, int64(len(piece)))
	if s.owed -= n; n > 0 {
		_, _, _ = s.parser.advance(piece[:n]) // It only counts them.
	}
	return piece[:n], piece[n:]
}

// forward is split for a caller that needs only the headers, so that a large write travels on while it still
// arrives. each may get only the start of a write, and rest then gets its other data.
func (s *splitter) forward(piece []byte, each func(m message) error, rest io.Writer) error {
	data, piece := s.takeRest(piece)
	if len(data) > 0 {
		if _, err := rest.Write(data); err != nil {
			return err
		}
	}
	if err := s.split(piece, each); err != nil {
		return err
	}
	start, ok := s.begunWrite()
	if !ok {
		return nil
	}
	s.takeStart()
	return each(start)
}

// message is a whole message of either side, or the start of a write.
type message []byte

func (m message) magic() uint32 { return binary.BigEndian.Uint32(m) }

// isRequest is false for the messages of the handshake.
func (m message) isRequest() bool {
	return len(m) >= requestBytes && (m.magic() == wire.MagicRequest || m.magic() == wire.MagicExtendedRequest)
}

// isReply is false for the messages of the handshake.
func (m message) isReply() bool {
	return m.magic() == wire.MagicSimpleReply || m.magic() == wire.MagicChunk || m.magic() == wire.MagicExtendedChunk
}

// kind returns the command of a request, or the type of a structured reply.
func (m message) kind() uint16 { return binary.BigEndian.Uint16(m[6:]) }

func (m message) flags() uint16 { return binary.BigEndian.Uint16(m[4:]) }

func (m message) cookie() uint64 { return binary.BigEndian.Uint64(m[cookieBegins:]) }

// endsReply reports whether a reply has no further chunks.
func (m message) endsReply() bool {
	return m.magic() == wire.MagicSimpleReply || m.flags()&wire.ChunkFlagDone != 0
}

func (m message) isError() bool {
	if m.magic() == wire.MagicSimpleReply {
		return binary.BigEndian.Uint32(m[magicBytes:]) != 0
	}
	return m.kind()&wire.ChunkErrorBit != 0
}

// changesDisk reports whether a message is a request that may change the disk.
func (m message) changesDisk() bool {
	return m.isRequest() && (m.kind() == wire.CmdWrite || m.kind() == wire.CmdTrim || m.kind() == wire.CmdWriteZeroes)
}

// parts returns the range and the data of a request.
func (m message) parts() (e virt.Extent, data []byte) {
	e.Offset = int64(binary.BigEndian.Uint64(m[cookieEnds:]))
	if m.magic() == wire.MagicExtendedRequest {
		e.Length = int64(binary.BigEndian.Uint64(m[lengthBegins:]))
		return e, m[extendedRequestBytes:]
	}
	e.Length = int64(binary.BigEndian.Uint32(m[lengthBegins:]))
	return e, m[requestBytes:]
}

// appendRequest appends the header of a request without flags, in the form that a magic number stands for.
func appendRequest(b []byte, magic uint32, kind uint16, cookie uint64, e virt.Extent) message {
	be := binary.BigEndian
	b = be.AppendUint64(be.AppendUint64(be.AppendUint32(be.AppendUint32(b, magic), uint32(kind)), cookie), uint64(e.Offset))
	if magic == wire.MagicExtendedRequest {
		return be.AppendUint64(b, uint64(e.Length))
	}
	return be.AppendUint32(b, uint32(e.Length))
}

// appendReply appends a reply with another cookie.
func appendReply(b []byte, reply message, cookie uint64) []byte {
	b = append(b, reply...)
	binary.BigEndian.PutUint64(b[len(b)-len(reply)+cookieBegins:], cookie)
	return b
}
