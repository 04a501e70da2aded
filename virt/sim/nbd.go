package sim

import (
	"encoding/binary"
	"errors"
	"io"
	"net"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
	"github.com/kilonova/kilonova/virt/nbdstream"
)

const anySize = 1 << 60 // of a stand-in for a replica

// nbdRequest is one request. data is the payload of a write, or the buffer of a read.
type nbdRequest struct {
	virt.Extent
	command  uint16
	data     []byte
	deferred bool // a write need not be synced yet
}

// nbdStream is a client's end of a connection to an in-process NBD server.
type nbdStream struct {
	net.Conn
	done chan struct{}
}

// Close returns when the server has ended.
func (s *nbdStream) Close() error {
	s.Conn.Close()
	<-s.done
	return nil
}

// serveNBD stands in for qemu-nbd. It calls serve for one request at a time, which returns the data
// ranges for a block status. errRefused is sent as an error reply, and any other error closes the
// stream. The lock is held.
func (d *Driver) serveNBD(size int64, serve func(nbdRequest) ([]virt.Extent, error)) *nbdStream {
	near, far := net.Pipe()
	s := &nbdStream{near, make(chan struct{})}
	d.held[far] = struct{}{}
	d.loop.Go(func() {
		defer close(s.done)
		defer d.release(far)
		for err := negotiate(far, size); err == nil; {
			err = serveRequest(far, serve)
		}
	})
	return s
}

// encode returns the wire form of values of fixed sizes.
func encode(values ...any) (b []byte) {
	for _, v := range values {
		b, _ = binary.Append(b, binary.BigEndian, v)
	}
	return b
}

func negotiate(conn net.Conn, size int64) error {
	if _, err := io.WriteString(conn, wire.Greeting+"\x00\x03"); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, conn, 4) // the client's flags
	for h := (struct {
		Magic          uint64
		Option, Length uint32
	}{}); err == nil && h.Option != wire.OptGo; {
		if err := binary.Read(conn, binary.BigEndian, &h); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, conn, int64(h.Length)); err != nil {
			return err
		}
		reply := func(kind uint32, data []byte) []byte {
			return encode(uint64(wire.MagicOptionReply), h.Option, kind, uint32(len(data)), data)
		}
		var replies []byte
		switch h.Option {
		case wire.OptSetContext:
			replies = reply(wire.RepContext, encode(uint32(1), []byte("base:allocation")))
		case wire.OptGo:
			replies = reply(wire.RepInfo, encode(uint16(0), size, uint16(1)))
		}
		_, err = conn.Write(append(replies, reply(wire.RepAck, nil)...))
	}
	return err
}

type nbdHeader struct {
	Magic          uint32
	Flags, Command uint16
	Cookie         uint64
	Offset         int64
	Length         uint32
}

func serveRequest(conn net.Conn, serve func(nbdRequest) ([]virt.Extent, error)) error {
	var h nbdHeader
	if err := binary.Read(conn, binary.BigEndian, &h); err != nil {
		return err
	}
	r := nbdRequest{Extent: virt.Extent{Offset: h.Offset, Length: int64(h.Length)}, command: h.Command, deferred: nbdstream.IsDeferred(h.Cookie)}
	switch carries := h.Command == wire.CmdRead || h.Command == wire.CmdWrite; {
	case h.Magic != wire.MagicRequest, carries && h.Length > wire.MaxRequestBytes:
		return errors.New("the NBD client sent an invalid request")
	case carries:
		r.data = make([]byte, h.Length)
	case h.Command != wire.CmdFlush && h.Command != wire.CmdWriteZeroes && h.Command != wire.CmdBlockStatus:
		return io.EOF
	}
	if h.Command == wire.CmdWrite {
		if _, err := io.ReadFull(conn, r.data); err != nil {
			return err
		}
	}
	var kind uint16
	var payload []byte
	switch data, err := serve(r); {
	case errors.Is(err, errRefused):
		kind, payload = wire.ChunkError, encode(uint32(5), uint16(0)) // EIO
	case err != nil:
		return err
	case h.Command == wire.CmdRead:
		kind, payload = wire.ChunkData, append(encode(h.Offset), r.data...)
	case h.Command == wire.CmdBlockStatus:
		kind, payload = wire.ChunkStatus, blockStatus(r.Extent, data)
	}
	_, err := conn.Write(append(encode(uint32(wire.MagicChunk), uint16(1), kind, h.Cookie, uint32(len(payload))), payload...))
	return err
}

// blockStatus describes a range of which only some parts hold data.
func blockStatus(within virt.Extent, data []virt.Extent) []byte {
	const holeOfZeros = 3
	b, at := encode(uint32(1)), within.Offset
	add := func(end int64, flags uint32) {
		if end > at {
			b, at = append(b, encode(uint32(end-at), flags)...), end
		}
	}
	for _, e := range data {
		add(e.Offset, holeOfZeros)
		add(e.Offset+e.Length, 0)
	}
	add(within.Offset+within.Length, holeOfZeros)
	return b
}

// inTurns makes concurrent writes to a connection wait on a channel. In a net.Pipe they wait on a mutex,
// which keeps the clock of a testing/synctest bubble from advancing.
func inTurns(conn net.Conn) net.Conn { return turnConn{conn, make(chan struct{}, 1)} }

type turnConn struct {
	net.Conn
	turn chan struct{}
}

func (c turnConn) Write(p []byte) (int, error) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	return c.Conn.Write(p)
}
