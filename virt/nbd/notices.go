package nbd

import (
	"bufio"
	"encoding/binary"
	"net"
	"sync"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// noticeBuffer holds a write of 64 KiB with its header, so that one system call reads it. A connection
// gets it with its first write, so an idle guest has none.
const noticeBuffer = 128 << 10

// ServeNotices serves a disk that stores nothing to one client, until the connection ends. It answers
// each write when notice has returned, which is called concurrently. An error closes the connection
// instead, so the client never sees a write fail.
func ServeNotices(conn net.Conn, size int64, notice func(offset, length int64) error) {
	var pending sync.WaitGroup
	defer pending.Wait()
	defer conn.Close()
	in := bufio.NewReader(conn)
	if (&Server{size: size}).negotiate(in, conn, true) != nil {
		return
	}
	slots := make(chan struct{}, serverReads)
	for {
		var h requestHeader
		if binary.Read(in, be, &h) != nil || h.Magic != wire.MagicRequest || h.Offset >= uint64(size) {
			return
		}
		if h.Command == wire.CmdWrite {
			in = bufio.NewReaderSize(in, noticeBuffer) // It returns a reader that is large enough as it is.
			if _, err := in.Discard(int(h.Length)); err != nil {
				return
			}
		} else if h.Command == wire.CmdBlockStatus {
			_, _ = conn.Write(errorReply(h, wire.ErrnoInvalid))
			continue
		} else if h.Command != wire.CmdWriteZeroes {
			return
		}
		slots <- struct{}{}
		pending.Go(func() {
			err := notice(int64(h.Offset), int64(h.Length))
			if err == nil {
				_, err = conn.Write(appendFixed(nil, chunkHeader{wire.MagicChunk, wire.ChunkFlagDone, wire.ChunkNone, h.Cookie, 0}))
			}
			if <-slots; err != nil {
				conn.Close()
			}
		})
	}
}
