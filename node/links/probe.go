package links

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// A peer is probed every busyProbe if something was sent to it within busyTime.
	busyProbe = 100 * time.Millisecond
	idleProbe = 500 * time.Millisecond
	busyTime  = 10 * time.Second

	// A link is silent when a probe is unacknowledged for silentAfter and two round trips. That lets
	// TCP send a lost probe again, and moves Raft before a leader steps down, which takes a second.
	silentAfter = 320 * time.Millisecond

	// reconnectEvery is the time between two attempts on a failed link.
	reconnectEvery = time.Second

	// holdDown is how long a link that was silent must work before connections return to it.
	holdDown = 5 * time.Second
)

// ConnectTimeout is how long a Dialer should wait for TCP's handshake if it offers only Proto. Such
// a dial is repeated, so it need not wait for TCP's growing pauses.
const ConnectTimeout = time.Second

// probe keeps the state of one link to a peer current.
func (n *Network) probe(p *peer, link Link) {
	for last := unknown; ; {
		began := time.Now()
		c, err := n.connect(p.ctx, p.node, link, hello{Purpose: forProbe})
		if err == nil {
			upAt := time.Now()
			if last == silent {
				upAt = upAt.Add(holdDown)
			}
			err = p.sendProbes(c, link, upAt)
			_ = c.TCP.SetLinger(0) // The kernel need not deliver the last probe.
			c.Close()
		}
		last = stateAfter(err)
		p.set(link, last)
		if !backoff.Sleep(p.ctx, max(busyProbe, reconnectEvery-time.Since(began))) {
			return
		}
	}
}

func stateAfter(err error) state {
	if errors.Is(err, errNoDataAddress) {
		return unknown
	}
	for _, silence := range []error{
		os.ErrDeadlineExceeded, context.DeadlineExceeded, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.EADDRNOTAVAIL,
	} {
		if errors.Is(err, silence) {
			return silent
		}
	}
	return refusing
}

// sendProbes returns when a probe fails. A probe is one meaningless byte outside of TLS.
func (p *peer) sendProbes(c Carrier, link Link, upAt time.Time) error {
	for {
		if time.Now().Before(upAt) {
			p.set(link, recovering)
		} else {
			p.set(link, up)
		}
		if _, err := c.TCP.Write([]byte{0}); err != nil {
			return err
		}
		if err := awaitAck(p.ctx, c.TCP, p.interval()); err != nil {
			return err
		}
	}
}

func (p *peer) interval() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.written.Swap(false) {
		p.busyUntil = time.Now().Add(busyTime)
	}
	if time.Now().Before(p.busyUntil) {
		return busyProbe
	}
	return idleProbe
}

// awaitAck waits for at least wait, and until the other kernel has acknowledged all that was written.
func awaitAck(ctx context.Context, c *net.TCPConn, wait time.Duration) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	for sent := time.Now(); backoff.Sleep(ctx, wait); wait = busyProbe / 2 {
		waited := time.Since(sent) // Read first, so that a pause of this process cannot count as silence.
		var info *unix.TCPInfo
		closed := raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.SOL_TCP, unix.TCP_INFO) })
		switch {
		case closed != nil || err != nil:
			return cmp.Or(closed, err)
		case info.State != unix.BPF_TCP_ESTABLISHED:
			return syscall.ECONNRESET
		case info.Unacked == 0 && info.Notsent_bytes == 0:
			return nil
		case waited > silentAfter+2*time.Duration(info.Rtt)*time.Microsecond:
			return os.ErrDeadlineExceeded
		}
	}
	return ctx.Err()
}
