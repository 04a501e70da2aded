package routing

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

func forwarding(externalFirst, externalLast, internalFirst, internalLast uint16, fixed netip.Addr) spec.Forwarding {
	return spec.Forwarding{
		ExternalFirst: externalFirst, ExternalLast: externalLast, InternalFirst: internalFirst, InternalLast: internalLast, Fixed: fixed,
	}
}

// Floating IPs work without the gateway host, also one from another subnet of the external network.
func TestFloatingIP_IsServedByTheGuestsHost(t *testing.T) {
	c := newCloud(t, 2)
	second := prefix("198.18.0.1/24")
	c.external = append(c.external, spec.Subnet{Prefix: second.Masked(), Gateway: second.Addr()})
	ht.Configure(t, c.Outside, "eth0", second)
	r := c.addRouter(10, c.hosts[1], 1)
	a, b := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[0], 1, 12)
	r.float(public(20), a.ip4, a.host)
	r.float(addr("198.18.0.21"), b.ip4, b.host)
	c.apply()
	c.cut(r.gateway, "u")
	c.cut(r.gateway, "x")

	c.call(c.Outside, public(20), 22, ht.Upstream.Addr())
	c.call(a.Namespace, ht.Far, 22, public(20))
	c.call(c.Outside, addr("198.18.0.21"), 22, second.Addr())
	c.call(b.Namespace, ht.Far, 22, addr("198.18.0.21"))
	c.call(a.Namespace, addr("198.18.0.21"), 22, public(20))
	must(t, ht.Ping(c.Outside, public(20), 5000, ht.Timeout))

	// The outside sends 1,500 bytes with "don't fragment", and must learn the internal MTU.
	sender := c.udp(c.Outside, netip.AddrPortFrom(ht.Far, 0).String())
	_, err := sender.WriteToUDPAddrPort(make([]byte, 1472), netip.MustParseAddrPort("198.18.0.21:7000"))
	must(t, err)
	eventually(t, "the outside knows the path MTU", func() bool {
		routes, err := c.Outside.RouteGet(net.ParseIP("198.18.0.21"))
		return err == nil && routes[0].MTU == 1450
	})

	c.route(c.Outside, "10.0.0.0/16", public(20))
	if c.arrives(c.Outside, ht.Far, b.ip4, b.Namespace) {
		t.Error("a packet for a fixed address passes the port of a floating IP")
	}
	c.addLoopback(c.Outside, ip4(1, 99))
	if c.arrives(c.Outside, ip4(1, 99), public(20), a.Namespace) {
		t.Error("a packet from outside passes with an internal source")
	}
}

// Every guest can call every floating IP: on its own host or not, on the gateway host or not.
func TestFloatingIP_CanBeCalledFromInside(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	c.addRouter(11, c.hosts[0], 2)
	stranger := c.addGuest(c.hosts[0], 2, 11)
	var callers []*guest
	own := map[*guest]netip.Addr{}
	for i, h := range c.hosts {
		g := c.addGuest(h, 1, 20+i)
		own[g] = r.float(public(20+i), g.ip4, h).address
		callers = append(callers, g, c.addGuest(h, 1, 30+i))
	}
	central := c.addGuest(c.hosts[0], 1, 22) // as if its host had no provider bridge
	own[central] = r.float(public(22), central.ip4, r.gateway).address
	callers = append(callers, central)

	for _, r.noSNAT = range []bool{false, true} {
		c.apply()
		for _, target := range own {
			c.call(stranger.Namespace, target, 22, public(11))
			c.call(c.Outside, target, 22, ht.Upstream.Addr())
			for _, g := range callers {
				seenAs, ok := own[g]
				if !ok && r.noSNAT {
					seenAs = target
				} else if !ok {
					seenAs = public(10)
				}
				c.call(g.Namespace, target, 22, seenAs)
			}
		}
		for g, floating := range own {
			c.call(g.Namespace, ht.Far, 22, floating)
			ht.MustPing(t, g.Namespace, public(10))
		}
	}
}

// A floating IP for an address that no port owns follows that address from guest to guest.
func TestFloatingIP_FollowsAVirtualAddress(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	a, b, virtual := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[1], 1, 12), ip4(1, 50)
	r.float(public(20), virtual, r.gateway)
	c.apply()
	ht.Configure(t, a.Namespace, "eth0", hostPrefix(virtual))
	c.call(c.Outside, public(20), 22, ht.Upstream.Addr())

	// The second guest takes over. Its kernel sends gratuitous ARP when the link comes up.
	must(t, a.LinkSetDown(ht.Link(t, a.Namespace, "eth0")))
	must(t, b.LinkSetDown(ht.Link(t, b.Namespace, "eth0")))
	must(t, b.Sysctl("ipv4/conf/eth0/arp_notify=1"))
	ht.Configure(t, b.Namespace, "eth0", hostPrefix(virtual))
	must(t, b.LinkSetDown(ht.Link(t, b.Namespace, "eth0")))
	c.configure(b)
	c.call(c.Outside, public(20), 22, ht.Upstream.Addr())
}

