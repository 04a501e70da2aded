package probe_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/probe"
)

// Three hosts probe each other. Each fault is reported for the right subject, and ends with its cause.
func TestCheck_NamesABlockedPortASmallMTUAndAFirewall(t *testing.T) {
	lab := hostnettest.New(t)
	var hosts []*hostnettest.Host
	var all []probe.Host
	for i := range 3 {
		hosts = append(hosts, lab.AddHost())
		all = append(all, probe.Host{Name: fmt.Sprint("host", i+1), Number: int64(i + 1), Tunnel: hosts[i].Tunnel})
	}
	var first *probe.Prober
	var plan probe.Plan
	for i := 2; i >= 0; i-- {
		first = &probe.Prober{Dir: hosts[i].Dir, Wait: 100 * time.Millisecond}
		plan = probe.Plan{Self: all[i], Peers: slices.Delete(slices.Clone(all), i, i+1), MTU: 1450, Bridges: []string{hostnettest.ProviderBridge}}
		_, err := first.Check(plan)
		hostnettest.Must(t, err)
	}
	expect := func(want ...probe.Finding) {
		t.Helper()
		for deadline := time.Now().Add(20 * time.Second); ; {
			found, err := first.Check(plan)
			hostnettest.Must(t, err)
			if slices.Equal(found, want) {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("found %v, want %v", found, want)
			}
		}
	}
	nft := func(h *hostnettest.Host, script string) {
		t.Helper()
		_, err := h.Dir.Host().Nft(context.Background(), script)
		hostnettest.Must(t, err)
	}
	expect()

	nft(hosts[1], "table inet operator { chain input { type filter hook input priority 0; udp dport 4789 drop; }; }")
	hostnettest.Must(t, lab.Wire.LinkSetMTU(hostnettest.Link(t, lab.Wire, "u3"), 1400))
	expect(probe.Finding{Fault: probe.TunnelBlocked, Subject: "host2"}, probe.Finding{Fault: probe.MTUTooSmall, Subject: "host3"})
	plan.Peers[0].Down, plan.Peers[1].Down = true, true
	expect()

	if hosts[0].Dir.Host().Sysctl("bridge/bridge-nf-call-iptables=1") != nil {
		t.Skip("br_netfilter is not loaded, so no firewall sees bridged packets")
	}
	nft(hosts[0], "table ip operator { chain forward { type filter hook forward priority 0; policy drop; }; }")
	expect(probe.Finding{Fault: probe.BridgeFiltered, Subject: hostnettest.ProviderBridge})
	nft(hosts[0], "add rule ip operator forward accept")
	expect()

	hostnettest.Must(t, hosts[0].Dir.Host().Sysctl("bridge/bridge-nf-call-iptables=0", "bridge/bridge-nf-call-ip6tables=1"))
	plan.IPv6Bridges = plan.Bridges
	expect()
	nft(hosts[0], "table ip6 operator { chain forward { type filter hook forward priority 0; policy drop; }; }")
	expect(probe.Finding{Fault: probe.BridgeFilteredIPv6, Subject: hostnettest.ProviderBridge})
	plan.IPv6Bridges = nil
	expect()

	plan = probe.Plan{}
	expect()
	if names, _ := hosts[0].Dir.List("kn-"); len(names) > 0 {
		t.Errorf("with nothing to probe, the namespaces %v are left", names)
	}
}
