package nbd

import (
	"context"
	"io"
	"net"
	"strconv"
	"sync"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// repUnknown refuses an export that does not exist.
const repUnknown = wire.RepError | 6

// Export is a disk that ServeExports offers. All of it counts as data.
type Export struct {
	Disk io.ReaderAt // read concurrently
	Size int64
}

// ServeExports offers disks read-only by their names until ctx ends, or the listener fails. It then
// closes the listener, and waits for the reads that are under way.
func ServeExports(ctx context.Context, listener net.Listener, exports map[string]Export) {
	var clients sync.WaitGroup
	defer clients.Wait()
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		clients.Go(func() {
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			(&Server{exports: exports}).serve(conn)
		})
	}
}

// choose takes the disk that the payload of NBD_OPT_GO names, if the server has named ones. It reports
// whether there is a disk to serve.
func (s *Server) choose(payload []byte) bool {
	if s.exports == nil && !s.sizeIsName {
		return true
	}
	if len(payload) < 4 || uint64(be.Uint32(payload)) > uint64(len(payload)-4) {
		return false
	}
	name := string(payload[4:][:be.Uint32(payload)])
	if s.sizeIsName {
		size, err := strconv.ParseUint(name, 10, 63)
		s.size = int64(size)
		return err == nil
	}
	e, ok := s.exports[name]
	s.disk, s.size, s.data = e.Disk, e.Size, []virt.Extent{{Length: e.Size}}
	return ok
}
