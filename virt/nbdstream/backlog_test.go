package nbdstream

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// asked is what a client says, up to its first request.
func asked(requests ...[]byte) []byte {
	option := []byte("\x00\x00\x00\x03" + "IHAVEOPT" + "\x00\x00\x00\x07" + "\x00\x00\x00\x04" + "root")
	return append(option, slices.Concat(requests...)...)
}

// encodeRequest is a request, with data if it is a write.
func encodeRequest(magic, kind uint32, data string) []byte {
	b := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, magic), kind)
	b = append(b, "a handle"+"its byte"...)
	if magic == wire.MagicExtendedRequest {
		b = append(b, 0, 0, 0, 0)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(data)))
	if kind == wire.CmdWrite {
		b = append(b, data...)
	}
	return b
}

// Several requests are under way. One stays open until its own reply has ended, wherever the streams are cut.
func TestBacklog_IsOpenUntilEachRequestHasItsReply(t *testing.T) {
	const read, flush = 0, 3
	write := encodeRequest(wire.MagicRequest, wire.CmdWrite, string(encodeRequest(wire.MagicRequest, flush, "")))
	long := encodeRequest(wire.MagicExtendedRequest, wire.CmdWrite, "data")
	part := chunk(1, "da")
	part[5] = 0 // more is to come
	for name, c := range map[string]struct {
		asked, said []byte
		open        bool
	}{
		"the handshake":          {asked(), said(), false},
		"one write of two":       {asked(write, write), said(simpleReply(0)), true},
		"both":                   {asked(write, write), said(simpleReply(0), chunk(0, "")), false},
		"one long write of two":  {asked(long, long), said(longChunk(0, "")), true},
		"both long ones":         {asked(long, long), said(longChunk(0, ""), longChunk(0, "")), false},
		"a part of what is read": {asked(encodeRequest(wire.MagicRequest, read, "data")), said(part), true},
		"all of it":              {asked(encodeRequest(wire.MagicRequest, read, "data")), said(part, chunk(1, "ta")), false},
		"two refusals of three":  {asked(write, write, write), said(chunk(wire.ChunkErrorBit|1, "oh"), simpleReply(28)), true},
		"two of two":             {asked(write, write), said(chunk(wire.ChunkErrorBit|1, "oh"), simpleReply(28)), false},
		"a farewell":             {asked(write, encodeRequest(wire.MagicRequest, wire.CmdDisconnect, "")), said(simpleReply(0)), false},
		"another protocol":       {asked(write, write, []byte("something else")), said(simpleReply(0)), false},
	} {
		for _, size := range []int{1, 3, 1 << 10} {
			b, open := NewBacklog(), false
			for piece := range slices.Chunk(c.asked, size) {
				b.Asked(piece)
			}
			for piece := range slices.Chunk(c.said, size) {
				open = b.Answered(piece)
			}
			if open != c.open {
				t.Errorf("%s, %d bytes at a time: open is %v", name, size, open)
			}
		}
	}
}

// Whatever a client says means the same in any pieces.
func FuzzNBDRequests(f *testing.F) {
	f.Add(asked(encodeRequest(wire.MagicRequest, wire.CmdWrite, "data"), encodeRequest(wire.MagicExtendedRequest, wire.CmdDisconnect, "")), uint8(6))
	f.Fuzz(func(t *testing.T, stream []byte, size uint8) {
		whole, pieces := requests{skip: clientFlagsBytes}, requests{skip: clientFlagsBytes}
		whole.Feed(stream)
		for piece := range slices.Chunk(stream, int(size)+1) {
			pieces.Feed(piece)
		}
		if whole.count != pieces.count || whole.lost != pieces.lost {
			t.Fatalf("whole it is %+v, in pieces %+v", whole, pieces)
		}
	})
}
