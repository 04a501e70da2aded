package nbdstream

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// Replies are followed by chunks for as long as a slow request is open. Its own reply is then a chunk, too.
func TestNudger_FollowsRepliesWithChunks(t *testing.T) {
	for magic, chunkMagic := range map[uint32]uint32{wire.MagicRequest: wire.MagicChunk, wire.MagicExtendedRequest: wire.MagicExtendedChunk} {
		n := newNudger()
		n.add(writeRequest(magic, 1, 0, []byte("build")))
		server := iotest.OneByteReader(bytes.NewReader(slices.Concat(handshakeReply, replyTo(2, 0), replyTo(1, 0), replyTo(1, 0))))
		var got []string
		replies, piece := splitReplies(), make([]byte, 7)
		for {
			count, err := n.read(server, piece)
			if err == io.EOF {
				break
			} else if err == nil {
				err = replies.split(piece[:count], func(m message) error {
					if m.isReply() {
						got = append(got, fmt.Sprint(m.cookie(), m.magic() == chunkMagic, m.endsReply(), m.isError()))
					}
					return nil
				})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		want := slices.Concat([]string{"2 false true false"}, slices.Repeat([]string{"1 true false false"}, clientRequests-1),
			[]string{"1 true true false", "1 false true false"})
		if !slices.Equal(got, want) {
			t.Errorf("the client got %q", got)
		}
	}
}

// An error is not turned into a chunk that says success.
func TestNudger_HidesNoError(t *testing.T) {
	n := newNudger()
	n.add(writeRequest(wire.MagicRequest, 1, 0, []byte("build")))
	if err := n.take(slices.Concat(handshakeReply, replyTo(2, 0))); err != nil {
		t.Fatal(err)
	}
	if err := n.take(replyTo(1, 5)); err == nil || len(n.unread) > 0 {
		t.Errorf("the client gets %x, and the error is %v", n.unread, err)
	}
}
