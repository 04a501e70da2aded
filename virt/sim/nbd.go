package sim

import (
	"encoding/binary"
	"errors"
	"io"
	"net"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbdstream"
)

// The parts of the NBD protocol (doc/proto.md of the NetworkBlockDevice/nbd project) that the client of
// package nbd needs from a writable disk.
const (
	nbdGreeting         = "NBDMAGICIHAVEOPT\x00\x03"
	nbdOptionReplyMagic = 0x3e889045565a9
	nbdRequestMagic     = 0x25609513
	nbdChunkMagic       = 0x668e33ef

	nbdOptionGo, nbdOptionContext               = 7, 10
	nbdReplyAck, nbdReplyInfo, nbdReplyContext  = 1, 3, 4
	nbdChunkData, nbdChunkStatus, nbdChunkError = 1, 5, 1<<15 | 1

	nbdRead, nbdWrite, nbdDisconnect, nbdFlush = 0, 1, 2, 3
	nbdWriteZeroes, nbdBlockStatus             = 6, 7

	nbdMaxRequest = 32 << 20
	anySize       = 1 << 60 // of a stand-in for a replica
)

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
	if _, err := io.WriteString(conn, nbdGreeting); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, conn, 4) // the client's flags
	for h := (struct {
		Magic          uint64
		Option, Length uint32
	}{}); err == nil && h.Option != nbdOptionGo; {
		if err := binary.Read(conn, binary.BigEndian, &h); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, conn, int64(h.Length)); err != nil {
			return err
		}
		reply := func(kind uint32, data []byte) []byte {
			return encode(uint64(nbdOptionReplyMagic), h.Option, kind, uint32(len(data)), data)
		}
		var replies []byte
		switch h.Option {
		case nbdOptionContext:
			replies = reply(nbdReplyContext, encode(uint32(1), []byte("base:allocation")))
		case nbdOptionGo:
			replies = reply(nbdReplyInfo, encode(uint16(0), size, uint16(1)))
		}
		_, err = conn.Write(append(replies, reply(nbdReplyAck, nil)...))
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
	switch carries := h.Command == nbdRead || h.Command == nbdWrite; {
	case h.Magic != nbdRequestMagic, carries && h.Length > nbdMaxRequest:
		return errors.New("the NBD client sent an invalid request")
	case carries:
		r.data = make([]byte, h.Length)
	case h.Command != nbdFlush && h.Command != nbdWriteZeroes && h.Command != nbdBlockStatus:
		return io.EOF
	}
	if h.Command == nbdWrite {
		if _, err := io.ReadFull(conn, r.data); err != nil {
			return err
		}
	}
	var kind uint16
	var payload []byte
	switch data, err := serve(r); {
	case errors.Is(err, errRefused):
		kind, payload = nbdChunkError, encode(uint32(5), uint16(0)) // EIO
	case err != nil:
		return err
	case h.Command == nbdRead:
		kind, payload = nbdChunkData, append(encode(h.Offset), r.data...)
	case h.Command == nbdBlockStatus:
		kind, payload = nbdChunkStatus, blockStatus(r.Extent, data)
	}
	_, err := conn.Write(append(encode(uint32(nbdChunkMagic), uint16(1), kind, h.Cookie, uint32(len(payload))), payload...))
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
