package nbd

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

var errProtocol = errors.New("the peer violated the NBD protocol")

// ErrServer is wrapped by the error of a request that the server answered with an error. Any other
// error means that the connection is lost.
var ErrServer = errors.New("the NBD server reported an error")

// maxStatusBytes limits one block status reply. QEMU sends at most 1 MiB.
const maxStatusBytes = 16 << 20

// maxJoinedBytes is the largest payload that is copied in order to be sent with its header.
const maxJoinedBytes = 64 << 10

// Client reads and writes one export over one connection. Concurrent requests are in flight together.
type Client struct {
	conn      net.Conn
	in        *bufio.Reader
	size      int64
	readFlags uint16
	contexts  map[string]uint32 // the server's ID of each metadata context
	done      chan struct{}     // closed when receive has returned
	sending   chan struct{}     // full during a write to conn, which may parse the stream and so cannot take two at once

	mu      sync.Mutex
	pending map[uint64]*request // by cookie
	cookie  uint64
	broken  error
}

// request is a request in flight. Only receive touches it until it closes done.
type request struct {
	offset  int64
	buffer  []byte            // of a read
	payload []byte            // of a write
	filled  int               // bytes of buffer that were received
	status  map[uint32][]byte // of a block status request: the extent descriptors of each context
	err     error
	done    chan struct{}
}

// Dial connects to an export at a UNIX socket. bitmap, unless it is empty, names the exported dirty
// bitmap that Changed reads. ctx limits only the call.
func Dial(ctx context.Context, socket, export, bitmap string) (*Client, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
	if err != nil {
		return nil, err
	}
	return Connect(ctx, conn, export, bitmap)
}

// Connect is Dial for an existing connection, which it closes if it fails.
func Connect(ctx context.Context, conn net.Conn, export, bitmap string) (*Client, error) {
	c := &Client{conn: conn, in: bufio.NewReader(conn), contexts: map[string]uint32{},
		done: make(chan struct{}), sending: make(chan struct{}, 1), pending: map[uint64]*request{}}
	contexts := []string{contextAllocation}
	if bitmap != "" {
		contexts = append(contexts, contextBitmap+bitmap)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	err := c.handshake(export, contexts)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("NBD handshake: %w", err)
	}
	go c.receive()
	return c, nil
}

// Size returns the size of the export in bytes.
func (c *Client) Size() int64 { return c.size }

// Close ends the connection. Requests in flight fail.
func (c *Client) Close() error {
	c.conn.Close()
	<-c.done
	return nil
}

// ReadAt implements io.ReaderAt. Only Close interrupts it.
func (c *Client) ReadAt(p []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, fmt.Errorf("read at negative offset %d", offset)
	}
	n := 0
	for n < len(p) {
		at := offset + int64(n)
		if at >= c.size {
			return n, io.EOF
		}
		length := int(min(int64(len(p)-n), wire.MaxRequestBytes, c.size-at))
		r := &request{offset: at, buffer: p[n : n+length]}
		err := c.do(wire.CmdRead, uint32(length), r)
		if err == nil && r.filled != length {
			err = errProtocol
		}
		if err != nil {
			return n, fmt.Errorf("read %d bytes at offset %d: %w", length, at, err)
		}
		n += length
	}
	return n, nil
}

// do sends a request and waits for its last reply.
func (c *Client) do(command uint16, length uint32, r *request) error {
	r.done = make(chan struct{})
	c.mu.Lock()
	if c.broken != nil {
		defer c.mu.Unlock()
		return c.broken
	}
	c.cookie++
	cookie := c.cookie
	c.pending[cookie] = r
	c.mu.Unlock()

	header := requestHeader{wire.MagicRequest, 0, command, cookie, uint64(r.offset), length}
	if command == wire.CmdRead {
		header.Flags = c.readFlags
	}
	message := net.Buffers{appendFixed(nil, header), r.payload}
	if len(r.payload) <= maxJoinedBytes {
		message = net.Buffers{append(message[0], r.payload...)}
	}
	c.sending <- struct{}{}
	_, err := message.WriteTo(c.conn)
	<-c.sending
	if err != nil {
		c.conn.Close() // receive then fails the request
	}
	<-r.done
	return r.err
}

