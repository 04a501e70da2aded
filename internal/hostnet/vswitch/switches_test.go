package vswitch_test

import (
	"testing"

	ht "github.com/kilonova/kilonova/internal/hostnet/hostnettest"
	"github.com/kilonova/kilonova/internal/hostnet/spec"
)

// Two tenants use the same addresses and MACs on the same two hosts. Each reaches only its own guests.
func TestApply_TenantsWithEqualAddressesStayApart(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	a, b := newTenant(t, 1, h1, h2), newTenant(t, 2, h1, h2)
	a1, a2 := a.guest(h1, 11, secured(allOut)), a.guest(h2, 12, secured(allOut, allIn))
	b1 := b.guest(h1, 11, spec.Guest{})
	b.guest(h2, 12, secured(allOut, allIn))
	b.device(h2, 13, false)
	ht.Serve(t, a2.ns, 22)

	for _, from := range []*placedPort{a1, b1} {
		ht.MustPing(t, from.ns, ip4(12))
		ht.MustPing(t, from.ns, ip6(12))
	}
	conn, seen, err := ht.Call(a1.ns, ssh(12), ht.Timeout)
	if err != nil || seen != ip4(11) {
		t.Fatalf("the server saw %s: %v", seen, err)
	}
	conn.Close()
	if _, _, err := ht.Call(b1.ns, ssh(12), ht.Timeout); err == nil {
		t.Error("the second tenant reached the first one's server")
	}
	ht.MustPing(t, b1.ns, ip4(13))
	ht.MustNotPing(t, a1.ns, ip4(13))
	ht.MustNotPing(t, a2.ns, ip4(11))
}

// Guests on a flat network reach each other and the outside. The provider bridge keeps its MAC and MTU.
func TestApply_FlatNetworkLeavesTheProviderBridgeAsItIs(t *testing.T) {
	lab, h1, h2 := twoHosts(t)
	ht.Configure(t, lab.Outside, "eth0", prefixes(1)...)
	before := ht.Link(t, h1.Dir.Host(), ht.ProviderBridge).Attrs()
	n := newProvider(t, h1, h2)
	n.mtu = 1400
	g1 := n.guest(h1, 11, secured(allOut))
	n.guest(h2, 12, secured(allIn))

	ht.MustPing(t, g1.ns, ip4(1))
	ht.MustPing(t, g1.ns, ip6(12))
	ht.MustPing(t, lab.Outside, ip4(12))
	ht.MustNotPing(t, lab.Outside, ip4(11))
	after := ht.Link(t, h1.Dir.Host(), ht.ProviderBridge).Attrs()
	if after.MTU != before.MTU || after.HardwareAddr.String() != before.HardwareAddr.String() {
		t.Errorf("the bridge changed from %s and %d to %s and %d", before.HardwareAddr, before.MTU, after.HardwareAddr, after.MTU)
	}
	h1.Restart()
	n.apply()
	ht.MustPing(t, g1.ns, ip4(1))
	ht.Must(t, h1.Switches.Protect(t.Context(), nil))
	ht.Must(t, h1.Switches.Remove(t.Context(), n.id))
}
