package nbdstream

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/virt/nbd/wire"
	"github.com/kilonova/kilonova/virt/resync"
)

// The sizes of the writes that are compared. A mirror copies no smaller or larger pieces.
const (
	LeastCompared = 64 << 10
	MostCompared  = 4 << 20
)

// Comparing implements virt.Resyncer.SendDifferences. With nudge, the client must be a QEMU that a nudger suits.
func Comparing(replica, differences net.Conn, wanted func() bool, nudge bool) net.Conn {
	c := &comparingConn{Conn: replica, differences: differences, diverter: diverter{
		To: replica, Least: LeastCompared, Most: MostCompared,
		Divert: resync.Writer(differences),
		Wanted: wanted, Done: func() { differences.Close() },
	}}
	if nudge {
		c.diverter.nudger = newNudger()
	}
	return c
}

type comparingConn struct {
	net.Conn
	differences net.Conn
	diverter    diverter
}

func (c *comparingConn) Write(p []byte) (int, error) { return c.diverter.Write(p) }

func (c *comparingConn) Read(p []byte) (int, error) {
	if c.diverter.nudger == nil {
		return c.Conn.Read(p)
	}
	return c.diverter.nudger.read(c.Conn, p)
}

func (c *comparingConn) Close() error {
	c.differences.Close()
	return c.Conn.Close()
}

const (
	// A guest counts as writing for activeFor after a write. Diverted writes are then cut into pieces
	// of gentleBytes, which bounds the wait of its next write at the network and at the server's disk.
	// The guest also gets two thirds of the time, which leaves its syncs little to write.
	activeFor   = 50 * time.Millisecond
	gentleBytes = 256 << 10

	fullBytes = 1 << 20 // what a mirror writes at once if its data is contiguous
)

// diverter forwards the stream from a client, except that it gives a mirror's large writes to a function,
// one at a time while the guest is writing. Other requests overtake them. The server gets a flush when such a write is done, and
// its reply to that answers the write. Unless the guest is writing, the flushes wait for the writes in line,
// so that the server syncs once for all of them.
type diverter struct {
	To          io.WriteCloser                        // closed if Divert fails
	Least, Most uint64                                // writes of multiples of Least are diverted, up to Most bytes
	Divert      func(data []byte, offset int64) error // returns when a flush would make the data durable
	Wanted      func() bool                           // once it returns false, everything is forwarded
	Done        func()                                // called then, after the last Divert

	nudger *nudger // may be nil

	// Owned by Write.
	requests requests
	begun    bool
	done     bool
	request  []byte // the one that is being collected, with its data
	head     int    // the length of its header

	// Beside a writing guest, the diverted writes wait in two lines, whose pieces take turns.
	// The second is for those of fullBytes,
	// so that a guest's shorter ones do not wait for the mirror's whole buffer.
	last [2]chan struct{} // closed when the last write of a line is over
	turn chan struct{}    // holds a token during Divert

	sending sync.Mutex                // keeps requests to To whole
	failed  atomic.Bool               // a call of Divert
	wrote   atomic.Pointer[time.Time] // of the last write that was forwarded
	buffers sync.Pool

	mu      sync.Mutex
	inLine  int    // the diverted writes that are not done
	flushes []byte // for those that are
}

// Write takes the next piece of the client's stream.
func (d *diverter) Write(piece []byte) (int, error) {
	if !d.begun {
		d.begun, d.requests.skip, d.turn = true, clientFlagsBytes, make(chan struct{}, 1)
		none := make(chan struct{})
		close(none)
		d.last = [2]chan struct{}{none, none}
	}
	for rest := piece; len(rest) > 0; {
		n, err := d.step(rest)
		if err != nil {
			return len(piece) - len(rest), err
		}
		rest = rest[n:]
	}
	return len(piece), nil
}

