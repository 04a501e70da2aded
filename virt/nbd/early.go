package nbd

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// EarlyDisk gets the requests of ServeEarlyWrites.
type EarlyDisk interface {
	// Offer must not keep the data. The function that it returns, unless nil, is called after the write was answered.
	Offer(offset int64, data []byte) (send func())

	// Flush returns nil when a flush may be answered. Writes go on meanwhile.
	Flush(ctx context.Context) error
}

// ServeEarlyWrites serves a disk that stores nothing to one client, until the connection ends. The disk's
// size is the name of the export, in decimal. It fails reads, and describes all of itself as zeros, so that
// a quorum's other child decides both.
func ServeEarlyWrites(conn net.Conn, disk EarlyDisk) {
	var flushes sync.WaitGroup
	defer flushes.Wait()
	defer conn.Close()
	connected, end := context.WithCancel(context.Background())
	defer end()
	in, s := bufio.NewReaderSize(conn, noticeBuffer), &Server{sizeIsName: true}
	if s.negotiate(in, conn, true) != nil {
		return
	}
	for {
		var h requestHeader
		if binary.Read(in, be, &h) != nil || h.Magic != wire.MagicRequest || h.Offset >= uint64(s.size) {
			return
		}
		var send func()
		reply := appendFixed(nil, chunkHeader{wire.MagicChunk, wire.ChunkFlagDone, wire.ChunkNone, h.Cookie, 0})
		switch {
		case h.Command == wire.CmdWrite && h.Length <= wire.MaxRequestBytes:
			data := s.buffer(int(h.Length))
			if _, err := io.ReadFull(in, *data); err != nil {
				return
			}
			send = disk.Offer(int64(h.Offset), *data)
			s.buffers.Put(data)
		case h.Command == wire.CmdFlush:
			flushes.Go(func() {
				if disk.Flush(connected) == nil {
					_, _ = conn.Write(reply) // The next read fails, too.
				}
			})
			continue
		case h.Command == wire.CmdRead:
			reply = errorReply(h, wire.ErrnoIO)
		case h.Command == wire.CmdBlockStatus:
			reply = s.statusReply(h)
		case h.Command != wire.CmdWriteZeroes:
			return
		}
		_, err := conn.Write(reply)
		if send != nil { // Other writes may be waiting for it, also after an error.
			send()
		}
		if err != nil {
			return
		}
	}
}
