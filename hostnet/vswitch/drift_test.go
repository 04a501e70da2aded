package vswitch_test

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// repair checks that exactly this network has drifted on a host, and that applying it ends the drift.
func (n *tenant) repair(t *testing.T, h *ht.Host) {
	t.Helper()
	everything := provider.LinkChanges{All: true}
	if got := h.Switches.Drifted(everything); !slices.Equal(got, []string{n.id}) {
		t.Fatalf("the drifted networks are %q, want %s", got, n.id)
	}
	h.Switches.Forget(n.id)
	h.Apply(n.spec(h))
	eventually(t, "the drift has ended", func() bool { return len(h.Switches.Drifted(everything)) == 0 })
}

// An operator changes the links of a flat network. Each change is found, and none is blamed on
// another network. The bridge follows its NIC to a larger MTU.
func TestDrifted_FindsWhatAnOperatorChanged(t *testing.T) {
	h := ht.New(t).AddHost()
	flat, private, host := newProvider(t, h), newTenant(t, 5, h), h.Dir.Host()
	flat.guest(h, 11, spec.Guest{})
	h.Apply(private.spec(h))
	uplink, tap := ht.Link(t, host, spec.UplinkPeerName(flat.id)), ht.Link(t, host, spec.TapName(flat.spec(h).Ports[0].ID))
	for _, change := range []func() error{
		func() error { return host.LinkSetNoMaster(uplink) },
		func() error { return host.LinkSetDown(uplink) },
		func() error { return host.LinkSetDown(tap) },
		func() error { return host.LinkSetMTU(ht.Link(t, host, "eth1"), 9000) },
	} {
		ht.Must(t, change())
		flat.repair(t, h)
	}
	if mtu := ht.Link(t, host, ht.ProviderBridge).Attrs().MTU; mtu != 9000 {
		t.Errorf("the bridge has the MTU %d, want that of its NIC", mtu)
	}
}

// vlanAware makes a host's provider bridge filter VLANs.
func vlanAware(t *testing.T, h *ht.Host) {
	t.Helper()
	var out []byte
	err := h.Dir.Host().Do(func() (err error) {
		out, err = exec.Command("ip", "link", "set", ht.ProviderBridge, "type", "bridge", "vlan_filtering", "1").CombinedOutput()
		return err
	})
	if strings.Contains(string(out), "not supported") {
		t.Skip("this kernel's bridges cannot filter VLANs")
	}
	ht.Must(t, err)
}

// One host has a VLAN-aware bridge. A VLAN passes its NIC, also after the operator removed it there
// and after the bridge's MTU was too small for a while. The bridge's own VLAN is refused.
func TestProviderVLAN_PassesAVLANAwareBridge(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	vlanAware(t, h1)
	n, host := newProvider(t, h1, h2), h1.Dir.Host()
	n.uplink.VLAN = 7
	g := n.guest(h1, 11, spec.Guest{})
	n.guest(h2, 12, spec.Guest{})
	ht.MustPing(t, g.ns, ip4(12))

	nic := ht.Link(t, host, "eth1")
	ht.Must(t, host.BridgeVlanDel(nic, 7, false, false, false, true))
	n.repair(t, h1)
	ht.Must(t, errors.Join(host.LinkSetMTU(nic, 1300), host.LinkSetMTU(nic, 1500)))
	n.repair(t, h1)
	ht.MustPing(t, g.ns, ip4(12))

	n.id, n.uplink.VLAN = "native", 1
	if err := h1.Switches.Apply(t.Context(), &spec.Network{ID: n.id, MTU: 1500, Uplink: n.uplink}); err == nil || !strings.Contains(err.Error(), "untagged VLAN") {
		t.Errorf("the bridge's own VLAN gives the error %v", err)
	}
}

// The NIC of a VLAN-aware bridge has another untagged VLAN than the default. A flat network joins it.
func TestProviderVLAN_AFlatNetworkJoinsTheUntaggedVLAN(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	vlanAware(t, h1)
	host := h1.Dir.Host()
	nic := ht.Link(t, host, "eth1")
	ht.Must(t, errors.Join(host.BridgeVlanAdd(nic, 10, true, true, false, true), host.BridgeVlanDel(nic, 1, false, false, false, true)))
	n := newProvider(t, h1, h2)
	g := n.guest(h1, 11, spec.Guest{})
	n.guest(h2, 12, spec.Guest{})
	ht.MustPing(t, g.ns, ip4(12))
}

// A network joins a new bridge before the network manager has added the NIC. The bridge still takes
// the NIC's MAC, on which the host's DHCP lease may depend.
func TestApply_ANewBridgeStillTakesTheMACOfItsNIC(t *testing.T) {
	h := ht.New(t).AddHost()
	n, host := newProvider(t, h), h.Dir.Host()
	n.uplink.Bridge = "br1"
	attrs := netlink.NewLinkAttrs()
	attrs.Name = n.uplink.Bridge
	ht.Must(t, host.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}))
	n.apply()
	nic := ht.Link(t, host, "eth1")
	ht.Must(t, host.LinkSetMaster(nic, ht.Link(t, host, attrs.Name)))
	if got := ht.Link(t, host, attrs.Name).Attrs().HardwareAddr; !slices.Equal(got, nic.Attrs().HardwareAddr) {
		t.Errorf("the bridge has the MAC %s, want that of its NIC", got)
	}
}
