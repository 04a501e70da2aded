package nbdstream

import (
	"net"
	"sync"
)

const (
	// MaxLanes is how many connections Spread uses.
	MaxLanes = 4

	laneRequests = 16 // qemu-nbd reads no more from a connection until it has answered one

	// A lane's buffer grows once it has been full. The replies to writes never fill the first.
	firstLaneBuffer = 8 << 10
	laneBuffer      = 256 << 10
)

// Spread returns a connection to a server that can have more writes in flight than one connection of that
// server. When first is full, it calls dial for another, and repeats the client's handshake there. Writes may
// overtake other requests. Nothing may have been sent on first yet.
func Spread(first net.Conn, dial func() (net.Conn, error)) net.Conn {
	l := &lane{Conn: first, replies: splitReplies(), first: true}
	return &lanes{Conn: first, dial: dial, requests: splitRequests(), all: []*lane{l}, arrived: make(chan arrival, MaxLanes), closed: make(chan struct{})}
}

type lanes struct {
	net.Conn // the first
	dial     func() (net.Conn, error)

	// Owned by Write.
	requests  splitter
	handshake []byte
	last      net.Conn // has got the last message

	// Owned by Read.
	unread  arrival
	merging bool // a goroutine reads the first lane, too

	mu      sync.Mutex
	all     []*lane
	arrived chan arrival
	closed  chan struct{}
	once    sync.Once
}

type lane struct {
	net.Conn
	first   bool
	pending int // guarded by lanes.mu

	replies splitter
	buffer  []byte
}

// arrival is whole messages of one lane, or its end.
type arrival struct {
	messages []byte
	err      error
}

func (s *lanes) Write(piece []byte) (int, error) {
	err := s.requests.forward(piece, func(m message) error {
		s.last = s.Conn
		if !m.isRequest() {
			s.handshake = append(s.handshake, m...)
		} else if l, err := s.choose(m); err != nil {
			return err
		} else {
			s.last = l.Conn
		}
		_, err := s.last.Write(m)
		return err
	}, s.last)
	if err != nil {
		return 0, err
	}
	return len(piece), nil
}

// choose counts a request in the first lane with room for it, or else in the one with the fewest.
func (s *lanes) choose(m message) (*lane, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	best := s.all[0]
	for _, l := range s.all {
		if m.changesDisk() && best.pending >= laneRequests && l.pending < best.pending {
			best = l
		}
	}
	if m.changesDisk() && best.pending >= laneRequests && len(s.all) < MaxLanes {
		select {
		case <-s.closed:
			return nil, net.ErrClosed
		default:
		}
		conn, err := s.dial()
		if err != nil {
			return nil, err
		}
		best = &lane{Conn: conn, replies: splitReplies()}
		s.all = append(s.all, best)
		go s.follow(best)
		if _, err := conn.Write(s.handshake); err != nil {
			return nil, err
		}
	}
	best.pending++
	return best, nil
}

// receive reads a lane once. It leaves out the handshakes that the client has not made.
func (s *lanes) receive(l *lane) (a arrival) {
	if l.buffer == nil {
		l.buffer = make([]byte, firstLaneBuffer)
	}
	n, err := l.Read(l.buffer)
	answered := 0
	a.err = l.replies.split(l.buffer[:n], func(m message) error {
		if m.isReply() && m.endsReply() {
			answered++
		}
		if l.first || m.isReply() {
			a.messages = append(a.messages, m...)
		}
		return nil
	})
	if a.err == nil {
		a.err = err
	}
	if n == len(l.buffer) && n < laneBuffer {
		l.buffer = make([]byte, laneBuffer)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l.pending -= answered
	return a
}

// follow passes on what a lane receives, until that or the connection is closed.
func (s *lanes) follow(l *lane) {
	for a := (arrival{}); a.err == nil; {
		a = s.receive(l)
		select {
		case s.arrived <- a:
		case <-s.closed:
			return
		}
	}
}

func (s *lanes) Read(p []byte) (int, error) {
	for len(s.unread.messages) == 0 && s.unread.err == nil {
		s.unread = s.next()
	}
	if len(s.unread.messages) == 0 {
		return 0, s.unread.err
	}
	n := copy(p, s.unread.messages)
	s.unread.messages = s.unread.messages[n:]
	return n, nil
}

// next reads the first lane itself while there is no other. That is full when the second is added, so such a read returns.
func (s *lanes) next() (a arrival) {
	s.mu.Lock()
	first, alone := s.all[0], len(s.all) == 1
	s.mu.Unlock()
	if alone {
		return s.receive(first)
	}
	if !s.merging {
		s.merging = true
		go s.follow(first)
	}
	select {
	case a = <-s.arrived:
	case <-s.closed:
		return arrival{err: net.ErrClosed}
	}
	for a.err == nil && len(s.arrived) > 0 { // The caller may sync once for all of them.
		more := <-s.arrived
		a = arrival{append(a.messages, more.messages...), more.err}
	}
	return a
}

func (s *lanes) Close() error {
	s.once.Do(func() { close(s.closed) })
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.all[1:] {
		l.Close()
	}
	return s.Conn.Close()
}
