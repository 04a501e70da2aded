package balancer

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/kilonova/kilonova/hostnet/haproxy"
	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The last byte of each address, and of its port's MAC.
const (
	gatewayHost = 1
	vipHost     = 2
	memberA     = 11
	memberB     = 12
	absentHost  = 13
)

// lab is a private network on two hosts. The first has the load balancer and the client, which is
// also the gateway. The second has the members a and b, which send their names on TCP and UDP
// port 8000. Their security group admits only the virtual IP.
type lab struct {
	*testing.T
	subnet    netip.Prefix
	host      *hostnettest.Host
	balancers *Balancers
	proxyDir  string
	client    *netns.Namespace
	members   map[string]*netns.Namespace

	mu       sync.Mutex
	reported []string
	fault    error
}

// inBothVersions runs a test with IPv4 and with IPv6.
func inBothVersions(t *testing.T, test func(*lab)) {
	t.Parallel()
	for name, subnet := range map[string]string{"IPv4": "10.1.0.0/24", "IPv6": "fd00:1::/64"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newLab(t, netip.MustParsePrefix(subnet)))
		})
	}
}

func newLab(t *testing.T, subnet netip.Prefix) *lab {
	hosts := hostnettest.New(t)
	l := &lab{T: t, subnet: subnet, host: hosts.AddHost(), members: map[string]*netns.Namespace{}}
	other := hosts.AddHost()
	port := func(id string, n byte) spec.Port {
		return spec.Port{ID: id, MAC: spec.MAC{0xfa, 0, 0, 0, 0, n}, Addresses: []netip.Addr{l.address(n)}, Guest: &spec.Guest{}}
	}
	here, there := []spec.Port{port("client", gatewayHost), port("vip", vipHost)}, []spec.Port{port("a", memberA), port("b", memberB)}
	here[1].Guest, here[1].Device = nil, &spec.Device{Namespace: spec.BalancerPrefix + "web"}
	for _, p := range there {
		vip := l.address(vipHost)
		p.Guest.PortSecurity = true
		p.Guest.Rules = []spec.Rule{
			{Ingress: true, IPv6: vip.Is6(), Protocol: -1, Min: -1, Max: -1, Remote: netip.PrefixFrom(vip, vip.BitLen())},
			{IPv6: vip.Is6(), Protocol: -1, Min: -1, Max: -1},
		}
	}
	network := func(local, remote []spec.Port, peer netip.Addr) *spec.Network {
		n := &spec.Network{ID: "net", MTU: 1450, Uplink: spec.Uplink{VNI: 7}, Ports: local, Hosts: []netip.Addr{peer}}
		for _, p := range remote {
			n.Remote = append(n.Remote, spec.RemotePort{MAC: p.MAC, Host: peer})
		}
		return n
	}
	l.host.Apply(network(here, there, other.Tunnel))
	other.Apply(network(there, here, l.host.Tunnel))
	l.client = l.host.Guest("client", netip.PrefixFrom(l.address(gatewayHost), subnet.Bits()), l.far(1), l.far(2))
	for name, n := range map[string]byte{"a": memberA, "b": memberB} {
		l.members[name] = other.Guest(name, netip.PrefixFrom(l.address(n), subnet.Bits()))
		l.serve(name)
	}
	l.proxyDir = t.TempDir()
	l.restart()
	t.Cleanup(func() {
		l.balancers.Close()
		hostnettest.Must(t, haproxy.Remove(l.balancers.proxyDir("web")))
	})
	return l
}

func (l *lab) address(n byte) netip.Addr {
	b := l.subnet.Addr().AsSlice()
	b[len(b)-1] = n
	return netns.Addr(b)
}

// far returns an address of the client that the load balancer reaches only through its gateway.
func (l *lab) far(n int) netip.Prefix {
	if l.subnet.Addr().Is4() {
		return netip.MustParsePrefix(fmt.Sprintf("10.9.0.%d/32", n))
	}
	return netip.MustParsePrefix(fmt.Sprintf("fd00:9::%d/128", n))
}

// serve answers every byte with the member's name, which has one letter.
func (l *lab) serve(name string) {
	listener := hostnettest.Listen(l, l.members[name], 8000)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			l.Cleanup(func() { conn.Close() })
			go func() {
				defer conn.Close()
				for _, err := conn.Read([]byte{0}); err == nil; _, err = conn.Read([]byte{0}) {
					io.WriteString(conn, name)
				}
			}()
		}
	}()
	var packets net.PacketConn
	hostnettest.Must(l, l.members[name].Do(func() (err error) { packets, err = net.ListenPacket("udp", ":8000"); return err }))
	l.Cleanup(func() { packets.Close() })
	go func() {
		for _, from, err := packets.ReadFrom([]byte{0}); err == nil; _, from, err = packets.ReadFrom([]byte{0}) {
			packets.WriteTo([]byte(name), from)
		}
	}()
}