// receive reads replies until the connection ends, and then fails the pending requests.
func (c *Client) receive() {
	defer close(c.done)
	var err error
	for err == nil {
		err = c.receiveChunk()
	}
	c.conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	// The cause is not wrapped, because a caller of ReadAt would take io.EOF for the end of the disk.
	c.broken = fmt.Errorf("the NBD connection was lost: %v", err)
	for cookie, r := range c.pending {
		r.err = c.broken
		close(r.done)
		delete(c.pending, cookie)
	}
}

func (c *Client) receiveChunk() error {
	h, errno, err := readReplyHeader(c.in)
	if err != nil {
		return err
	}
	c.mu.Lock()
	r := c.pending[h.Cookie]
	c.mu.Unlock()
	if r == nil {
		return errProtocol
	}
	if errno != 0 {
		r.err = fmt.Errorf("%w: %w", ErrServer, syscall.Errno(errno))
	}
	if err := r.decodeChunk(c.in, h); err != nil {
		return err
	}
	if h.Flags&wire.ChunkFlagDone != 0 {
		c.mu.Lock()
		delete(c.pending, h.Cookie)
		c.mu.Unlock()
		close(r.done)
	}
	return nil
}

// readReplyHeader reads the header of a chunk. It returns a simple reply, which a server may use for
// errors, as a final chunk without a payload.
func readReplyHeader(in *bufio.Reader) (h chunkHeader, errno uint32, err error) {
	magic, err := in.Peek(4)
	if err != nil {
		return h, 0, err
	}
	switch be.Uint32(magic) {
	case wire.MagicChunk:
		err = binary.Read(in, be, &h)
		return h, 0, err
	case wire.MagicSimpleReply:
		var simple [16]byte
		_, err = io.ReadFull(in, simple[:])
		return chunkHeader{Flags: wire.ChunkFlagDone, Cookie: be.Uint64(simple[8:])}, be.Uint32(simple[4:]), err
	}
	return h, 0, errProtocol
}

// decodeChunk reads the payload of one chunk of the reply.
func (r *request) decodeChunk(in io.Reader, h chunkHeader) error {
	if h.Type == wire.ChunkData {
		var offset uint64
		if err := binary.Read(in, be, &offset); err != nil {
			return err
		}
		part, err := r.part(offset, int64(h.Length)-8)
		if err == nil {
			_, err = io.ReadFull(in, part)
		}
		return err
	}
	payload, err := readPayload(in, h.Length, maxStatusBytes)
	switch {
	case err != nil:
		return err
	case h.Type == wire.ChunkNone:
	case h.Type == wire.ChunkHole && len(payload) == 12:
		part, err := r.part(be.Uint64(payload), int64(be.Uint32(payload[8:])))
		clear(part)
		return err
	case h.Type == wire.ChunkStatus && len(payload) >= 4 && r.status != nil:
		r.status[be.Uint32(payload)] = payload[4:]
	case h.Type>>15 != 0 && len(payload) >= 6:
		text := payload[6:min(len(payload), 6+int(be.Uint16(payload[4:])))]
		r.err = fmt.Errorf("%w: %q: %w", ErrServer, text, syscall.Errno(be.Uint32(payload)))
	default:
		return errProtocol
	}
	return nil
}

// part returns the part of the buffer that a chunk fills.
func (r *request) part(offset uint64, length int64) ([]byte, error) {
	start, size := offset-uint64(r.offset), uint64(len(r.buffer))
	if length <= 0 || start > size || uint64(length) > size-start {
		return nil, errProtocol
	}
	r.filled += int(length)
	return r.buffer[start : start+uint64(length)], nil
}
