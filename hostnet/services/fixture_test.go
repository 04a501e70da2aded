package services

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	addr      = netip.MustParseAddr
	cidr      = netip.MustParsePrefix
	routerMAC = spec.MAC{0xfa, 0x16, 0x3e, 0, 0, 1}
	metadata4 = netip.AddrPortFrom(spec.MetadataAddress, metadataPort)
	metadata6 = netip.AddrPortFrom(spec.MetadataAddress6, metadataPort)
)

// newPort returns a guest port whose security groups allow nothing.
func newPort(n byte) spec.Port {
	return spec.Port{
		ID: fmt.Sprint("port", n), MAC: spec.MAC{0xfa, 0x16, 0x3e, 0, 0, n},
		Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, n}), netip.AddrFrom16([16]byte{0xfd, 15: n})},
		Guest:     &spec.Guest{Instance: fmt.Sprint("vm", n), Hostname: fmt.Sprint("vm", n), PortSecurity: true},
	}
}

// newNetwork returns a private network with a subnet of each IP version, and the ports 11 and 12.
func newNetwork() *spec.Network {
	return &spec.Network{
		ID: "net", MTU: 1450, Uplink: spec.Uplink{VNI: 7}, Domain: "cloud.internal",
		Subnets: []spec.Subnet{
			{Prefix: cidr("10.0.0.0/24"), Gateway: addr("10.0.0.1"), DHCP: true},
			{Prefix: cidr("fd00::/64"), Gateway: addr("fd00::1"), DHCP: true, AddressMode: spec.DHCPv6Stateful, RAMode: spec.DHCPv6Stateful},
		},
		Ports: []spec.Port{newPort(11), newPort(12)},
	}
}

// fixedNames has the server vm12 on the network "net".
type fixedNames struct{}

func (fixedNames) Lookup(network, name string) []netip.Addr {
	if network == "net" && name == "vm12" {
		return newPort(12).Addresses
	}
	return nil
}

func (f fixedNames) Reverse(network string, a netip.Addr) (string, bool) {
	return "vm12", slices.Contains(f.Lookup(network, "vm12"), a)
}

// host is a host with real switches and services. Its metadata is the ID of the port that asks.
type host struct {
	*ht.Host
	t          *testing.T
	lab        *ht.Lab
	services   *Services
	forwarders atomic.Pointer[[]netip.AddrPort]
}

func newHost(t *testing.T) *host {
	t.Parallel()
	lab := ht.New(t)
	h := &host{Host: lab.AddHost(), t: t, lab: lab}
	h.forwarders.Store(new([]netip.AddrPort))
	h.start()
	t.Cleanup(func() { h.services.Close() })
	return h
}

func (h *host) start() {
	h.services = New(Config{
		Dir: h.Dir, Names: fixedNames{}, Log: slog.New(slog.NewTextHandler(h.t.Output(), nil)),
		Forward: func(ctx context.Context, _ string, query []byte, tcp bool) ([]byte, error) {
			return Exchange(ctx, h.Dir.Host(), *h.forwarders.Load(), query, tcp)
		},
		Metadata: func(port string) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				size := 0
				fmt.Sscan(r.URL.RawQuery, &size)
				io.WriteString(w, port+strings.Repeat(" ", size))
			})
		},
	})
}

func (h *host) apply(n *spec.Network) {
	h.t.Helper()
	h.Apply(n)
	ht.Must(h.t, h.services.Apply(h.t.Context(), n))
}

// unconfigured returns the guest of a port, which has only its link-local address.
func (h *host) unconfigured(p spec.Port) *netns.Namespace {
	h.t.Helper()
	ns := h.Guest(p.ID)
	ht.Configure(h.t, ns, "eth0", netip.PrefixFrom(p.MAC.LinkLocal(), 64))
	// The kernel made the same address when the link came up, and keeps it tentative until one of
	// its workers has run. Until then, a connection to a link-local address has no source.
	eventually(h.t, "the link-local address is usable", func() bool {
		addresses, err := ns.AddrList(ht.Link(h.t, ns, "eth0"), netlink.FAMILY_V6)
		return err == nil && !slices.ContainsFunc(addresses, func(a netlink.Addr) bool {
			return a.Flags&unix.IFA_F_TENTATIVE != 0
		})
	})
	return ns
}

