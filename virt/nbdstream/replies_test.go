package nbdstream

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// said is what a server says, up to its first reply.
func said(replies ...[]byte) []byte {
	b := append([]byte(wire.Greeting), 0, 3)
	option := func(option, kind uint32, data string) {
		b = binary.BigEndian.AppendUint64(b, wire.MagicOptionReply)
		b = binary.BigEndian.AppendUint32(b, option)
		b = binary.BigEndian.AppendUint32(b, kind)
		b = binary.BigEndian.AppendUint32(b, uint32(len(data)))
		b = append(b, data...)
	}
	option(8, wire.RepAck, "")
	option(10, 1<<31|1, "no such context")
	option(wire.OptGo, 3, "the size of the export")
	option(wire.OptGo, wire.RepAck, "")
	for _, r := range replies {
		b = append(b, r...)
	}
	return b
}

func simpleReply(code uint32) []byte {
	b := binary.BigEndian.AppendUint32(nil, wire.MagicSimpleReply)
	b = binary.BigEndian.AppendUint32(b, code)
	return append(b, "a handle"...)
}

func chunk(kind uint16, data string) []byte {
	b := binary.BigEndian.AppendUint32(nil, wire.MagicChunk)
	b = binary.BigEndian.AppendUint16(b, 1)
	b = binary.BigEndian.AppendUint16(b, kind)
	b = append(b, "a handle"...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(data)))
	return append(b, data...)
}

// longChunk is a chunk as QEMU 10 sends it to QEMU 10.
func longChunk(kind uint16, data string) []byte {
	b := binary.BigEndian.AppendUint32(nil, wire.MagicExtendedChunk)
	b = binary.BigEndian.AppendUint16(b, 1)
	b = binary.BigEndian.AppendUint16(b, kind)
	b = append(b, "a handle"+"its byte"...)
	b = binary.BigEndian.AppendUint64(b, uint64(len(data)))
	return append(b, data...)
}

// A server says this and that. An error among its replies is found, wherever the stream is cut, and what only looks like one is not.
func TestNBDAnswers_FindTheFirstError(t *testing.T) {
	for name, c := range map[string]struct {
		stream []byte
		bad    bool
	}{
		"nothing":                {nil, false},
		"replies":                {said(simpleReply(0), chunk(1, "data"), chunk(0, ""), simpleReply(0)), false},
		"long headers":           {said(longChunk(1, string(simpleReply(28))), longChunk(0, ""), longChunk(1, "data")), false},
		"an error behind one":    {said(longChunk(1, "data"), longChunk(wire.ChunkErrorBit|1, "oh")), true},
		"data like an error":     {said(chunk(1, string(simpleReply(28))), simpleReply(0)), false},
		"no space":               {said(simpleReply(0), simpleReply(28)), true},
		"an error after data":    {said(chunk(1, "data"), chunk(wire.ChunkErrorBit|1, "oh")), true},
		"another protocol":       {[]byte("HTTP/1.1 200 OK\r\nServer: any\r\n"), true},
		"a reply out of place":   {append(said(), "something else"...), true},
		"an option that is none": {append([]byte(wire.Greeting+"\x00\x03"), make([]byte, optionBytes)...), true},
	} {
		for _, size := range []int{1, 3, len(c.stream) + 1} {
			var a Replies
			var err error
			for at := 0; at < len(c.stream); at += size {
				err = a.Feed(c.stream[at:min(at+size, len(c.stream))])
			}
			if (err != nil) != c.bad {
				t.Errorf("%s, %d bytes at a time: %v", name, size, err)
			}
			if name == "no space" && !errors.Is(err, errReply) {
				t.Errorf("no space is taken for %v", err)
			}
		}
	}
}

// Whatever a server says is read to its end, and means the same in any pieces.
func FuzzNBDAnswers(f *testing.F) {
	f.Add(said(simpleReply(0), chunk(1, "data")), 7)
	f.Add(said(simpleReply(5)), 1)
	f.Add(append([]byte(wire.Greeting), 0, 3), 2)
	f.Fuzz(func(t *testing.T, stream []byte, size int) {
		size = max(1, size%64)
		var whole, pieces Replies
		want := whole.Feed(stream)
		var got error
		for at := 0; at < len(stream); at += size {
			got = pieces.Feed(stream[at:min(at+size, len(stream))])
		}
		if (want == nil) != (got == nil) {
			t.Fatalf("whole it is %v, in pieces of %d %v", want, size, got)
		}
	})
}

// A client disconnects, with short headers or long ones. What only looks like that is no farewell.
func TestNBD_FarewellIsADisconnectAndNothingElse(t *testing.T) {
	request := func(magic uint32, kind uint32, from uint64, length []byte) []byte {
		b := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, magic), kind)
		return append(binary.BigEndian.AppendUint64(append(b, "a cookie"...), from), length...)
	}
	short, long := make([]byte, 4), make([]byte, 8)
	for name, c := range map[string]struct {
		piece []byte
		is    bool
	}{
		"a disconnect":               {request(wire.MagicRequest, wire.CmdDisconnect, 0, short), true},
		"a long one":                 {request(wire.MagicExtendedRequest, wire.CmdDisconnect, 0, long), true},
		"nothing":                    {nil, false},
		"a flush":                    {request(wire.MagicRequest, 3, 0, short), false},
		"a short one in long ones":   {request(wire.MagicExtendedRequest, wire.CmdDisconnect, 0, short), false},
		"a write that ends like one": {append([]byte("data"), request(wire.MagicRequest, wire.CmdDisconnect, 0, short)...), false},
		"one with a place":           {request(wire.MagicRequest, wire.CmdDisconnect, 1, short), false},
		"half of one":                {request(wire.MagicRequest, wire.CmdDisconnect, 0, short)[:20], false},
	} {
		if IsDisconnect(c.piece) != c.is {
			t.Errorf("%s: want %v", name, c.is)
		}
	}
}
