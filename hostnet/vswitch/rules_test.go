package vswitch

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/hostnet/spec"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func exampleID(n int) string { return fmt.Sprintf("%08x-0000-4000-8000-000000000000", n) }

func examplePort(n byte) spec.Port {
	addresses := []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, n}), netip.AddrFrom16([16]byte{0xfd, 15: n})}
	return spec.Port{ID: exampleID(int(n)), MAC: spec.MAC{0xfa, 0x16, 0x3e, 0, 0, n}, Addresses: addresses}
}

func exampleNetwork() *spec.Network {
	router, stateful, stateless, open := examplePort(1), examplePort(2), examplePort(3), examplePort(4)
	router.Device = &spec.Device{Distributed: true}
	rules := []spec.Rule{
		{ID: exampleID(0xa1), Protocol: -1, Min: -1, Max: -1},
		{ID: exampleID(0xa2), Ingress: true, Protocol: 17, Min: 5000, Max: 5100, Set: "web"},
		{ID: exampleID(0xa3), Ingress: true, IPv6: true, Protocol: 58, Min: 128, Max: 0, Remote: netip.MustParsePrefix("fd00::/64")},
	}
	pairs := []spec.AddressPair{{Prefix: netip.MustParsePrefix("fd00::100/120"), MAC: spec.MAC{0, 0, 0x5e, 0, 2, 1}}}
	stateful.Guest = &spec.Guest{PortSecurity: true, Rules: rules, Pairs: pairs}
	stateless.Guest = &spec.Guest{PortSecurity: true, Rules: rules, Stateless: true}
	open.Guest = &spec.Guest{}
	return &spec.Network{
		MTU: 1450, Uplink: spec.Uplink{VNI: 1}, Ports: []spec.Port{router, stateful, stateless, open},
		Sets:   []spec.AddressSet{{ID: "web", Prefixes: []netip.Prefix{netip.MustParsePrefix("10.0.0.2/32"), netip.MustParsePrefix("10.1.0.0/16")}}},
		Remote: []spec.RemotePort{{MAC: examplePort(5).MAC, Relay: true}},
	}
}

func TestRender_MatchesTheGoldenFiles(t *testing.T) {
	members := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")}
	overlay, _ := render(exampleNetwork(), members, DefaultPortConnections)
	provider, _ := render(&spec.Network{Uplink: spec.Uplink{Bridge: "br0", VLAN: 7}, Ports: exampleNetwork().Ports[:1]}, members, DefaultPortConnections)
	for name, got := range map[string]string{
		"overlay": overlay.scriptFrom(ruleset{}), "provider": provider.scriptFrom(ruleset{}),
		"host": hostFilter{members[0], spec.TunnelPort, members, []uint32{42}, true}.script(),
	} {
		path := "testdata/" + name + ".nft"
		if *update {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(path); err != nil || string(want) != got {
			t.Errorf("%s differs (%v); run the test with -update and review the change", path, err)
		}
	}
}

// A port or a member of a set is added. The script is the same on a small and on a large network.
func TestScript_DoesNotGrowWithTheNetwork(t *testing.T) {
	scripts := func(size byte) string {
		n := exampleNetwork()
		addPort := func(number byte) {
			p := examplePort(number)
			p.Guest = n.Ports[1].Guest
			n.Ports = append(n.Ports, p)
			n.Sets[0].Prefixes = append(n.Sets[0].Prefixes, hostPrefix(p.Addresses[0]))
		}
		for i := range size {
			addPort(10 + i)
		}
		before, _ := render(n, nil, DefaultPortConnections)
		if script := before.scriptFrom(before); script != "" {
			t.Errorf("equal rules need a script:\n%s", script)
		}
		addPort(250)
		after, _ := render(n, nil, DefaultPortConnections)
		return after.scriptFrom(before)
	}
	if small, large := scripts(0), scripts(200); small != large || !strings.Contains(small, "{ 10.0.0.250 }") {
		t.Errorf("the scripts are\n%s\nand\n%s", small, large)
	}
}

// Neutron's default group admits its members in both IP versions, so two sets have its ID.
func TestRender_ARemoteGroupAppliesInBothIPVersions(t *testing.T) {
	n := exampleNetwork()
	n.Sets = append(n.Sets, spec.AddressSet{ID: "web", IPv6: true, Prefixes: []netip.Prefix{netip.MustParsePrefix("fd00::2/128")}})
	n.Ports[1].Guest.Rules[2] = spec.Rule{ID: exampleID(0xa4), Ingress: true, IPv6: true, Protocol: -1, Min: -1, Max: -1, Set: "web"}
	rules, ignored := render(n, nil, DefaultPortConnections)
	script := rules.scriptFrom(ruleset{})
	if len(ignored) > 0 || !strings.Contains(script, "ip saddr @hosts_ip_") || !strings.Contains(script, "ip6 saddr @hosts_ip6_") {
		t.Errorf("the rules %q were ignored, and the script is\n%s", ignored, script)
	}
}

// IDs and the zones of addresses are text, of which nothing may reach a script.
func TestRender_UsesNoFreeText(t *testing.T) {
	const text = `"; flush ruleset`
	n := exampleNetwork()
	n.Sets[0].ID = text
	n.Ports[1].Guest.Rules[1].ID, n.Ports[1].Guest.Rules[1].Set = text, text
	for i := range n.Ports {
		n.Ports[i].ID += text
		n.Ports[i].Addresses[1] = n.Ports[i].Addresses[1].WithZone(text)
	}
	rules, ignored := render(n, nil, DefaultPortConnections)
	if script := rules.scriptFrom(ruleset{}); len(ignored) > 0 || strings.Contains(script, "flush ruleset") {
		t.Errorf("the rules %q were ignored, and the script is\n%s", ignored, script)
	}
}
