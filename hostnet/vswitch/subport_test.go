package vswitch_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// vlanDevice moves a VLAN device of a guest to a namespace of its own, with the MAC and the addresses
// of a port number.
func vlanDevice(t *testing.T, lab *ht.Lab, guest *netns.Namespace, vlan, number int) *netns.Namespace {
	ns, address := lab.Namespace(), mac(number)
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.ParentIndex, attrs.HardwareAddr, attrs.Namespace = "vlan", ht.Link(t, guest, "eth0").Attrs().Index, address[:], ns.Fd()
	err := guest.LinkAdd(&netlink.Vlan{LinkAttrs: attrs, VlanId: vlan})
	if errors.Is(err, unix.EOPNOTSUPP) {
		t.Skip("this kernel has no 802.1Q; make test-machine runs this test on Debian's")
	}
	ht.Must(t, err)
	ht.Configure(t, ns, "vlan", prefixes(number)...)
	return ns
}

// A guest reaches a second network with a tag, under the subport's own security groups. All
// networks have the same addresses, so a frame in the wrong one would be answered.
func TestSubport_CarriesOneVLANToItsNetwork(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	outer, inner := newTenant(t, 1, h1, h2), newTenant(t, 2, h1, h2)
	parent := outer.guest(h1, 11, spec.Guest{HasSubports: true})
	vlan7, vlan8 := vlanDevice(t, lab, parent.ns, 7, 21), vlanDevice(t, lab, parent.ns, 8, 21)
	intruder := vlanDevice(t, lab, outer.guest(h2, 12, spec.Guest{}).ns, 7, 23)
	peer := inner.guest(h2, 22, spec.Guest{})
	sub, subport := inner.place(h1, 21), secured(allOut)
	subport.Parent = spec.Parent{Network: outer.id, Port: parent.ID, VLAN: 7}
	inner.change(sub, subport)

	ht.MustPing(t, vlan7, ip4(22))
	ht.MustPing(t, vlan7, ip6(22))
	ht.Must(t, ht.Ping(vlan7, ip4(22), inner.mtu-28, ht.Timeout))
	ht.MustPing(t, parent.ns, ip4(12))
	ht.MustNotPing(t, vlan7, ip4(12))
	ht.MustNotPing(t, parent.ns, ip4(22))
	ht.MustNotPing(t, vlan8, ip4(22))
	ht.MustNotPing(t, peer.ns, ip4(21))
	ht.MustNotPing(t, intruder, ip4(21))
	if neighbors, _ := vlan7.NeighList(0, unix.AF_INET); slices.ContainsFunc(neighbors, func(n netlink.Neigh) bool { return n.IP.Equal(ip4(23).AsSlice()) }) {
		t.Error("a tagged frame from the parent's network reached the guest")
	}

	// A restarted daemon adopts the subport. The next one finds that its tag has changed.
	h1.Restart()
	inner.apply()
	ht.MustPing(t, vlan7, ip4(22))
	h1.Restart()
	subport.Parent.VLAN = 8
	inner.change(sub, subport)
	ht.MustPing(t, vlan8, ip4(22))
	ht.MustNotPing(t, vlan7, ip4(22))
}
