package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
)

// diskStream forwards the writes to one disk from the hypervisor to the replica.
type diskStream struct {
	*replicaLink
	socket
	log      *slog.Logger
	listener net.Listener // nil: it was not opened

	turn chan struct{} // holds a token of who connects to the replica, or is connected

	diskFilling
	pipe atomic.Pointer[pipe] // of the last connection

	mu      sync.Mutex
	first   net.Conn           // the connection that the hypervisor gets first, if it comes soon
	stands  time.Time          // since when that is there
	open    net.Conn           // the far end of the one that it has; nil: none
	over    chan struct{}      // closed when that one is over
	parted  time.Time          // when the hypervisor ended the last connection to the replica in good order: both sides had the same then; zero: it did not, or has connected again
	hurry   context.CancelFunc // ends the last attempt to connect, for which the hypervisor may wait; nil: there was none
	wanted  time.Time          // since when the hypervisor wants one, and had none that lasted; zero: it does not
	reached time.Time          // until when the replica's node is known to answer
	closed  bool
	absent  bool // the hypervisor waits, and the replica's host answers that its daemon is not there

	// refuser, unless nil, answers in place of the replica: the hypervisor notes what that lacks.
	refuser func(context.Context) (net.Conn, error)
}

// diskFilling is how far one disk of a replica has been set up.
type diskFilling struct {
	unmirrored []peer.Extent // the disk's map while the replica's node creates it; owned by the worker
	prepared   bool          // that node has created the disk; owned by the worker
	triedCopy  bool          // see linkSecondCopy; owned by the worker
	compares   atomic.Bool   // the mirror's copy goes through a second connection, until the replica is current
	opened     atomic.Bool   // a connection to the disk has succeeded
	grown      atomic.Int64  // the size to which both sides were last extended
}

// silent tells whether the replica's disk has been out of reach for so long that it is to be given up. One that nobody can write to is, too: each connection breaks.
func (l *diskStream) silent() bool { return l.lostWrites() || l.unreachable() }

func (l *diskStream) unreachable() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open == nil && (l.absent || time.Since(l.reached) > holdBack || !l.wanted.IsZero() && time.Since(l.wanted) > holdBack)
}

// rests takes note that nothing waits now.
func (l *diskStream) rests() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wanted, l.absent = time.Time{}, false
	if time.Now().After(l.reached) {
		l.reached = time.Now()
	}
}

// watch keeps a connection ready while the hypervisor has none: it connects again only when it has something to write, and what it has written is safe meanwhile.
// Without that nobody would know whether the replica's node answers.
func (l *diskStream) watch(ctx context.Context) {
	for backoff.Sleep(ctx, lookEvery) && !l.isClosed() {
		select {
		case l.turn <- struct{}{}:
			l.standReady(ctx)
			<-l.turn
		default:
			l.awaitEnd(ctx)
		}
	}
}

// awaitEnd returns when the connection that the hypervisor has, if any, is over.
func (l *diskStream) awaitEnd(ctx context.Context) {
	l.mu.Lock()
	open, over := l.open != nil, l.over
	l.mu.Unlock()
	if open {
		select {
		case <-over:
		case <-ctx.Done():
		}
	}
}

func (l *diskStream) standReady(ctx context.Context) {
	l.mu.Lock()
	known := time.Now().Before(l.reached) || l.refuser != nil
	l.mu.Unlock()
	if !known {
		_ = l.reach(ctx) // it is tried again
	}
}

// reach connects to the replica, and keeps the connection ready.
func (l *diskStream) reach(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	l.mu.Lock()
	l.hurry = cancel
	l.mu.Unlock()
	conn, err := l.dial(bounded, false)
	if err != nil {
		return err
	}
	l.standBy(conn)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reached = time.Now().Add(standTime)
	return nil
}

// refuse has somebody refuse what the hypervisor sends, in place of the replica, or ends that. It returns when the connection is over that there was.
func (l *diskStream) refuse(on bool) {
	l.mu.Lock()
	l.refuser, l.wanted, l.absent = nil, time.Time{}, false
	if on {
		l.refuser = l.sender.Driver.Refuse
	}
	open, over := l.open, l.over
	if l.hurry != nil {
		l.hurry()
	}
	l.mu.Unlock()
	if open != nil {
		open.Close()
		<-over
	}
}

// standBy keeps a connection ready for the hypervisor, in place of one that it did not take.
func (l *diskStream) standBy(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first != nil {
		l.first.Close()
	}
	if l.first, l.stands = conn, time.Now(); l.closed && conn != nil {
		conn.Close()
	}
}

