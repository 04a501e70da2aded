package simnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// The ports on which every Endpoint listens.
const (
	NamePort = 7000 // TCP and UDP: it answers with its name and the address of the client
	sinkPort = 7001 // TCP: it discards what it gets
)

const (
	askTimeout = 2 * time.Second
	streamSize = 128 << 10 // of each read and write of a throughput measurement
)

// The addresses of the lab's outside that lie behind its upstream router.
var (
	Far  = netip.MustParseAddr(lab.FarAddress)
	Far6 = netip.MustParseAddr(lab.FarAddress6)
)

// Endpoint is a network stack that sends and answers test traffic.
type Endpoint struct {
	Name string

	do      func(func() error) error // runs a function in its namespace
	sources []netip.Addr             // that it sends from; empty: the kernel chooses
	sockets []io.Closer
	serving sync.WaitGroup
}

// NewOutside returns the endpoint at Far and Far6. The caller must close it.
func NewOutside(o *lab.Outside) (*Endpoint, error) {
	e := &Endpoint{Name: "outside", do: o.Do, sources: []netip.Addr{Far, Far6}}
	if err := e.serve(e.sources...); err != nil {
		e.Close()
		return nil, fmt.Errorf("listen outside: %w", err)
	}
	return e, nil
}

// Close stops the endpoint's servers. Its kernel still answers pings, and refuses connections.
func (e *Endpoint) Close() {
	for _, s := range e.sockets {
		_ = s.Close() // they only listen
	}
	e.sockets = nil
	e.serving.Wait()
}

// Do runs f in the endpoint's namespace. Sockets that f opens and processes that it starts stay there.
func (e *Endpoint) Do(f func() error) error { return e.do(f) }

// AddRoute routes a prefix to a next hop.
func (e *Endpoint) AddRoute(to netip.Prefix, via netip.Addr) error {
	return e.do(func() error { return netlink.RouteReplace(&netlink.Route{Dst: ipNet(to), Gw: via.AsSlice()}) })
}

// family returns the name of a protocol for one IP version, such as "tcp4".
func family(protocol string, a netip.Addr) string {
	if a.Is4() {
		return protocol + "4"
	}
	return protocol + "6"
}

func (e *Endpoint) serve(addresses ...netip.Addr) error {
	return e.do(func() error {
		for _, a := range addresses {
			for port, handle := range map[uint16]func(net.Conn){NamePort: e.tellName, sinkPort: discard} {
				l, err := net.Listen(family("tcp", a), netip.AddrPortFrom(a, port).String())
				if err != nil {
					return err
				}
				e.sockets = append(e.sockets, l)
				e.serving.Go(func() { e.accept(l, handle) })
			}
			conn, err := net.ListenPacket(family("udp", a), netip.AddrPortFrom(a, NamePort).String())
			if err != nil {
				return err
			}
			e.sockets = append(e.sockets, conn)
			e.serving.Go(func() { e.answerDatagrams(conn) })
		}
		return nil
	})
}

func (e *Endpoint) accept(l net.Listener, handle func(net.Conn)) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		e.serving.Go(func() {
			defer conn.Close()
			handle(conn)
		})
	}
}

func (e *Endpoint) tellName(conn net.Conn) {
	_, _ = fmt.Fprint(conn, e.Name, " ", conn.RemoteAddr()) // the client notices a failure
}

func discard(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	for buffer := make([]byte, streamSize); ; {
		if _, err := conn.Read(buffer); err != nil {
			return
		}
	}
}

func (e *Endpoint) answerDatagrams(conn net.PacketConn) {
	for buffer := make([]byte, 1); ; {
		_, from, err := conn.ReadFrom(buffer)
		if err != nil {
			return
		}
		_, _ = conn.WriteTo(fmt.Append(nil, e.Name, " ", from), from) // the client notices a failure
	}
}

// source returns the address from which the endpoint sends to another, or nil for any.
func (e *Endpoint) source(to netip.Addr) net.IP {
	for _, a := range e.sources {
		if a.Is4() == to.Is4() {
			return a.AsSlice()
		}
	}
	return nil
}

func (e *Endpoint) dial(ctx context.Context, protocol string, to netip.AddrPort) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: askTimeout, LocalAddr: &net.TCPAddr{IP: e.source(to.Addr())}}
	if protocol == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: e.source(to.Addr())}
	}
	err = e.do(func() (err error) {
		conn, err = dialer.DialContext(ctx, family(protocol, to.Addr()), to.String())
		return err
	})
	return conn, err
}

// Reply is what an endpoint answers on NamePort.
type Reply struct {
	Name   string
	Client netip.Addr // the source of the request as it arrived
}

// Ask sends one request over "tcp" or "udp" to an address that leads to an endpoint's NamePort.
func (e *Endpoint) Ask(ctx context.Context, protocol string, to netip.AddrPort) (Reply, error) {
	conn, err := e.dial(ctx, protocol, to)
	if err != nil {
		return Reply{}, fmt.Errorf("ask from %s: %w", e.Name, err)
	}
	defer conn.Close()
	err = conn.SetDeadline(time.Now().Add(askTimeout))
	if err == nil && protocol == "udp" {
		_, err = conn.Write([]byte("?"))
	}
	buffer := make([]byte, 200)
	n, readErr := conn.Read(buffer)
	if err := errors.Join(err, readErr); err != nil {
		return Reply{}, fmt.Errorf("ask from %s: %w", e.Name, err)
	}
	name, from, _ := strings.Cut(string(buffer[:n]), " ")
	client, err := netip.ParseAddrPort(from)
	return Reply{name, client.Addr()}, err
}

// Expect fails unless a TCP request to an address's NamePort gets the given reply. A reply without a
// Client matches any.
func (e *Endpoint) Expect(ctx context.Context, to netip.Addr, want Reply) error {
	return e.ExpectAt(ctx, "tcp", netip.AddrPortFrom(to, NamePort), want)
}

// ExpectAt is Expect for any protocol and port.
func (e *Endpoint) ExpectAt(ctx context.Context, protocol string, to netip.AddrPort, want Reply) error {
	got, err := e.Ask(ctx, protocol, to)
	if err == nil && (got.Name != want.Name || want.Client.IsValid() && got.Client != want.Client) {
		return fmt.Errorf("%s asked %s over %s and got %+v, want %+v", e.Name, to, protocol, got, want)
	}
	return err
}

// Throughput sends one TCP stream to another endpoint for a time, and returns its bits per second.
func (e *Endpoint) Throughput(ctx context.Context, to netip.Addr, d time.Duration) (float64, error) {
	conn, err := e.dial(ctx, "tcp", netip.AddrPortFrom(to, sinkPort))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	began, sent, block := time.Now(), 0, make([]byte, streamSize)
	err = conn.SetDeadline(began.Add(d + time.Minute))
	for ; err == nil && time.Since(began) < d; sent += len(block) {
		_, err = conn.Write(block)
	}
	if err == nil {
		err = conn.(*net.TCPConn).CloseWrite()
	}
	if err == nil {
		_, err = io.Copy(io.Discard, conn) // ends when the other side has read everything
	}
	return 8 * float64(sent) / time.Since(began).Seconds(), err
}
