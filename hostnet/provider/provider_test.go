package provider

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// The filter is changed only where it is clear which port is the trunk, and a VLAN that the
// operator has set there is left alone.
func TestChangesFor_LeavesAmbiguousCasesToTheOperator(t *testing.T) {
	native := func(id uint16) VLANRange { return VLANRange{First: id, Last: id, Untagged: true, PVID: true} }
	nic := func(vlans ...VLANRange) Port { return Port{Index: 2, Physical: true, VLANs: vlans} }
	for _, c := range []struct {
		name    string
		vlan    uint16
		ports   []Port
		carried bool
		want    string
	}{
		{"one trunk", 7, []Port{nic(native(1))}, false, "[{1 7 false 0} {2 7 false 0}]"},
		{"a range", 7, []Port{nic(VLANRange{First: 2, Last: 4094})}, true, "[{1 7 false 0}]"},
		{"two NICs", 7, []Port{nic(native(1)), nic(native(1))}, false, "[{1 7 false 0}]"},
		{"a VLAN that only leaves", 7, []Port{nic(VLANRange{First: 7, Last: 7, Untagged: true})}, false, "[{1 7 false 0}]"},
		{"flat by default", 0, []Port{nic(native(1))}, true, "[]"},
		{"flat, tagged on the trunk", 0, []Port{nic(VLANRange{First: 1, Last: 1}, native(10))}, true, "[]"},
		{"flat on another VLAN", 0, []Port{nic(native(10))}, false, "[{3 10 true 1}]"},
		{"flat without an untagged VLAN", 0, []Port{nic(VLANRange{First: 7, Last: 7})}, false, "[]"},
	} {
		n := &spec.Network{ID: "n", Uplink: spec.Uplink{Bridge: "br0", VLAN: c.vlan}}
		own := Port{Name: spec.UplinkPeerName(n.ID), Index: 3, VLANs: VLANs{native(1)}}
		b := Bridge{Index: 1, VLANAware: true, VLANs: VLANs{native(1)}, Ports: append(c.ports, own)}
		if got := fmt.Sprint(b.changesFor(n)); got != c.want || b.Carries(n) != c.carried {
			t.Errorf("%s: got the changes %s and carried %t, want %s and %t", c.name, got, b.Carries(n), c.want, c.carried)
		}
	}
}

// A gateway answers, fails, answers once, and recovers. While it is silent it gets no ARP probes
// until it is heard.
func TestVerdict_NeedsSeveralRoundsToChange(t *testing.T) {
	v := verdict{Status: Status{Gateway: netip.MustParseAddr("192.0.2.1")}}
	for i, step := range []struct {
		rounds           int
		answered, heard  bool
		silent, mayProbe bool
	}{
		{maxFirstMisses - 1, false, false, false, true},
		{1, true, true, false, true},
		{maxMisses - 1, false, false, false, true},
		{1, false, false, true, false},
		{1, false, true, true, true},
		{minAnswers - 1, true, true, true, true},
		{quietRounds - 1, false, false, true, false},
		{1, false, false, true, true},
		{minAnswers, true, true, false, true},
	} {
		for range step.rounds {
			v.count(step.answered, step.heard)
		}
		if v.Silent != step.silent || v.maySend() != step.mayProbe {
			t.Fatalf("step %d: silent is %t and maySend %t", i, v.Silent, v.maySend())
		}
	}
}

// Only a gateway behind the uplink can be probed there.
func TestGatewayOf_SkipsGatewaysOnTheSwitch(t *testing.T) {
	v4, v6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	n := &spec.Network{Uplink: spec.Uplink{Bridge: "br0"}, Subnets: []spec.Subnet{{Gateway: v6}, {Gateway: v4}}}
	if got := gatewayOf(n); got != v4 {
		t.Errorf("got %s, want IPv4's gateway", got)
	}
	n.Ports = []spec.Port{{Addresses: []netip.Addr{v4}}}
	if got := gatewayOf(n); got != v6 {
		t.Errorf("got %s, but a local guest has IPv4's gateway address", got)
	}
	n.Subnets[0].RouterMAC = spec.MAC{2}
	if got := gatewayOf(n); got.IsValid() {
		t.Errorf("got %s, which is a router's interface", got)
	}
}
