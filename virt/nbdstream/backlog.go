package nbdstream

import (
	"encoding/binary"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// The client's side of the protocol.
const (
	optionRequestMagic = wire.MagicOption >> 32 // "IHAV" of "IHAVEOPT", which begins an option; its number and the length of its data follow

	clientFlagsBytes   = 4 // which a client says first
	optionRequestBytes = 16
	lengthBegins       = 24 // in a request
)

// Backlog counts the requests of a connection that have no reply yet. QEMU keeps up to sixteen
// requests in flight, and the server may reply in any order. Backlog implements virt.Backlog.
type Backlog struct {
	requests requests
	replies  Replies
}

// NewBacklog returns the backlog of a connection on which nothing has been sent yet.
func NewBacklog() *Backlog {
	return &Backlog{requests: requests{skip: clientFlagsBytes}}
}

// Lost reports whether either side sent bytes that are not NBD. The counts are then unreliable.
func (b *Backlog) Lost() bool { return b.requests.lost || b.replies.lost != nil }

// Pending returns the number of requests minus the number of replies.
func (b *Backlog) Pending() int64 { return int64(b.requests.count - b.replies.count) }

// Asked implements virt.Backlog.
func (b *Backlog) Asked(piece []byte) { b.requests.Feed(piece) }

// Answered implements virt.Backlog. It returns false if the stream could not be parsed (see Lost).
func (b *Backlog) Answered(piece []byte) (open bool) {
	_ = b.replies.Feed(piece) // an error is an answer, too
	return !b.Lost() && b.Pending() > 0
}

// requests parses the stream from a client, in pieces of any size, and counts the requests that
// expect a reply.
type requests struct {
	head  []byte // of what comes next, as far as it came
	skip  uint64 // bytes of content
	count uint64
	lost  bool // it said something else

	each func(kind uint16, header []byte) // unless nil, hears of each request
}

func (r *requests) Feed(p []byte) {
	for len(p) > 0 && !r.lost {
		if r.skip > 0 {
			n := min(r.skip, uint64(len(p)))
			r.skip, p = r.skip-n, p[n:]
			continue
		}
		n := min(r.want()-len(r.head), len(p))
		r.head, p = append(r.head, p[:n]...), p[n:]
		if len(r.head) == r.want() {
			r.read()
		}
	}
}

// want is how long the header is that is being read, as far as is known by now.
func (r *requests) want() int {
	if len(r.head) >= magicBytes {
		switch binary.BigEndian.Uint32(r.head) {
		case optionRequestMagic:
			return optionRequestBytes
		case wire.MagicRequest:
			return requestBytes
		case wire.MagicExtendedRequest:
			return extendedRequestBytes
		}
	}
	return magicBytes
}

// read takes in a whole header.
func (r *requests) read() {
	h := r.head
	r.head = r.head[:0]
	switch len(h) {
	case magicBytes:
		r.lost = true
	case optionRequestBytes:
		r.skip = uint64(binary.BigEndian.Uint32(h[optionRequestBytes-4:]))
	default:
		kind := binary.BigEndian.Uint16(h[6:])
		if r.each != nil {
			r.each(kind, h)
		}
		if kind != wire.CmdDisconnect {
			r.count++
		}
		if kind == wire.CmdWrite {
			for _, b := range h[lengthBegins:] { // four bytes, or eight
				r.skip = r.skip<<8 | uint64(b)
			}
		}
	}
}
