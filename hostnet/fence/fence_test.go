package fence

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/services"
	"github.com/kilonova/kilonova/hostnet/spec"
)

var (
	address  = netip.MustParseAddr("198.51.100.20")
	address6 = netip.MustParseAddr("2001:db8:100::20")
	must     = ht.Must
)

func exclusive(id string, mac byte) spec.Port {
	return spec.Port{
		ID: id, MAC: spec.MAC{0xfa, 0x16, 0x3e, 0, 0, mac}, Addresses: []netip.Addr{address, address6},
		Device: &spec.Device{Namespace: spec.RouterPrefix + id, Exclusive: true},
	}
}

// holder is a host on the provider network. Its cluster has no quorum until the test sets an answer.
type holder struct {
	*ht.Host
	t     *testing.T
	fence *Fence
	index uint64

	mu        sync.Mutex
	answer    func() (uint64, bool, error)
	questions int
}

func newLab(t *testing.T) (lab *ht.Lab, a, b *holder) {
	t.Parallel()
	lab = ht.New(t)
	add := func() *holder {
		h := &holder{Host: lab.AddHost(), t: t, answer: func() (uint64, bool, error) { return 0, false, errors.New("no quorum") }}
		h.start()
		t.Cleanup(func() { h.fence.Close() })
		return h
	}
	return lab, add(), add()
}

func (h *holder) start() {
	h.fence = New(Config{Dir: h.Dir, Epoch: func() uint64 { return h.index }, Confirm: h.confirm})
	h.fence.interval = 50 * time.Millisecond
}

func (h *holder) confirm(context.Context, string, string) (uint64, bool, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.questions++
	return h.answer()
}

func (h *holder) setAnswer(epoch uint64, held bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.answer = func() (uint64, bool, error) { return epoch, held, nil }
}

// awaitAnswer waits until the fence has acted on an answer to Confirm.
func (h *holder) awaitAnswer() {
	count := func() int { h.mu.Lock(); defer h.mu.Unlock(); return h.questions }
	before := count()
	eventually(h.t, "the fence asks twice", func() bool { return count() >= before+2 })
}

func provider(ports ...spec.Port) *spec.Network {
	return &spec.Network{ID: "provider", MTU: 1500, Uplink: spec.Uplink{Bridge: ht.ProviderBridge}, Ports: ports}
}

// apply applies the view at an index, and returns the namespace of the first port's device.
func (h *holder) apply(index uint64, ports ...spec.Port) *netns.Namespace {
	h.t.Helper()
	h.index = index
	h.Apply(provider(ports...))
	must(h.t, h.fence.Apply(h.t.Context(), provider(ports...)))
	if len(ports) == 0 || ports[0].Device == nil {
		return nil
	}
	ns, err := h.Dir.Get(ports[0].Device.Namespace)
	must(h.t, err)
	ht.Configure(h.t, ns, spec.PeerName(ports[0].ID), netip.PrefixFrom(address, 24), netip.PrefixFrom(address6, 64))
	return ns
}

func (h *holder) namespace() *netns.Namespace {
	ns, err := h.Dir.Get(spec.NetworkPrefix + "provider")
	must(h.t, err)
	return ns
}

func (h *holder) silenced() bool {
	links, err := silencedLinks(h.namespace())
	must(h.t, err)
	return len(links) > 0
}

func (h *holder) epoch(p spec.Port) uint64 {
	epochs, err := new(transaction).reset(h.namespace())
	must(h.t, err)
	return epochs[p.LinkName()]
}

// send sends frames from the link eth0 of a namespace.
func send(t *testing.T, from *netns.Namespace, frames ...[]byte) {
	var w wire
	must(t, w.open(from))
	defer w.close()
	must(t, w.send(ht.Link(t, from, "eth0").Attrs().Index, frames))
}

