package ipsec

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"regexp"
	"testing"
	"time"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/probe"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

var (
	key1, key4 = Key{1, []byte("the first secret")}, Key{4, []byte("the second secret")}

	// steps turn encryption on, rotate its key, turn it almost off and on again, and then off.
	steps = []Tunnels{
		{Keys: []Key{key1}}, {Keys: []Key{key1}, Send: 1}, {Keys: []Key{key1}, Send: 1, Required: true},
		{Keys: []Key{key1, key4}, Send: 1, Required: true}, {Keys: []Key{key1, key4}, Send: 4, Required: true},
		{Keys: []Key{key4}, Send: 4, Required: true}, {Keys: []Key{key4}, Send: 4}, {Keys: []Key{key4}},
		{Keys: []Key{key4}, Send: 4}, {Keys: []Key{key4}}, {},
	}
)

func (t Tunnels) between(self, peer Endpoint) Tunnels {
	t.Self, t.Peers, t.Port = self, []Endpoint{peer}, spec.TunnelPort
	return t
}

// Both ends derive the same keys. Another direction, secret or epoch gives another key and SPI.
func TestAssociations_NeverShareAKey(t *testing.T) {
	a, b := Endpoint{netip.MustParseAddr("192.0.2.1"), 1, 0}, Endpoint{netip.MustParseAddr("192.0.2.2"), 2, 0}
	keys, spis := map[string]bool{}, map[uint32]bool{}
	for _, key := range []Key{key1, key4} {
		for _, epochs := range [][2]uint64{{0, 0}, {0, 1}, {1, 0}, {1, 1}} {
			a.Epoch, b.Epoch = epochs[0], epochs[1]
			step := Tunnels{Keys: []Key{key}, Send: key.Number}
			theirs := step.between(b, a).associations()
			for id, material := range step.between(a, b).associations() {
				if !bytes.Equal(theirs[id], material) {
					t.Errorf("the ends disagree about %v", id)
				}
				keys[string(material)], spis[id.spi] = true, true
			}
		}
	}
	if len(keys) != 16 || len(spis) != 16 {
		t.Errorf("16 SAs have %d keys and %d SPIs", len(keys), len(spis))
	}
}

// Guests on two hosts keep reaching each other while one host is a step ahead of the other. A host
// that sends plain text, or has lost its keys, is refused until both have its new epoch.
func TestSync_LosesNoPacketAndRefusesPlainText(t *testing.T) {
	for _, version := range []string{"IPv4", "IPv6"} {
		t.Run(version, func(t *testing.T) {
			hosts, ends, guests := twoGuests(t, version == "IPv6")
			sync := func(i int, step Tunnels) {
				err := Sync(hosts[i].Dir.Host(), step.between(ends[i], ends[1-i]))
				if errors.Is(err, ErrNoESP) {
					t.Skip("this kernel has no ESP; make test-machine runs this test on Debian's")
				}
				ht.Must(t, err)
			}
			far := guestAddress(1)
			for _, step := range steps {
				for i := range hosts {
					sync(i, step)
					ht.MustPing(t, guests[0], far)
				}
			}
			for _, h := range hosts {
				if has, err := HasKeys(h.Dir.Host()); has || err != nil {
					t.Errorf("keys are left: %t, %v", has, err)
				}
				mustHaveDroppedNothing(t, h)
			}

			required := steps[2]
			sync(1, required)
			sync(0, steps[0]) // It can decrypt the answer.
			ht.MustNotPing(t, guests[0], far)
			sync(0, required)
			for range 20 {
				ht.MustPing(t, guests[0], far)
			}
			sync(0, Tunnels{})
			sync(0, required)
			if ht.Ping(guests[0], far, 8, ht.Silence) == nil {
				t.Error("packets with used sequence numbers are accepted")
			}
			ends[0].Epoch++
			sync(0, required)
			sync(1, required)
			ht.MustPing(t, guests[0], far)
			mustEchoFullPackets(t, guests)

			// The filter of one host passes encrypted packets. Without policies it passes none either way.
			filter := vswitch.Filter{Members: []netip.Addr{ends[1].Address}, Tunnels: true, Encrypted: true}
			ht.Must(t, hosts[0].Switches.Protect(t.Context(), filter))
			ht.MustPing(t, guests[0], far)
			sync(0, Tunnels{})
			sync(1, Tunnels{})
			for i, guest := range guests {
				before := ht.Link(t, guests[1-i], "eth0").Attrs().Statistics.RxBytes
				_ = ht.Ping(guest, guestAddress(1-i), 1000, ht.Silence)
				if got := ht.Link(t, guests[1-i], "eth0").Attrs().Statistics.RxBytes - before; got >= 1000 {
					t.Errorf("guest %d received %d bytes of plain text", 1-i, got)
				}
			}
			filter.Encrypted = false
			ht.Must(t, hosts[0].Switches.Protect(t.Context(), filter))
			ht.MustPing(t, guests[0], far)
		})
	}
}