// restart replaces the Balancers by new ones, as a restart of the daemon does.
func (l *lab) restart() {
	if l.balancers != nil {
		l.balancers.Close()
	}
	l.balancers = New(Config{Dir: l.host.Dir, Log: slog.New(slog.DiscardHandler), Report: func(_ string, down []string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.reported = down
	}, ProxyDir: l.proxyDir, Fault: func(_ string, _ uint64, err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.fault = err
	}})
}

func (l *lab) member(id string, n byte) spec.Member {
	at := netip.AddrPortFrom(l.address(n), 8000)
	return spec.Member{ID: id, Address: at, Probe: at, Weight: 1}
}

// apply applies a load balancer with a TCP and a UDP listener on port 80, which share a pool of a
// and b, after edit has changed it.
func (l *lab) apply(edit func(*spec.Balancer, *spec.Pool)) {
	l.Helper()
	s := &spec.Balancer{
		ID: "web", Port: "vip", Address: netip.PrefixFrom(l.address(vipHost), l.subnet.Bits()), Gateway: l.address(gatewayHost),
		Listeners: []spec.Listener{{Port: 80, Pool: "p"}, {UDP: true, Port: 80, Pool: "p"}},
		Pools:     []spec.Pool{{ID: "p", Members: []spec.Member{l.member("a", memberA), l.member("b", memberB)}}},
	}
	if edit != nil {
		edit(s, &s.Pools[0])
	}
	hostnettest.Must(l, l.balancers.Apply(l.Context(), s))
}

// dial connects from one of the client's far addresses to a port of the virtual IP.
func (l *lab) dial(protocol string, from int, port uint16, timeout time.Duration) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: timeout, LocalAddr: &net.TCPAddr{IP: l.far(from).Addr().AsSlice()}}
	if protocol == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: l.far(from).Addr().AsSlice()}
	}
	if err = l.client.Do(func() (err error) {
		conn, err = dialer.Dial(protocol, netip.AddrPortFrom(l.address(vipHost), port).String())
		return err
	}); err == nil {
		l.Cleanup(func() { conn.Close() })
	}
	return conn, err
}

// ask returns the name of the member at the other end of a connection.
func ask(conn net.Conn) (string, error) {
	name := []byte{0}
	conn.SetDeadline(time.Now().Add(hostnettest.Timeout))
	if _, err := conn.Write(name); err != nil {
		return "", err
	}
	_, err := conn.Read(name)
	return string(name), err
}

// connect opens a connection to port 80, and returns it with the name of its member.
func (l *lab) connect(protocol string) (net.Conn, string) {
	l.Helper()
	conn, err := l.dial(protocol, 1, 80, hostnettest.Timeout)
	hostnettest.Must(l, err)
	name, err := ask(conn)
	hostnettest.Must(l, err)
	return conn, name
}

// expectMembers opens as many connections as want has letters, and compares their sorted members.
func (l *lab) expectMembers(protocol, want string) {
	l.Helper()
	var got []string
	for range want {
		_, name := l.connect(protocol)
		got = append(got, name)
	}
	if slices.Sort(got); strings.Join(got, "") != want {
		l.Errorf("%s connections went to %v, want %s", protocol, got, want)
	}
}

func (l *lab) expectAnswer(conn net.Conn, want string) {
	l.Helper()
	if got, err := ask(conn); got != want || err != nil {
		l.Errorf("the %s connection is answered by %q, %v, want %s", conn.LocalAddr().Network(), got, err, want)
	}
}

// connectToEach returns one connection to each member.
func (l *lab) connectToEach(protocol string) map[string]net.Conn {
	l.Helper()
	conns := map[string]net.Conn{}
	for range 2 {
		conn, name := l.connect(protocol)
		conns[name] = conn
	}
	return conns
}

func (l *lab) await(what string, done func() bool) {
	l.Helper()
	for deadline := time.Now().Add(hostnettest.Timeout); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			l.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (l *lab) awaitReport(down ...string) {
	l.Helper()
	l.await(fmt.Sprint("the report ", down), func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return slices.Equal(l.reported, down)
	})
}

func (l *lab) namespace() *netns.Namespace {
	ns, err := l.host.Dir.Get(spec.BalancerPrefix + "web")
	hostnettest.Must(l, err)
	return ns
}
