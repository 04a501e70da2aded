package nbd

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

const (
	// serverReads is how many reads of one connection run at a time, the most that QEMU sends.
	serverReads = 16

	sectorBytes = 512

	// allocationID is the server's ID for the context base:allocation.
	allocationID = 1
)

// Server offers one disk read-only on a UNIX socket that only this user can reach.
type Server struct {
	disk     io.ReaderAt
	writer   Scratch // nil: the export is read-only
	size     int64
	data     []virt.Extent
	listener net.Listener
	socket   string
	cancel   context.CancelFunc
	wg       sync.WaitGroup
	readErr  atomic.Pointer[error] // the first one
	buffers  sync.Pool             // of *[]byte

	exports    map[string]Export // if set, the server has one client, who chooses the disk
	sizeIsName bool              // see ServeEarlyWrites
}

// Serve offers size bytes of disk until Close. data lists the ranges that may hold data, ascending.
// The rest must read as zeros, and qemu-img skips it. disk is read concurrently.
func Serve(disk io.ReaderAt, size int64, data []virt.Extent) (*Server, error) {
	var aligned ExtentList // qemu-img counts in sectors
	end := int64(0)
	for _, e := range data {
		if e.Offset < end || e.Length < 0 || e.Length > size-e.Offset {
			return nil, fmt.Errorf("serve a disk of %d bytes: the range of %d bytes at offset %d is out of order or past the end",
				size, e.Length, e.Offset)
		}
		end = e.Offset + e.Length
		start := e.Offset &^ (sectorBytes - 1)
		aligned.Add(start, min((end+sectorBytes-1)&^(sectorBytes-1), size)-start)
	}
	dir, err := socketDir()
	if err != nil {
		return nil, fmt.Errorf("serve a disk: %w", err)
	}
	s := &Server{disk: disk, size: size, data: aligned.Extents, socket: filepath.Join(dir, "s")}
	if s.listener, err = net.Listen("unix", s.socket); err != nil {
		return nil, errors.Join(fmt.Errorf("serve a disk: %w", err), os.RemoveAll(dir))
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.wg.Go(func() { s.accept(ctx) })
	return s, nil
}

// Socket returns the path of the server's socket.
func (s *Server) Socket() string { return s.socket }

// GrantTo lets one other user connect.
func (s *Server) GrantTo(uid int) error {
	return errors.Join(os.Chmod(s.socket, 0o600), os.Chown(s.socket, uid, -1), os.Chmod(filepath.Dir(s.socket), 0o711))
}

// URI returns the name under which qemu-img opens the disk. Its format is raw.
func (s *Server) URI() string {
	return "nbd+unix:///?socket=" + (&url.URL{Path: s.socket}).EscapedPath()
}

// Err returns the first error of a read from the disk, or nil. A client sees only "Input/output
// error", so this is the error to report when qemu-img fails.
func (s *Server) Err() error {
	if err := s.readErr.Load(); err != nil {
		return *err
	}
	return nil
}

// Close disconnects the clients, waits for the reads that are under way and removes the socket. It
// returns Err, if there is one.
func (s *Server) Close() error {
	s.cancel()
	s.listener.Close()
	s.wg.Wait()
	return errors.Join(s.Err(), os.RemoveAll(filepath.Dir(s.socket)))
}

func (s *Server) accept(ctx context.Context) {
	defer s.listener.Close() // after an error, clients are refused rather than left waiting
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.wg.Go(func() {
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			s.serve(conn)
		})
	}
}

// serve answers one client until it disconnects or violates the protocol. It reports the former.
func (s *Server) serve(conn net.Conn) (clean bool) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	if s.negotiate(in, conn, s.writer != nil) != nil {
		return false
	}
	var reads sync.WaitGroup
	defer reads.Wait()
	slots := make(chan struct{}, serverReads)
	for {
		var h requestHeader
		if binary.Read(in, be, &h) != nil || h.Magic != wire.MagicRequest {
			return false
		}
		valid := h.Length > 0 && h.Offset < uint64(s.size) && uint64(h.Length) <= uint64(s.size)-h.Offset
		// A failed write needs no handling: the next read of the connection fails, too.
		switch {
		case s.writer != nil && valid && (h.Command == wire.CmdWrite || h.Command == wire.CmdWriteZeroes):
			if s.write(in, conn, h) != nil {
				return false
			}
		case h.Command != wire.CmdRead && h.Command != wire.CmdBlockStatus:
			return h.Command == wire.CmdDisconnect // or else a write to a read-only export
		case !valid || h.Command == wire.CmdRead && h.Length > wire.MaxRequestBytes:
			_, _ = conn.Write(errorReply(h, wire.ErrnoInvalid))
		case h.Command == wire.CmdBlockStatus:
			_, _ = conn.Write(s.statusReply(h))
		default:
			slots <- struct{}{}
			reads.Go(func() {
				s.read(conn, h)
				<-slots
			})
		}
	}
}

