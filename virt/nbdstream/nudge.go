package nbdstream

import (
	"encoding/binary"
	"io"
	"sync"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

const clientRequests = 16 // that QEMU has open at most

// nudger works around QEMU's NBD client (block/nbd.c, 7.2 to 10.0). A request that has got its reply needs a lock to
// finish, which another one may hold while it waits for the next message. A guest's write would so wait for the next
// reply to a build. The nudger follows each reply with empty chunks for one of the build's writes: one for each request
// that may be ahead in the line for the lock.
type nudger struct {
	mu    sync.Mutex
	slow  map[uint64]bool // the build's unanswered writes by cookie, and whether they have had a chunk
	magic uint32          // of their requests

	// Owned by read.
	replies splitter
	unread  []byte
	buffer  []byte
	err     error
}

func newNudger() *nudger { return &nudger{slow: map[uint64]bool{}, replies: splitReplies()} }

// add takes note of a request whose reply will take long.
func (n *nudger) add(request message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow[request.cookie()], n.magic = false, request.magic()
}

// read passes on the server's stream, with the chunks.
func (n *nudger) read(server io.Reader, p []byte) (int, error) {
	for len(n.unread) == 0 && n.err == nil {
		count, err := server.Read(p)
		if n.err = n.take(p[:count]); n.err == nil {
			n.err = err
		}
	}
	if len(n.unread) == 0 {
		return 0, n.err
	}
	count := copy(p, n.unread)
	n.unread = n.unread[count:]
	return count, nil
}

func (n *nudger) take(piece []byte) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	out, answered := n.buffer[:0], false
	err := n.replies.split(piece, func(m message) error {
		if m.isReply() && m.endsReply() {
			chunked := n.slow[m.cookie()]
			delete(n.slow, m.cookie())
			if answered = true; chunked && m.magic() == wire.MagicSimpleReply { // That may not follow a chunk.
				if m.isError() {
					return errReply
				}
				m = n.appendChunk(nil, wire.ChunkFlagDone, 0, m.cookie())
			}
		}
		out = append(out, m...)
		return nil
	})
	for cookie := range n.slow {
		for i := 0; answered && i < clientRequests-1; i++ {
			// QEMU ignores an empty hole in the reply to a write.
			out, n.slow[cookie] = n.appendChunk(out, 0, wire.ChunkHole, cookie), true
		}
		break
	}
	n.buffer, n.unread = out, out
	return err
}

// appendChunk appends a chunk without content.
func (n *nudger) appendChunk(b []byte, flags, kind uint16, cookie uint64) []byte {
	magic, size := uint32(wire.MagicChunk), structuredBytes
	if n.magic == wire.MagicExtendedRequest {
		magic, size = wire.MagicExtendedChunk, extendedBytes
	}
	be := binary.BigEndian
	b = be.AppendUint64(be.AppendUint16(be.AppendUint16(be.AppendUint32(b, magic), flags), kind), cookie)
	return append(b, make([]byte, size-cookieEnds)...)
}
