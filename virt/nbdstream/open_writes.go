package nbdstream

import (
	"encoding/binary"
	"errors"
	"sync"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// OpenWrites tracks the ranges of a connection's writes until their replies have been passed on. One
// goroutine may call Asked, and another Answered.
type OpenWrites struct {
	requests requests
	replies  Replies
	cookies  []uint64 // of the replies in the present piece

	mu       sync.Mutex
	open     map[uint64]virt.Extent // by cookie
	answered []virt.Extent          // whose replies are being held
}

// NewOpenWrites returns the tracker of a connection on which nothing has been sent yet.
func NewOpenWrites() *OpenWrites {
	w := &OpenWrites{open: map[uint64]virt.Extent{}}
	w.requests = requests{skip: clientFlagsBytes, each: w.request}
	w.replies.each = func(cookie uint64) { w.cookies = append(w.cookies, cookie) }
	return w
}

// Asked takes a piece of the client's stream before the server gets it. After an error, the server must not get it.
func (w *OpenWrites) Asked(piece []byte) error {
	if w.requests.Feed(piece); w.requests.lost {
		return errors.New("the NBD client sent an invalid request")
	}
	return nil
}

func (w *OpenWrites) request(kind uint16, header []byte) {
	if kind != wire.CmdWrite && kind != wire.CmdTrim && kind != wire.CmdWriteZeroes {
		return
	}
	e := virt.Extent{Offset: int64(binary.BigEndian.Uint64(header[cookieEnds:]))}
	for _, b := range header[lengthBegins:] {
		e.Length = e.Length<<8 | int64(b)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open[binary.BigEndian.Uint64(header[cookieBegins:])] = e
}

// Answered takes a piece of the server's stream before the client gets it, and calls written with the
// writes that it completes. After an error those stay open, and the client must not get the piece.
func (w *OpenWrites) Answered(piece []byte, written func([]virt.Extent) error) error {
	w.cookies = w.cookies[:0]
	if err := w.replies.Feed(piece); err != nil {
		return err
	}
	w.mu.Lock()
	for _, cookie := range w.cookies {
		if e, ok := w.open[cookie]; ok {
			w.answered = append(w.answered, e)
			delete(w.open, cookie)
		}
	}
	ranges := w.answered
	w.mu.Unlock()
	if len(ranges) == 0 {
		return nil
	}
	if err := written(ranges); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answered = nil
	return nil
}

// Open returns the ranges of the writes that have not been acknowledged.
func (w *OpenWrites) Open() []virt.Extent {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := append([]virt.Extent(nil), w.answered...)
	for _, e := range w.open {
		all = append(all, e)
	}
	return all
}
