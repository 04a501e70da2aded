package mirror

import (
	"io"
	"net"
	"sync"
	"time"

	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
)

// A connection on which something was sent and nothing comes back for stallTimeout is dead: a host that lost its power says nothing. It is
// looked at every stallCheck while an answer is due.
const (
	stallTimeout = 4 * time.Second
	stallCheck   = 500 * time.Millisecond
)

// pipe passes bytes on between a hypervisor here and a replica elsewhere, until either ends, or the replica answers nothing.
type pipe struct {
	near, far net.Conn
	began     time.Time
	heard     func(piece []byte) // hears each piece that comes from the near end

	ahead func(far, near io.Writer) virt.AheadStream // unless nil, makes what the pieces pass through

	mu      sync.Mutex
	backlog virt.Backlog
	owed    time.Time // since when an answer is waited for, and none has come; zero: none is
	greeted bool      // the replica has sent something

	due chan struct{} // holds a token when an answer has become due
}

func (p *pipe) asked(piece []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.backlog.Asked(piece); p.owed.IsZero() {
		p.owe()
	}
}

// owe is called with p.mu held.
func (p *pipe) owe() {
	p.owed = time.Now()
	select {
	case p.due <- struct{}{}:
	default:
	}
}

// answered goes on waiting when other requests are open: a guest that waits for those sends nothing more.
func (p *pipe) answered(piece []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.owed, p.greeted = time.Time{}, true
	if p.backlog.Answered(piece) {
		p.owe()
	}
}

// stalls allows more time for the greeting, before which the replica's node may have to open the disk.
func (p *pipe) stalls() bool {
	p.mu.Lock()
	limit := stallTimeout
	if !p.greeted {
		limit = dialTimeout
	}
	p.mu.Unlock()
	return p.waits(limit)
}

// waits reports whether an answer has been due for longer than limit.
func (p *pipe) waits(limit time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.owed.IsZero() && time.Since(p.owed) > limit
}

// run closes both when it returns.
func (p *pipe) run() {
	p.began, p.due = time.Now(), make(chan struct{}, 1)
	p.mu.Lock()
	p.owe() // An NBD server speaks first, so the hypervisor waits before it has asked anything.
	p.mu.Unlock()
	done := make(chan struct{})
	var wg sync.WaitGroup
	var once sync.Once
	var through virt.AheadStream = direct{farWriter{p}, p.near}
	if p.ahead != nil {
		through = p.ahead(farWriter{p}, p.near)
	}
	end := func() {
		once.Do(func() { close(done); p.near.Close(); p.far.Close(); through.Close() })
	}
	wg.Go(func() {
		defer end()
		pour(p.near, p.heard, through.Requests)
	})
	wg.Go(func() {
		defer end()
		pour(p.far, p.answered, through.Replies)
	})
	if p.awaitStall(done) {
		end()
	}
	wg.Wait()
}

// awaitStall returns false when done is closed first. An idle pipe has no timer.
func (p *pipe) awaitStall(done <-chan struct{}) bool {
	for {
		select {
		case <-done:
			return false
		case <-p.due:
		}
		for owed := true; owed; {
			select {
			case <-done:
				return false
			case <-time.After(stallCheck):
			}
			if p.stalls() {
				return true
			}
			owed = p.waits(-1)
		}
	}
}

// farWriter counts all that the replica is asked, so that a write that was sent ahead can stall the pipe, too.
type farWriter struct{ *pipe }

func (w farWriter) Write(piece []byte) (int, error) {
	w.asked(piece)
	return w.far.Write(piece)
}

// direct is a virt.AheadStream that sends nothing ahead.
type direct struct{ far, near io.Writer }

func (d direct) Requests(piece []byte) error {
	_, err := d.far.Write(piece)
	return err
}

func (d direct) Replies(piece []byte) error {
	_, err := d.near.Write(piece)
	return err
}

func (direct) Close() {}

// pour passes bytes on, and tells of each piece before it does.
func pour(from net.Conn, tell func(piece []byte), to func(piece []byte) error) {
	peer.Forward(from, func(piece []byte) error {
		tell(piece)
		return to(piece)
	})
}
