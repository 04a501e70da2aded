package nbd

import (
	"io"
	"net"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// Scratch is temporary storage. WriteAt may modify the slice that it is given.
type Scratch interface {
	io.ReaderAt
	io.WriterAt
	WriteZeroes(offset, length int64) error
}

// ServeScratch serves size bytes of scratch storage to one client, until the connection ends. It
// closes the connection. The export offers neither flushes nor block status, so QEMU answers both
// itself, also when the connection is lost. The result says whether the client disconnected cleanly.
func ServeScratch(conn net.Conn, disk Scratch, size int64) (clean bool) {
	return (&Server{disk: disk, writer: disk, size: size}).serve(conn)
}

// write answers a request to write data or zeros. An error means that the connection is unusable.
func (s *Server) write(in io.Reader, out io.Writer, h requestHeader) error {
	reply := appendFixed(nil, chunkHeader{wire.MagicChunk, wire.ChunkFlagDone, wire.ChunkNone, h.Cookie, 0})
	if h.Command == wire.CmdWrite {
		if h.Length > wire.MaxRequestBytes {
			return errProtocol
		}
		buffer := s.buffer(int(h.Length))
		defer s.buffers.Put(buffer)
		if _, err := io.ReadFull(in, *buffer); err != nil {
			return err
		}
		if _, err := s.writer.WriteAt(*buffer, int64(h.Offset)); err != nil {
			reply = errorReply(h, wire.ErrnoIO)
		}
	} else if s.writer.WriteZeroes(int64(h.Offset), int64(h.Length)) != nil {
		reply = errorReply(h, wire.ErrnoIO)
	}
	_, err := out.Write(reply)
	return err
}