// guest returns the guest of a port, with its addresses and an on-link route to the services.
func (h *host) guest(p spec.Port) *netns.Namespace {
	h.t.Helper()
	ns := h.unconfigured(p)
	ht.Configure(h.t, ns, "eth0", netip.PrefixFrom(p.Addresses[0], 24), netip.PrefixFrom(p.Addresses[1], 64))
	routeToServices(h.t, ns, "eth0")
	return ns
}

func routeToServices(t *testing.T, ns *netns.Namespace, link string) {
	t.Helper()
	to := &net.IPNet{IP: net.IP{169, 254, 169, 252}, Mask: net.CIDRMask(30, 32)}
	ht.Must(t, ns.RouteReplace(&netlink.Route{Dst: to, LinkIndex: ht.Link(t, ns, link).Attrs().Index, Scope: netlink.SCOPE_LINK}))
}

func run(t *testing.T, ns *netns.Namespace, args ...string) string {
	t.Helper()
	testenv.NeedPrograms(t, args[0])
	var out []byte
	if err := ns.Do(func() (err error) { out, err = exec.Command(args[0], args[1:]...).CombinedOutput(); return err }); err != nil {
		t.Fatalf("%s: %v: %s", args, err, out)
	}
	return string(out)
}

// udhcpc gets a lease with BusyBox's client, and returns the variables that its script sees.
func udhcpc(t *testing.T, ns *netns.Namespace, args ...string) string {
	t.Helper()
	script := filepath.Join(t.TempDir(), "script")
	run(t, ns, "sh", "-c", `printf '#!/bin/sh\n[ $1 != bound ] || env\n' >$0; chmod +x $0`, script)
	return run(t, ns, append([]string{"busybox", "udhcpc", "-fnq", "-t20", "-T1", "-i", "eth0", "-s", script}, args...)...)
}

// scoped adds the zone of eth0 to an IPv6 address. It uses the index, because Go caches the indexes
// of names for the whole process.
func scoped(ns *netns.Namespace, a netip.AddrPort) netip.AddrPort {
	if link, err := ns.LinkByName("eth0"); err == nil {
		return netip.AddrPortFrom(a.Addr().WithZone(fmt.Sprint(link.Attrs().Index)), a.Port())
	}
	return a
}

// get returns the metadata of a guest. The reply is padded to several segments.
func get(ns *netns.Namespace, to netip.AddrPort, timeout time.Duration) (string, error) {
	c, err := ht.Dial(ns, scoped(ns, to), timeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(timeout))
	io.WriteString(c, "GET /?70000 HTTP/1.0\r\n\r\n")
	reply, err := io.ReadAll(c)
	_, body, _ := strings.Cut(string(reply), "\r\n\r\n")
	return strings.TrimSpace(body), err
}

func wantMetadata(t *testing.T, ns *netns.Namespace, to netip.AddrPort, want string) {
	t.Helper()
	if got, err := get(ns, to, ht.Timeout); got != want || err != nil {
		t.Errorf("the metadata at %s is %q (%v), want %q", to, got, err, want)
	}
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(ht.Timeout); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// tap reads and writes the frames of a link.
type tap struct {
	*os.File
	t *testing.T
}

func openTap(t *testing.T, ns *netns.Namespace, name string) *tap {
	t.Helper()
	index := ht.Link(t, ns, name).Attrs().Index
	var s *packetSocket
	ht.Must(t, ns.Do(func() (err error) { s, err = openPacketSocket(index); return err }))
	ht.Must(t, s.raw.Control(func(fd uintptr) { ht.Must(t, unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)) }))
	t.Cleanup(func() { s.Close() })
	return &tap{s.File, t}
}

func (tp *tap) send(p packet) {
	tp.t.Helper()
	_, err := tp.Write(p.frame())
	ht.Must(tp.t, err)
}

// next returns the next packet that matches, or false after the timeout.
func (tp *tap) next(timeout time.Duration, matches func(packet) bool) (packet, bool) {
	tp.SetReadDeadline(time.Now().Add(timeout))
	for {
		frame := make([]byte, maxFrameBytes)
		n, err := tp.Read(frame)
		if err != nil {
			return packet{}, false
		}
		if p, _ := parseFrame(frame[:n]); matches(p) {
			return p, true
		}
	}
}

func toPort(port uint16) func(packet) bool { return func(p packet) bool { return p.to.port == port } }
