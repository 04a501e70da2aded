package vswitch_test

import (
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// openTap opens a tap as libvirt does, but without virtio headers.
func openTap(t *testing.T, host *ht.Host, port string, flags uint16) wire {
	t.Helper()
	w := wire{t: t}
	ht.Must(t, host.Dir.Host().Do(func() error {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		request, _ := unix.NewIfreq(spec.TapName(port))
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | flags)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
		w.file = os.NewFile(uintptr(fd), "tap")
		return err
	}))
	t.Cleanup(func() { w.file.Close() })
	eventually(t, "the tap is running", func() bool {
		return ht.Link(t, host.Dir.Host(), spec.TapName(port)).Attrs().OperState != netlink.OperDown
	})
	return w
}

// A guest opens a real tap. It reaches its network but not the host, and keeps the tap through a
// restart, the loss of the namespace and a change of its queues.
func TestTap_StaysWhileAGuestHasItOpen(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	restart := func() { h1.Switches = vswitch.New(vswitch.Config{Dir: h1.Dir, Tunnel: h1.Tunnel}) }
	restart()
	n := newTenant(t, 1, h1, h2)
	peer, p := openWire(t, n.guest(h2, 12, spec.Guest{}).ns, "eth0"), n.place(h1, 11)
	n.change(p, spec.Guest{})
	tap := openTap(t, h1, p.ID, 0)
	works := func() {
		t.Helper()
		check(t, tap, peer, probe{"a frame from the tap", mac(11), mac(12), other(0x8137), true})
		check(t, peer, tap, probe{"a frame to the tap", mac(12), mac(11), other(0x8137), true})
	}
	works()
	link := ht.Link(t, h1.Dir.Host(), spec.TapName(p.ID))
	tap.send(mac(11), broadcast, arp(1, mac(11), ip4(11), h1.Tunnel))
	neighbors, _ := h1.Dir.Host().NeighList(link.Attrs().Index, netlink.FAMILY_V4)
	addresses, _ := h1.Dir.Host().AddrList(link, netlink.FAMILY_ALL)
	if len(neighbors)+len(addresses) > 0 || link.Attrs().MTU != n.mtu {
		t.Errorf("the tap has the neighbours %v, the addresses %v and the MTU %d", neighbors, addresses, link.Attrs().MTU)
	}

	ht.Must(t, h1.Dir.Remove(spec.NetworkPrefix+n.id))
	restart()
	p.Guest = &spec.Guest{MultiQueue: true}
	eventually(t, "the VNI is free", func() bool { return h1.Switches.Apply(t.Context(), n.spec(h1)) == nil })
	works()

	tap.file.Close()
	eventually(t, "the closed tap has several queues", func() bool {
		n.apply()
		return ht.Link(t, h1.Dir.Host(), spec.TapName(p.ID)).(*netlink.Tuntap).Flags&netlink.TUNTAP_MULTI_QUEUE != 0
	})
	tap = openTap(t, h1, p.ID, unix.IFF_MULTI_QUEUE)
	works()
}

// A port is removed, alone or with its network, while its guest has the tap open. The call that QEMU
// makes when the guest resets the NIC still works, but the tap carries nothing, also after the port
// returns for another guest. The tap is deleted once it is closed, even by another daemon.
func TestTap_OfARemovedPortLastsUntilItIsClosed(t *testing.T) {
	for name, flags := range map[string]uint16{"port": 0, "network": unix.IFF_MULTI_QUEUE} {
		t.Run(name, func(t *testing.T) {
			_, h1, h2 := twoHosts(t)
			restart := func() { h1.Switches = vswitch.New(vswitch.Config{Dir: h1.Dir, Tunnel: h1.Tunnel}) }
			restart()
			n := newTenant(t, 1, h1, h2)
			peer, p := openWire(t, n.guest(h2, 12, spec.Guest{}).ns, "eth0"), n.place(h1, 11)
			n.change(p, spec.Guest{MultiQueue: flags != 0})
			old := openTap(t, h1, p.ID, flags)
			index := ht.Link(t, h1.Dir.Host(), spec.TapName(p.ID)).Attrs().Index
			if without := n.spec(h1); name == "port" {
				without.Ports = nil
				ht.Must(t, h1.Switches.Apply(t.Context(), without))
			} else {
				ht.Must(t, h1.Switches.Remove(t.Context(), n.id))
			}
			ht.Must(t, h1.Switches.PruneReleasedTaps())
			raw, err := old.file.SyscallConn()
			ht.Must(t, err)
			ht.Must(t, raw.Control(func(fd uintptr) { err = unix.IoctlSetPointerInt(int(fd), unix.TUNSETVNETHDRSZ, 10) }))
			ht.Must(t, err)

			n.apply()
			check(t, openTap(t, h1, p.ID, flags), peer, probe{"a frame from the new tap", mac(11), mac(12), other(0x8137), true})
			if _, err := old.file.Write(make([]byte, 64)); !errors.Is(err, unix.EIO) {
				t.Errorf("a write to the old tap returned %v", err)
			}

			old.file.Close()
			restart()
			eventually(t, "the closed tap is deleted", func() bool {
				ht.Must(t, h1.Switches.PruneReleasedTaps())
				_, err := h1.Dir.Host().LinkByIndex(index)
				return err != nil
			})
		})
	}
}

// A limit slows its own direction down, and can be removed again.
func TestBandwidthLimits_ApplyToTheirDirection(t *testing.T) {
	const size, rate = 60_000, 200_000
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	g, server := n.guest(h1, 11, spec.Guest{}), n.guest(h2, 12, spec.Guest{})
	listener := ht.Listen(t, server.ns, 22)
	near, err := ht.Dial(g.ns, ssh(12), ht.Timeout)
	ht.Must(t, err)
	defer near.Close()
	far, err := listener.Accept()
	ht.Must(t, err)
	defer far.Close()
	mustBeSlow := func(from io.Writer, to io.Reader) {
		t.Helper()
		start := time.Now()
		go from.Write(make([]byte, size))
		_, err := io.ReadFull(to, make([]byte, size))
		if took := time.Since(start); err != nil || took < size*time.Second/rate*3/4 {
			t.Errorf("%d bytes took %s: %v", size, took, err)
		}
	}
	limit := spec.Rate{BytesPerSecond: rate, BurstBytes: 1}
	n.change(g, spec.Guest{Out: limit})
	mustBeSlow(near, far)
	n.change(g, spec.Guest{In: limit})
	mustBeSlow(far, near)
	h1.Restart()
	n.change(g, spec.Guest{})
	host, _ := h1.Dir.Host().QdiscList(nil)
	inner, _ := n.namespace(h1).QdiscList(nil)
	for _, q := range append(host, inner...) {
		if q.Type() == "tbf" {
			t.Errorf("a limit is left: %v", q)
		}
	}
}