// step handles the start of p, and returns how many bytes it took.
func (d *diverter) step(p []byte) (int, error) {
	r := &d.requests
	if d.done {
		return d.To.Write(p)
	}
	n := int(min(r.skip, uint64(len(p))))
	if r.skip == 0 {
		n = min(r.want()-len(r.head), len(p))
		d.head += n
	}
	r.Feed(p[:n])
	if d.request = append(d.request, p[:n]...); len(r.head) > 0 || r.skip > 0 && r.skip <= maxCollected {
		return n, nil
	}
	request, head := d.request, d.head
	d.request, d.head = request[:0], 0
	size := uint64(len(request) - head)
	switch {
	case r.lost || r.skip > 0 || !d.Wanted():
		<-d.last[0]
		<-d.last[1]
		d.done, d.request = true, nil
		d.Done()
	case head < requestBytes || size == 0:
	case size%d.Least == 0 && size <= d.Most:
		d.enqueue(request, head)
		return n, nil
	default:
		d.wrote.Store(new(time.Now()))
	}
	return n, d.send(request)
}

// maxCollected is the largest write that QEMU sends.
const maxCollected = 32 << 20

func (d *diverter) send(request []byte) error {
	d.sending.Lock()
	defer d.sending.Unlock()
	_, err := d.To.Write(request)
	return err
}

// enqueue diverts a write. QEMU has at most sixteen in flight. They end when the
// caller closes To and the stream of Divert.
func (d *diverter) enqueue(request []byte, head int) {
	line := min(1, (len(request)-head)/fullBytes)
	before, over := d.last[line], make(chan struct{})
	d.last[line], d.request = over, nil
	if d.nudger != nil {
		d.nudger.add(request)
	}
	d.mu.Lock()
	d.inLine++
	d.mu.Unlock()
	if spare, ok := d.buffers.Get().(*[]byte); ok {
		d.request = (*spare)[:0]
	}
	go func() {
		defer close(over)
		if d.divert(request[:head], request[head:], before) != nil {
			d.To.Close()
		}
		d.buffers.Put(&request)
		<-before
	}()
}

// divertPiece calls Divert, unless that has failed before.
func (d *diverter) divertPiece(data []byte, offset int64) error {
	if d.failed.Load() {
		return net.ErrClosed
	}
	err := d.Divert(data, offset)
	if err != nil {
		d.failed.Store(true)
	}
	return err
}

// divertGently gives a write to Divert in small pieces, when the write before it in its line is over.
func (d *diverter) divertGently(data []byte, offset int64, before <-chan struct{}) error {
	<-before
	for piece := range slices.Chunk(data, gentleBytes) {
		d.turn <- struct{}{}
		began := time.Now()
		err := d.divertPiece(piece, offset)
		if <-d.turn; err != nil {
			return err
		}
		if offset += int64(len(piece)); len(data) > fullBytes/2 && d.wroteWithin(activeFor) {
			time.Sleep(min(2*time.Since(began), activeFor))
		}
	}
	return nil
}

func (d *diverter) divert(head, data []byte, before <-chan struct{}) (err error) {
	offset := int64(binary.BigEndian.Uint64(head[cookieEnds:]))
	if d.wroteWithin(activeFor) {
		err = d.divertGently(data, offset, before)
	} else {
		err = d.divertPiece(data, offset)
	}
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(head[magicBytes:], wire.CmdFlush) // without flags
	clear(head[cookieEnds:])
	return d.flush(head)
}

// flush sends the flush for a write that is done, or leaves that to a later one.
func (d *diverter) flush(request []byte) error {
	d.mu.Lock()
	requests := append(d.flushes, request...)
	if d.inLine--; d.inLine > 0 && !d.wroteWithin(activeFor) {
		d.flushes, requests = requests, nil
	} else {
		d.flushes = nil
	}
	d.mu.Unlock()
	if requests == nil {
		return nil
	}
	return d.send(requests)
}

func (d *diverter) wroteWithin(span time.Duration) bool {
	at := d.wrote.Load()
	return at != nil && time.Since(*at) < span
}
