package vswitch_test

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/internal/hostnet/hostnettest"
	"github.com/kilonova/kilonova/internal/hostnet/netns"
	"github.com/kilonova/kilonova/internal/hostnet/spec"
)

// BenchmarkThroughput compares one TCP stream over the overlay, with stateful rules at both ends, with
// one over plain bridges. The two take turns, and the result is the median of the rounds' ratios.
func BenchmarkThroughput(b *testing.B) {
	lab := ht.New(b)
	h1, h2 := lab.AddHost(), lab.AddHost()
	n := newTenant(b, 1, h1, h2)
	guest := secured(allOut, allow(true, 1, -1, -1), allow(true, 6, 22, 22))
	overlay := newStream(b, n.guest(h1, 11, guest).ns, n.guest(h2, 12, guest).ns, ssh(12))
	bridged := func(h *ht.Host, number int) *netns.Namespace {
		ns, host := lab.Namespace(), h.Dir.Host()
		veth := netlink.NewVeth(netlink.LinkAttrs{Name: "plain", Flags: net.FlagUp, MasterIndex: ht.Link(b, host, ht.ProviderBridge).Attrs().Index})
		veth.PeerName, veth.PeerNamespace = "eth0", ns.Fd()
		ht.Must(b, host.LinkAdd(veth))
		ht.Configure(b, ns, "eth0", prefixes(number)...)
		return ns
	}
	plain := newStream(b, bridged(h1, 11), bridged(h2, 12), ssh(12))
	var ratios []float64
	for b.Loop() {
		ratios = append(ratios, plain().Seconds()/overlay().Seconds())
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "of-plain-bridge")
}

// newStream returns a function that measures how long it takes to send 64 MiB.
func newStream(b *testing.B, from, to *netns.Namespace, address netip.AddrPort) func() time.Duration {
	const block, blocks = 128 << 10, 512
	listener := ht.Listen(b, to, address.Port())
	near, err := ht.Dial(from, address, ht.Timeout)
	ht.Must(b, err)
	far, err := listener.Accept()
	ht.Must(b, err)
	b.Cleanup(func() { near.Close(); far.Close() })
	out, in := make([]byte, block), make([]byte, block)
	return func() time.Duration {
		start := time.Now()
		go func() {
			for range blocks {
				near.Write(out)
			}
		}()
		for left := block * blocks; left > 0; {
			n, err := far.Read(in)
			ht.Must(b, err)
			left -= n
		}
		return time.Since(start)
	}
}

// BenchmarkNewNetwork creates networks that have a router's port and ten remote ports each.
func BenchmarkNewNetwork(b *testing.B) {
	lab := ht.New(b)
	h1, h2 := lab.AddHost(), lab.AddHost()
	for vni := uint32(1); b.Loop(); vni++ {
		n := newTenant(b, vni, h1, h2)
		n.place(h1, 1).Device = &spec.Device{Namespace: spec.RouterPrefix + n.id, Distributed: true}
		for i := range 10 {
			n.place(h2, 10+i)
		}
		h1.Apply(n.spec(h1))
	}
}