// A firewall that drops ESP fails the probes of a trial, and harms no guest.
func TestSync_EncryptsOnlyMarkedProbesInATrial(t *testing.T) {
	for _, version := range []string{"IPv4", "IPv6"} {
		t.Run(version, func(t *testing.T) {
			hosts, ends, guests := twoGuests(t, version == "IPv6")
			if KernelLacksESP(version == "IPv6") {
				t.Skip("this kernel has no ESP; make test-machine runs this test on Debian's")
			}
			var prober *probe.Prober
			var plan probe.Plan
			for i, h := range hosts {
				ht.Must(t, Sync(h.Dir.Host(), Tunnels{Keys: []Key{key1}, ProbeMark: probe.Mark}.between(ends[i], ends[1-i])))
				host := func(e Endpoint) probe.Host { return probe.Host{Number: e.Number, Tunnel: e.Address} }
				prober, plan = &probe.Prober{Dir: h.Dir, Wait: time.Second}, probe.Plan{Self: host(ends[i]), Peers: []probe.Host{host(ends[1-i])}, MTU: 1390}
				_, err := prober.Check(plan)
				ht.Must(t, err)
			}
			reaches := func(want bool) {
				t.Helper()
				ht.MustPing(t, guests[1], guestAddress(0))
				if got, err := prober.Reaches(plan); got != want || err != nil {
					t.Fatalf("the probes are answered: %t, %v", got, err)
				}
			}
			reaches(true)
			ht.Nft(t, hosts[0].Dir.Host(), "table inet operator { chain input { type filter hook input priority 0; meta l4proto 50 drop; }; }")
			reaches(false)
			ht.Must(t, Sync(hosts[1].Dir.Host(), Tunnels{}))
			reaches(true) // The policy for probes is gone.
		})
	}
}

// BenchmarkTunnel compares a TCP stream between two guests with and without encryption, in turns.
func BenchmarkTunnel(b *testing.B) {
	for _, linkMTU := range []int{1500, 9000} {
		b.Run(fmt.Sprint("MTU", linkMTU), func(b *testing.B) {
			stream := func(step Tunnels, overhead int) func() time.Duration {
				hosts, ends, guests := connectGuests(b, false, linkMTU, linkMTU-overhead)
				for i, h := range hosts {
					ht.Must(b, Sync(h.Dir.Host(), step.between(ends[i], ends[1-i])))
				}
				ht.MustPing(b, guests[0], guestAddress(1))
				return ht.Stream(b, guests[0], guests[1], netip.AddrPortFrom(guestAddress(1), 9))
			}
			plain, encrypted := stream(Tunnels{}, spec.TunnelOverhead), stream(steps[2], spec.TunnelOverhead+spec.ESPOverhead)
			for b.Loop() {
				without, with := plain(), encrypted()
				b.Logf("MTU %d: plain %v, encrypted %v, ratio %.2f", linkMTU, without, with, float64(with)/float64(without))
			}
		})
	}
}

// mustEchoFullPackets sends TCP segments that, with ESP, are larger than the hosts' links carry.
func mustEchoFullPackets(t *testing.T, guests [2]*netns.Namespace) {
	const size = 20000
	ht.Serve(t, guests[1], 7)
	conn, _, err := ht.Call(guests[0], netip.AddrPortFrom(guestAddress(1), 7), ht.Timeout)
	ht.Must(t, err)
	defer conn.Close()
	ht.Must(t, conn.SetDeadline(time.Now().Add(ht.Timeout)))
	_, err = conn.Write(make([]byte, size))
	ht.Must(t, err)
	_, err = io.ReadFull(conn, make([]byte, size))
	ht.Must(t, err)
}

// mustHaveDroppedNothing reads the kernel's counters, because a ping tries again after a loss.
func mustHaveDroppedNothing(t *testing.T, h *ht.Host) {
	ht.Must(t, h.Dir.Host().Do(func() error {
		counters, err := os.ReadFile("/proc/thread-self/net/xfrm_stat")
		if dropped := regexp.MustCompile(`\w+\s+[1-9]\d*`).FindAll(counters, -1); dropped != nil {
			t.Errorf("IPsec dropped packets: %q", dropped)
		}
		return err
	}))
}

func guestAddress(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}) }

func twoGuests(t *testing.T, ipv6 bool) ([2]*ht.Host, [2]Endpoint, [2]*netns.Namespace) {
	return connectGuests(t, ipv6, 1500, 1430)
}

func connectGuests(t testing.TB, ipv6 bool, linkMTU, mtu int) (hosts [2]*ht.Host, ends [2]Endpoint, guests [2]*netns.Namespace) {
	lab := ht.New(t)
	for i := range hosts {
		if hosts[i] = lab.AddHost(); ipv6 {
			hosts[i].Tunnel = hosts[i].Tunnel6
			hosts[i].Restart()
		}
		host := hosts[i].Dir.Host()
		ht.Must(t, errors.Join(host.LinkSetMTU(ht.Link(t, host, "eth0"), linkMTU), lab.Wire.LinkSetMTU(ht.Link(t, lab.Wire, fmt.Sprint("u", i+1)), linkMTU)))
		ends[i] = Endpoint{Address: hosts[i].Tunnel, Number: int64(i + 1)}
	}
	for i, h := range hosts {
		port := spec.Port{ID: "guest", MAC: spec.MAC{2, 0, 0, 0, 0, byte(i + 1)}, Guest: &spec.Guest{}}
		h.Apply(&spec.Network{ID: "n", MTU: mtu, Uplink: spec.Uplink{VNI: 1}, Ports: []spec.Port{port}, Hosts: []netip.Addr{ends[1-i].Address}})
		guests[i] = h.Guest(port.ID, netip.PrefixFrom(guestAddress(i), 24))
	}
	return hosts, ends, guests
}