// negotiate performs the handshake. A server of one disk accepts any export name.
func (s *Server) negotiate(in io.Reader, out io.Writer, writable bool) error {
	if _, err := out.Write(appendFixed(nil, greeting{wire.MagicGreeting, wire.MagicOption, wire.FlagFixedNewstyle | wire.FlagNoZeroes})); err != nil {
		return err
	}
	var clientFlags uint32
	if err := binary.Read(in, be, &clientFlags); err != nil {
		return err
	}
	for structured := false; ; {
		var h optionHeader
		if err := binary.Read(in, be, &h); err != nil {
			return err
		}
		payload, err := readPayload(in, h.Length, maxOptionBytes)
		if err != nil {
			return err
		}
		if h.Magic != wire.MagicOption || h.Option == wire.OptAbort {
			return errProtocol
		}
		var replies []byte
		reply := func(kind uint32, data []byte) {
			replies = append(appendFixed(replies, optionReplyHeader{wire.MagicOptionReply, h.Option, kind, uint32(len(data))}), data...)
		}
		switch {
		case h.Option == wire.OptStructured:
			structured = true
			reply(wire.RepAck, nil)
		case h.Option == wire.OptSetContext && structured && s.writer == nil: // every client asks for this one
			reply(wire.RepContext, append(be.AppendUint32(nil, allocationID), contextAllocation...))
			reply(wire.RepAck, nil)
		case h.Option == wire.OptGo && structured && !s.choose(payload):
			reply(repUnknown, nil)
			_, err := out.Write(replies)
			return errors.Join(errProtocol, err)
		case h.Option == wire.OptGo && structured:
			info := be.AppendUint64(be.AppendUint16(nil, wire.InfoExport), uint64(s.size))
			flags := uint16(wire.ExportHasFlags | wire.ExportReadOnly)
			if writable {
				flags = wire.ExportHasFlags | wire.ExportWriteZeroes
			}
			if s.sizeIsName {
				flags |= wire.ExportFlush
			}
			reply(wire.RepInfo, be.AppendUint16(info, flags))
			reply(wire.RepAck, nil)
		default:
			reply(wire.RepUnsupported, nil)
		}
		if _, err := out.Write(replies); err != nil || h.Option == wire.OptGo && structured {
			return err
		}
	}
}

func errorReply(h requestHeader, errno uint32) []byte {
	reply := appendFixed(nil, chunkHeader{wire.MagicChunk, wire.ChunkFlagDone, wire.ChunkError, h.Cookie, 6})
	return be.AppendUint16(be.AppendUint32(reply, errno), 0)
}

// buffer returns a buffer of this length, which the caller puts back into s.buffers.
func (s *Server) buffer(length int) *[]byte {
	b, _ := s.buffers.Get().(*[]byte)
	if b == nil || cap(*b) < length {
		b = new(make([]byte, length))
	}
	*b = (*b)[:length]
	return b
}

// read answers a read request with a single write, so that concurrent replies do not interleave.
func (s *Server) read(conn net.Conn, h requestHeader) {
	header := appendFixed(nil, chunkHeader{wire.MagicChunk, wire.ChunkFlagDone, wire.ChunkData, h.Cookie, 8 + h.Length})
	header = be.AppendUint64(header, h.Offset)
	buffer := s.buffer(len(header) + int(h.Length))
	defer s.buffers.Put(buffer)
	reply := *buffer
	if n, err := s.disk.ReadAt(reply[copy(reply, header):], int64(h.Offset)); n < int(h.Length) {
		if err == nil || err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		s.readErr.CompareAndSwap(nil, &err)
		reply = errorReply(h, wire.ErrnoIO)
	}
	_, _ = conn.Write(reply)
}

// statusReply describes the first extent of the requested range, which is all that QEMU asks for.
func (s *Server) statusReply(h requestHeader) []byte {
	start := int64(h.Offset)
	end, flags := start+int64(h.Length), uint32(stateHole|stateZero)
	i := sort.Search(len(s.data), func(i int) bool { return s.data[i].Offset+s.data[i].Length > start })
	switch {
	case i == len(s.data):
	case s.data[i].Offset > start:
		end = min(end, s.data[i].Offset)
	default:
		end, flags = min(end, s.data[i].Offset+s.data[i].Length), 0
	}
	reply := appendFixed(nil, chunkHeader{wire.MagicChunk, wire.ChunkFlagDone, wire.ChunkStatus, h.Cookie, 12})
	return be.AppendUint32(be.AppendUint32(be.AppendUint32(reply, allocationID), uint32(end-start)), flags)
}