func (l *diskStream) dial(ctx context.Context, anew bool) (net.Conn, error) {
	name := l.name()
	name.Anew = anew
	conn, err := l.sender.Peers.Replica(ctx, l.in.Replica.Node, name)
	if err == nil {
		l.opened.Store(true)
	}
	return conn, err
}

// name identifies the disk to the replica's node.
func (l *diskStream) name() peer.Copy {
	return peer.Copy{Instance: l.in.ID, Epoch: l.in.Replica.Epoch, Disk: string(l.disk)}
}

// accept takes the hypervisor's connections through to the replica, one at a time: it has no more than one that is of use.
func (l *diskStream) accept(ctx context.Context) {
	l.sender.accepting.Store(l, nil)
	defer l.sender.accepting.Delete(l)
	for {
		near, err := l.listener.Accept()
		if err != nil {
			return // it was closed
		}
		if err := l.carry(ctx, near); err != nil && ctx.Err() == nil {
			l.log.Info("replica connection ended", "err", err)
		}
	}
}

func (l *diskStream) carry(ctx context.Context, near net.Conn) error {
	defer near.Close()
	l.traffic.Add(1)
	defer l.traffic.Add(1)
	l.mu.Lock()
	if l.wanted.IsZero() {
		l.wanted = time.Now()
	}
	l.mu.Unlock()
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	far, refuses, err := l.awaitFar(ctx)
	if err != nil {
		return err
	}
	if !refuses {
		far = l.comparing(ctx, far)
	}
	if !l.take(far, refuses) {
		far.Close()
		return ctx.Err()
	}
	parted := false
	p := pipe{near: near, far: far, backlog: l.sender.Driver.Backlog(), heard: func(piece []byte) {
		l.traffic.Add(1)
		parted = l.sender.GoOn && l.sender.Driver.Farewell(piece)
	}}
	if !refuses {
		p.ahead = l.sendAhead()
	}
	l.pipe.Store(&p)
	p.run()
	l.mu.Lock()
	if parted && !refuses {
		l.parted = time.Now()
	}
	if l.open, l.reached = nil, time.Now(); time.Since(p.began) > holdBack {
		l.wanted = time.Time{}
	}
	close(l.over)
	l.mu.Unlock()
	return fmt.Errorf("the connection closed after %v", time.Since(p.began).Round(time.Millisecond))
}

// awaitFar repeats far while the replica's daemon restarts. The hypervisor's connection stays open
// meanwhile, because QEMU waits for seconds before it tries a new one.
func (l *diskStream) awaitFar(ctx context.Context) (conn net.Conn, refuses bool, err error) {
	for began := time.Now(); ; {
		conn, refuses, err = l.far(ctx)
		absent := isAbsent(err)
		if absent && time.Since(began) > restartGrace {
			l.mu.Lock()
			l.absent = l.refuser == nil
			l.mu.Unlock()
			select {
			case l.wake <- struct{}{}:
			default:
			}
		}
		if !absent && !errors.Is(err, context.Canceled) || time.Since(began) > dialTimeout || l.isClosed() || !backoff.Sleep(ctx, partEvery) {
			return conn, refuses, err
		}
	}
}

// isAbsent reports whether a host has answered that its daemon does not accept connections.
func isAbsent(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

func (l *diskStream) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// far gives the connection that stands ready, if it is fresh, or makes one: to the replica, or to somebody who refuses.
func (l *diskStream) far(ctx context.Context) (conn net.Conn, refuses bool, err error) {
	bounded, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	l.mu.Lock()
	if l.hurry, refuses = cancel, l.refuser != nil; !refuses {
		conn, l.first = l.first, nil
	}
	old, refuser := time.Since(l.stands) > freshTime, l.refuser
	l.mu.Unlock()
	if conn != nil && old {
		conn.Close()
		conn = nil
	}
	switch {
	case refuses:
		conn, err = refuser(bounded)
	case conn == nil:
		conn, err = l.dial(bounded, false)
	}
	return conn, refuses, err
}

// take takes note of the connection that the hypervisor gets. One that was made before refuse was called is of no use.
func (l *diskStream) take(far net.Conn, refuses bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || (l.refuser != nil) != refuses {
		return false
	}
	l.open, l.over, l.parted, l.absent = far, make(chan struct{}), time.Time{}, false
	return true
}

// close ends the connection. Whoever carries it sees that.
func (l *diskStream) close() {
	if l.listener != nil {
		l.listener.Close()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, c := range []net.Conn{l.first, l.open} {
		if c != nil {
			c.Close()
		}
	}
}
