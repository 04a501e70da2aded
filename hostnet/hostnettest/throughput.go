package hostnettest

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// Bridged returns a new namespace whose link eth0 is directly in the host's provider bridge. It is
// the baseline of benchmarks. A host can have one.
func (h *Host) Bridged(addresses ...netip.Prefix) *netns.Namespace {
	t := h.lab.t
	t.Helper()
	ns, host := h.lab.Namespace(), h.Dir.Host()
	veth := netlink.NewVeth(netlink.LinkAttrs{Name: "plain", Flags: net.FlagUp, MasterIndex: Link(t, host, ProviderBridge).Attrs().Index})
	veth.PeerName, veth.PeerNamespace = "eth0", ns.Fd()
	Must(t, host.LinkAdd(veth))
	Configure(t, ns, "eth0", addresses...)
	return ns
}

// Stream returns a function that measures how long it takes to send 64 MiB.
func Stream(t testing.TB, from, to *netns.Namespace, address netip.AddrPort) func() time.Duration {
	const block, blocks = 128 << 10, 512
	listener := Listen(t, to, address.Port())
	near, err := Dial(from, address, Timeout)
	Must(t, err)
	far, err := listener.Accept()
	Must(t, err)
	t.Cleanup(func() { near.Close(); far.Close() })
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
			Must(t, err)
			left -= n
		}
		return time.Since(start)
	}
}
