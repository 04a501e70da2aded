package gossip

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/freebind"
)

const (
	firstLinkTimeout = 500 * time.Millisecond // until a dial tries the second link
	socketRetry      = 100 * time.Millisecond
	receiveBuffer    = 2 << 20 // as in memberlist's transport
)

// SecondLink is another path between the nodes that have one.
type SecondLink struct {
	Addr netip.Addr // of this node; Config.Port must not be 0

	// AddrOf returns the second address of the node with a first one, or the zero Addr.
	AddrOf func(first netip.Addr) netip.Addr
}

// twoLinks is a transport that sends each packet on both links. Memberlist ignores duplicates, so
// gossip need not know which link works.
type twoLinks struct {
	self    netip.AddrPort
	second  *SecondLink
	udp     []*net.UDPConn // by link
	sockets []io.Closer
	packets chan *memberlist.Packet
	streams chan net.Conn
	ctx     context.Context
	cancel  context.CancelFunc
	done    sync.WaitGroup
}

func listenOnTwoLinks(ctx context.Context, self netip.AddrPort, second *SecondLink) (*twoLinks, error) {
	t := &twoLinks{self: self, second: second, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	t.ctx, t.cancel = context.WithCancel(ctx)
	for _, at := range []netip.AddrPort{self, netip.AddrPortFrom(second.Addr, self.Port())} {
		tcp, err := freebind.TCP(at.String())
		if err != nil {
			return nil, errors.Join(err, t.Shutdown())
		}
		udp, err := freebind.UDP(at.String())
		if err != nil {
			return nil, errors.Join(err, tcp.Close(), t.Shutdown())
		}
		_ = udp.SetReadBuffer(receiveBuffer) // A smaller one only loses more of a burst.
		t.udp, t.sockets = append(t.udp, udp), append(t.sockets, tcp, udp)
		t.done.Go(func() { t.accept(tcp) })
		t.done.Go(func() { t.receive(udp) })
	}
	return t, nil
}

func (t *twoLinks) accept(l net.Listener) {
	for t.ctx.Err() == nil {
		c, err := l.Accept()
		if err != nil {
			backoff.Sleep(t.ctx, socketRetry)
			continue
		}
		select {
		case t.streams <- c:
		case <-t.ctx.Done():
			_ = c.Close()
		}
	}
}

func (t *twoLinks) receive(c *net.UDPConn) {
	for buffer := make([]byte, 1<<16); t.ctx.Err() == nil; {
		n, from, err := c.ReadFrom(buffer)
		if err != nil {
			backoff.Sleep(t.ctx, socketRetry)
		} else if n > 0 {
			select {
			case t.packets <- &memberlist.Packet{Buf: bytes.Clone(buffer[:n]), From: from, Timestamp: time.Now()}:
			case <-t.ctx.Done():
			}
		}
	}
}

// WriteTo fails only if the packet could be sent on neither link.
func (t *twoLinks) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	err = sendOrDrop(t.udp[0], b, to.Addr(), to.Port())
	if second := t.second.AddrOf(to.Addr()); second.IsValid() && sendOrDrop(t.udp[1], b, second, to.Port()) == nil {
		err = nil
	}
	return time.Now(), err
}

// sendOrDrop never waits. On a dead link, packets that wait for ARP can fill the socket's buffer.
func sendOrDrop(c *net.UDPConn, b []byte, ip netip.Addr, port uint16) error {
	var to unix.Sockaddr = &unix.SockaddrInet6{Addr: ip.As16(), Port: int(port)}
	if ip.Is4() {
		to = &unix.SockaddrInet4{Addr: ip.As4(), Port: int(port)}
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { err = unix.Sendto(int(fd), b, unix.MSG_DONTWAIT, to) })
	if err = errors.Join(closed, err); err != nil {
		return &net.OpError{Op: "write", Net: "udp", Err: err} // Memberlist counts only this as a failed probe.
	}
	return nil
}

// DialTimeout tries the first link briefly, then the second, and then the first for the rest of the time.
func (t *twoLinks) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	if second := t.second.AddrOf(to.Addr()); second.IsValid() {
		d := net.Dialer{Timeout: min(firstLinkTimeout, timeout/3)}
		if c, err := d.DialContext(ctx, "tcp", addr); err == nil {
			return c, nil
		}
		d = net.Dialer{Timeout: timeout / 3, LocalAddr: &net.TCPAddr{IP: t.second.Addr.AsSlice()}}
		if c, err := d.DialContext(ctx, "tcp", netip.AddrPortFrom(second, to.Port()).String()); err == nil {
			return c, nil
		}
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *twoLinks) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *twoLinks) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// FinalAdvertiseAddr returns the first address, by which all members know this one.
func (t *twoLinks) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.self.Addr().AsSlice(), int(t.self.Port()), nil
}

// PacketCh implements memberlist.Transport.
func (t *twoLinks) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *twoLinks) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport.
func (t *twoLinks) Shutdown() error {
	t.cancel()
	for _, s := range t.sockets {
		_ = s.Close()
	}
	t.done.Wait()
	return nil
}