func claimOf(p spec.Port, epoch uint64) []byte {
	return (&holding{mac: p.MAC, addresses: p.Addresses, epoch: epoch}).claimFrames()[0]
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for end := time.Now().Add(ht.Timeout); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// A port moves away from a host whose daemon is gone. The epochs differ only above 32 bits.
func TestFence_SilencesAFormerHolderWithoutItsDaemon(t *testing.T) {
	lab, a, b := newLab(t)
	port := exclusive("p", 1)
	old := a.apply(0xff, port)
	ht.MustPing(t, old, ht.Upstream.Addr())
	a.fence.Close()

	current := b.apply(1<<32, port)
	eventually(t, "the former holder is silenced", a.silenced)
	ht.MustNotPing(t, old, ht.Upstream.Addr())
	send(t, lab.Outside, claimOf(port, 0xff), claimOf(port, 1<<32))
	ht.MustPing(t, current, ht.Upstream.Addr())
	if b.silenced() {
		t.Error("a claim without a higher epoch silenced the holder")
	}

	// The daemon restarts with a view in which it still holds the port.
	a.start()
	a.apply(1<<40, port)
	a.awaitAnswer()
	a.setAnswer(1<<40, false)
	a.awaitAnswer()
	if !a.silenced() || a.epoch(port) != 0xff || b.silenced() {
		t.Errorf("after a restart: silenced %t, epoch %d, the holder silenced %t", a.silenced(), a.epoch(port), b.silenced())
	}

	// It learns that it has lost the port, and later acquires it again.
	a.apply(1 << 41)
	old = a.apply(1<<42, port)
	eventually(t, "the second holder is silenced", b.silenced)
	ht.MustPing(t, old, ht.Upstream.Addr())
}

// The addresses of a cut-off host's port are given to a new port with another MAC.
func TestFence_HandsAnAddressToAnotherMAC(t *testing.T) {
	lab, a, b := newLab(t)
	a.apply(1, exclusive("old", 1))
	guest := spec.Port{ID: "guest", MAC: spec.MAC{0xfa, 0x16, 0x3e, 0, 0, 9}, Guest: &spec.Guest{}}
	b.apply(1, guest)
	local := b.Guest("guest", netip.MustParsePrefix("198.51.100.99/24"), netip.MustParsePrefix("2001:db8:100::99/64"))
	neighbors := map[string]*netns.Namespace{"the upstream router": lab.Outside, "a guest on the new host": local}
	for _, ns := range neighbors {
		ht.MustPing(t, ns, address)
		ht.MustPing(t, ns, address6)
	}
	// The rules of the services limit what the bridge itself may send.
	withServices := provider(guest)
	withServices.Subnets = []spec.Subnet{{Prefix: ht.Upstream.Masked(), DHCP: true}}
	s := services.New(services.Config{Dir: b.Dir, Log: slog.New(slog.DiscardHandler)})
	defer s.Close()
	must(t, s.Apply(t.Context(), withServices))

	port := exclusive("new", 2)
	b.apply(2, guest, port) // its link stays down, so only the fence speaks
	eventually(t, "the former holder is silenced", a.silenced)
	for name, ns := range neighbors {
		eventually(t, name+" knows the new MAC for both addresses", func() bool {
			entries, _ := ns.NeighList(0, netlink.FAMILY_ALL)
			return len(slices.DeleteFunc(entries, func(n netlink.Neigh) bool { return n.HardwareAddr.String() != port.MAC.String() })) == 2
		})
	}
}

// A machine on the provider network forges a claim with the highest epoch.
func TestFence_RecoversFromAForgedClaim(t *testing.T) {
	lab, a, _ := newLab(t)
	port := exclusive("p", 1)
	ns := a.apply(5, port)
	ht.MustPing(t, ns, ht.Upstream.Addr())
	send(t, lab.Outside, claimOf(port, math.MaxUint64))
	a.awaitAnswer()
	ht.MustNotPing(t, ns, ht.Upstream.Addr())

	a.setAnswer(9, true)
	ht.MustPing(t, ns, ht.Upstream.Addr())
	if got := a.epoch(port); got != 9 {
		t.Errorf("the epoch is %d, want 9", got)
	}
}

// A guest without port security sends claims, to a holder on its own host and to one on another.
func TestFence_DropsTheClaimsOfGuests(t *testing.T) {
	_, a, b := newLab(t)
	port, other := exclusive("p", 1), exclusive("q", 2)
	other.Addresses = []netip.Addr{address.Next()}
	ns := a.apply(5, port)
	b.apply(5, spec.Port{ID: "guest", MAC: spec.MAC{0xfa, 0x16, 0x3e, 0, 0, 9}, Guest: &spec.Guest{}}, other)
	guest := b.Guest("guest", netip.MustParsePrefix("198.51.100.99/24"))
	ht.MustPing(t, guest, address)
	forged := spec.Port{MAC: spec.MAC{0xfa, 0x16, 0x3e, 0, 0, 9}, Addresses: port.Addresses}
	send(t, guest, claimOf(forged, 99), claimOf(other, 99))
	ht.MustPing(t, ns, netip.MustParseAddr("198.51.100.99"))
	if a.silenced() || b.silenced() {
		t.Error("a guest's claim silenced a port")
	}
}

// The destination of a migration is silent until the guest arrives. Then it takes the port over.
func TestFence_KeepsAStandbyPortOffTheWire(t *testing.T) {
	_, a, b := newLab(t)
	port := exclusive("p", 1)
	standby := port
	standby.Standby = true
	source, destination := a.apply(1, port), b.apply(2, standby)
	ht.MustNotPing(t, destination, ht.Upstream.Addr())
	ht.MustPing(t, source, ht.Upstream.Addr())
	if a.silenced() {
		t.Error("a standby port silenced the holder")
	}

	b.Apply(provider(port)) // the switch alone does not let it speak
	ht.MustNotPing(t, destination, ht.Upstream.Addr())
	b.apply(3, port)
	eventually(t, "the source is silenced", a.silenced)
	ht.MustPing(t, destination, ht.Upstream.Addr())
}

// Later views leave the epoch alone, and need nft only when the held ports change.
func TestApply_KeepsEpochsAndRepairsTheTable(t *testing.T) {
	lab, a, _ := newLab(t)
	port := exclusive("p", 1)
	ns := a.apply(5, port)
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // nft cannot start with it
	a.index = 6
	must(t, a.fence.Apply(ctx, provider(port)))
	must(t, a.fence.Apply(ctx, &spec.Network{ID: "private", Uplink: spec.Uplink{VNI: 1}}))

	port.Addresses = []netip.Addr{address}
	a.apply(7, port)
	a.fence.Forget("provider")
	a.apply(8, port)
	_, err := a.namespace().Nft(t.Context(), "delete table bridge fence")
	must(t, err)
	a.fence.Forget("provider")
	a.apply(9, port)
	if got := a.epoch(port); got != 5 {
		t.Errorf("the epoch is %d, want 5", got)
	}
	ht.MustPing(t, ns, ht.Upstream.Addr())

	send(t, lab.Outside, claimOf(port, 6))
	eventually(t, "the port is silenced", a.silenced)
	must(t, a.fence.Remove(t.Context(), "provider"))
	ht.MustNotPing(t, ns, ht.Upstream.Addr())
}