// The destination of a migration has no connection entries. Idle connections must continue
// whichever end speaks first, even if all that it sends is a FIN.
func TestFloatingIP_KeepsConnectionsThroughAMigration(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	g, neighbor := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[0], 1, 12)
	f := r.float(public(20), g.ip4, g.host)
	f.standby = c.hosts[1]
	c.apply()
	listener := ht.Listen(t, g.Namespace, 80)
	connect := func() (client, server net.Conn) {
		client, err := ht.Dial(c.Outside, netip.AddrPortFrom(f.address, 80), ht.Timeout)
		must(t, err)
		server, err = listener.Accept()
		must(t, err)
		t.Cleanup(func() { client.Close(); server.Close() })
		return client, server
	}
	var pairs [4][2]net.Conn // the end that speaks first, and the other
	for i := range pairs {
		pairs[i][i%2], pairs[i][1-i%2] = connect()
	}
	outgoing := c.call(g.Namespace, ht.Far, 22, f.address)
	inside := c.call(neighbor.Namespace, f.address, 22, public(10))

	c.migrate(g, f, c.hosts[1])
	for i, pair := range pairs {
		data := make([]byte, 100_000*(1-i/2))
		go func() {
			pair[0].Write(data)
			pair[0].(*net.TCPConn).CloseWrite()
		}()
		pair[1].SetDeadline(time.Now().Add(ht.Timeout))
		if got, err := io.ReadAll(pair[1]); err != nil || len(got) != len(data) {
			t.Errorf("connection %d: got %d of %d bytes: %v", i, len(got), len(data), err)
		}
	}
	must(t, errors.Join(ht.Echo(outgoing, ht.Timeout), ht.Echo(inside, ht.Timeout)))
}

// A floating IP moves to another guest on the same host, and is then disassociated.
func TestFloatingIP_EndsItsConnectionsWhenItMoves(t *testing.T) {
	c := newCloud(t, 1)
	h := c.hosts[0]
	r := c.addRouter(10, h, 1)
	a, b := c.addGuest(h, 1, 11), c.addGuest(h, 1, 12)
	f := r.float(public(20), a.ip4, h)
	c.apply()
	incoming := c.call(c.Outside, f.address, 22, ht.Upstream.Addr())
	client, server := c.udp(b.Namespace, ":5000"), c.udp(c.Outside, ":5000")
	flowIsSeenAs := func(want netip.Addr) {
		t.Helper()
		_, err := client.WriteToUDPAddrPort([]byte("x"), netip.AddrPortFrom(ht.Far, 5000))
		must(t, err)
		server.SetDeadline(time.Now().Add(ht.Timeout))
		if _, from, err := server.ReadFromUDPAddrPort(make([]byte, 1)); err != nil || from.Addr().Unmap() != want {
			t.Errorf("a UDP flow comes from %s, want %s: %v", from, want, err)
		}
	}
	flowIsSeenAs(public(10))

	f.fixed = b.ip4
	c.apply()
	if ht.Echo(incoming, ht.Silence) == nil {
		t.Error("a connection still reaches the former target")
	}
	flowIsSeenAs(f.address)
	incoming = c.call(c.Outside, f.address, 22, ht.Upstream.Addr())

	r.floating = nil
	c.apply()
	if ht.Echo(incoming, ht.Silence) == nil {
		t.Error("a connection outlives its floating IP")
	}
	flowIsSeenAs(public(10))
}

// Ports and ranges lead to a plain guest, which sees the client, and to one with a floating IP.
func TestPortForwarding_ReachesTargetsWithAndWithoutAFloatingIP(t *testing.T) {
	c := newCloud(t, 2)
	r := c.addRouter(10, c.hosts[1], 1)
	plain, translated := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[0], 1, 12)
	r.float(public(20), translated.ip4, translated.host)
	f := r.float(public(21), netip.Addr{}, r.gateway)
	udp := forwarding(53, 53, 5353, 5353, plain.ip4)
	udp.UDP = true
	f.forwardings = []spec.Forwarding{
		forwarding(2222, 2222, 22, 22, plain.ip4), forwarding(20, 25, 20, 25, plain.ip4), forwarding(1020, 1025, 20, 25, plain.ip4),
		forwarding(3000, 3009, 22, 22, plain.ip4), forwarding(4000, 4000, 22, 22, translated.ip4), udp,
	}
	client := ht.Upstream.Addr()
	for _, r.noSNAT = range []bool{true, false} {
		c.apply()
		for _, port := range []uint16{2222, 22, 1022, 3005} {
			c.call(c.Outside, f.address, port, client)
		}
		c.call(c.Outside, f.address, 4000, relayAddress)
		c.call(translated.Namespace, f.address, 2222, public(20))
		c.call(plain.Namespace, f.address, 2222, public(10))
		c.call(plain.Namespace, f.address, 4000, relayAddress)
		c.call(plain.Namespace, public(20), 22, map[bool]netip.Addr{false: public(10), true: public(20)}[r.noSNAT])
	}
	for _, port := range []uint16{1023, 53, 5000} {
		if conn, err := ht.Dial(c.Outside, netip.AddrPortFrom(f.address, port), ht.Silence); err == nil {
			conn.Close()
			t.Errorf("TCP port %d leads to a server", port)
		}
	}
	sender, receiver := c.udp(c.Outside, ":0"), c.udp(plain.Namespace, ":5353")
	_, err := sender.WriteToUDPAddrPort([]byte("x"), netip.AddrPortFrom(f.address, 53))
	must(t, err)
	receiver.SetDeadline(time.Now().Add(ht.Timeout))
	_, err = receiver.Read(make([]byte, 1))
	must(t, err)

	deleted, kept := c.call(c.Outside, f.address, 2222, client), c.call(c.Outside, f.address, 4000, relayAddress)
	f.forwardings = f.forwardings[1:]
	c.apply()
	if ht.Echo(deleted, ht.Silence) == nil {
		t.Error("a connection outlives its forwarding")
	}
	must(t, ht.Echo(kept, ht.Timeout))
}
