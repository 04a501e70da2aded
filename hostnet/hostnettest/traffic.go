package hostnettest

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

const (
	// Timeout is how long to wait for something that should happen.
	Timeout = 20 * time.Second
	// Silence is how long to wait for something that should not. The kernel forwards a packet within
	// the call that sends it, so this can be short.
	Silence = 100 * time.Millisecond
)

// Ping sends echo requests with size bytes of data, at least 8, until one is answered or the
// timeout has passed.
func Ping(from *netns.Namespace, to netip.Addr, size int, timeout time.Duration) error {
	_, err := PingSender(from, to, size, timeout)
	return err
}

// PingSender is Ping, and returns the address that the answer came from.
func PingSender(from *netns.Namespace, to netip.Addr, size int, timeout time.Duration) (sender netip.Addr, _ error) {
	network, request, reply := "ip4:icmp", byte(8), byte(0)
	if to.Is6() {
		network, request, reply = "ip6:ipv6-icmp", 128, 129
	}
	var conn net.PacketConn
	if err := from.Do(func() (err error) { conn, err = net.ListenPacket(network, ""); return err }); err != nil {
		return sender, err
	}
	defer conn.Close()
	packet := make([]byte, 8+max(size, 8))
	rand.Read(packet[4:])
	packet[0] = request
	sum := Checksum(packet) // the kernel replaces it for IPv6
	packet[2], packet[3] = byte(sum>>8), byte(sum)
	answer := make([]byte, len(packet)+60)
	var err error
	for end := time.Now().Add(timeout); time.Now().Before(end); {
		_, err = conn.WriteTo(packet, &net.IPAddr{IP: to.AsSlice()})
		conn.SetReadDeadline(time.Now().Add(Silence / 2))
		for {
			n, peer, readErr := conn.ReadFrom(answer)
			if readErr != nil {
				break
			}
			if n == len(packet) && answer[0] == reply && bytes.Equal(answer[4:n], packet[4:]) {
				return netns.Addr(peer.(*net.IPAddr).IP), nil
			}
		}
	}
	if err != nil {
		return sender, fmt.Errorf("ping %s: %w", to, err)
	}
	return sender, fmt.Errorf("ping %s: no answer in %s", to, timeout)
}

// Checksum returns the Internet checksum of data (RFC 1071).
func Checksum(data []byte) uint16 {
	var sum uint32
	for i, b := range data {
		sum += uint32(b) << (8 * (1 - i%2))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// MustPing ends the test unless a ping is answered.
func MustPing(t testing.TB, from *netns.Namespace, to netip.Addr) {
	t.Helper()
	Must(t, Ping(from, to, 56, Timeout))
}

// MustNotPing fails the test if a ping is answered.
func MustNotPing(t testing.TB, from *netns.Namespace, to netip.Addr) {
	t.Helper()
	if Ping(from, to, 56, Silence) == nil {
		t.Errorf("%s answered a ping", to)
	}
}

// Listen opens a TCP port on all addresses of a namespace until the test ends.
func Listen(t testing.TB, ns *netns.Namespace, port uint16) net.Listener {
	t.Helper()
	var listener net.Listener
	Must(t, ns.Do(func() (err error) { listener, err = net.Listen("tcp", fmt.Sprint(":", port)); return err }))
	t.Cleanup(func() { listener.Close() })
	return listener
}

// Serve runs a TCP server until the test ends. It sends each client a line with the address that it
// sees, and then echoes.
func Serve(t testing.TB, ns *netns.Namespace, port uint16) {
	t.Helper()
	listener := Listen(t, ns, port)
	var running sync.WaitGroup
	var conns []net.Conn
	accepted := make(chan struct{})
	go func() {
		defer close(accepted)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conns = append(conns, conn)
			running.Go(func() {
				defer conn.Close()
				fmt.Fprintln(conn, conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap())
				io.Copy(conn, struct{ io.Reader }{conn})
			})
		}
	}()
	t.Cleanup(func() {
		listener.Close()
		<-accepted
		for _, conn := range conns {
			conn.Close()
		}
		running.Wait()
	})
}

// Dial opens a TCP connection.
func Dial(from *netns.Namespace, to netip.AddrPort, timeout time.Duration) (conn net.Conn, err error) {
	err = from.Do(func() error {
		conn, err = net.DialTimeout("tcp", to.String(), timeout)
		return err
	})
	return conn, err
}

// Call connects to a server of Serve, and returns the address that the server saw. The caller
// closes the connection.
func Call(from *netns.Namespace, to netip.AddrPort, timeout time.Duration) (net.Conn, netip.Addr, error) {
	conn, err := Dial(from, to, timeout)
	if err != nil {
		return nil, netip.Addr{}, err
	}
	conn.SetDeadline(time.Now().Add(timeout))
	var line string
	var seen netip.Addr
	if _, err = fmt.Fscanln(conn, &line); err == nil {
		seen, err = netip.ParseAddr(line)
	}
	if err != nil {
		conn.Close()
		return nil, seen, err
	}
	return conn, seen, nil
}

// Echo sends a byte on a connection of Call, and waits for it to come back.
func Echo(conn net.Conn, timeout time.Duration) error {
	conn.SetDeadline(time.Now().Add(timeout))
	b := []byte{'x'}
	if _, err := conn.Write(b); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, b)
	return err
}

// Scan sends one UDP datagram to each of count addresses, beginning with first.
func Scan(t testing.TB, from *netns.Namespace, first netip.Addr, count int) {
	t.Helper()
	var conn *net.UDPConn
	Must(t, from.Do(func() (err error) { conn, err = net.ListenUDP("udp", nil); return err }))
	defer conn.Close()
	raw, err := conn.SyscallConn()
	Must(t, err)
	// Datagrams count against the socket while they wait for a neighbour.
	Must(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, 64<<20) }))
	Must(t, err)
	for a := first; count > 0; a, count = a.Next(), count-1 {
		_, _ = conn.WriteToUDPAddrPort([]byte("x"), netip.AddrPortFrom(a, 9)) // a full neighbour table refuses some
	}
}

// Nft runs an nftables script that must succeed.
func Nft(t testing.TB, ns *netns.Namespace, script string) string {
	t.Helper()
	out, err := ns.Nft(t.Context(), script)
	Must(t, err)
	return out
}
