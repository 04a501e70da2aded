package probe_test

import (
	"net/netip"
	"slices"
	"testing"

	ht "github.com/kilonova/kilonova/internal/hostnet/hostnettest"
	"github.com/kilonova/kilonova/internal/hostnet/probe"
	"github.com/kilonova/kilonova/internal/hostnet/spec"
)

// A bridge without a configured address is reported for as long as the provider network reaches the
// host through it, and the settings that the report names end that.
func TestCheck_NamesABridgeThatExposesTheHost(t *testing.T) {
	t.Parallel()
	const bridge = ht.ProviderBridge
	lab := ht.New(t)
	h := lab.AddHost()
	host, prober := h.Dir.Host(), &probe.Prober{Dir: h.Dir}
	expect := func(faults ...probe.Fault) {
		t.Helper()
		var want []probe.Finding
		for _, f := range faults {
			want = append(want, probe.Finding{Fault: f, Subject: bridge})
		}
		if found, err := prober.Check(probe.Plan{GuestBridges: []string{bridge}}); err != nil || !slices.Equal(found, want) {
			t.Errorf("found %v (%v), want %v", found, err, want)
		}
	}
	ht.Configure(t, host, bridge, netip.PrefixFrom(spec.MAC(ht.Link(t, host, bridge).Attrs().HardwareAddr).LinkLocal(), 64))
	expect(probe.HostExposedIPv6, probe.HostExposedIPv4)
	ht.Must(t, host.Sysctl("ipv6/conf/"+bridge+"/disable_ipv6=1"))
	expect(probe.HostExposedIPv4)

	ht.Configure(t, lab.Outside, "eth0", netip.MustParsePrefix("192.0.2.200/24"))
	ht.Nft(t, host, "table ip test { chain input { type filter hook input priority 0; icmp type echo-request counter; }; }")
	pingArrives := func() bool {
		before := ht.Nft(t, host, "list table ip test")
		_ = ht.Ping(lab.Outside, h.Tunnel, 56, ht.Silence) // the answer leaves by the underlay
		return ht.Nft(t, host, "list table ip test") != before
	}
	arrived := false
	for try := 0; try < 3 && !arrived; try++ {
		arrived = pingArrives()
	}
	if !arrived {
		t.Error("the host's underlay address cannot be reached through the bridge")
	}
	ht.Must(t, host.Sysctl("ipv4/conf/"+bridge+"/rp_filter=1"))
	if expect(); pingArrives() {
		t.Error("with rp_filter, the host's underlay address can still be reached through the bridge")
	}

	ht.Must(t, host.Sysctl("ipv4/conf/"+bridge+"/rp_filter=0"))
	ht.Configure(t, host, bridge, netip.MustParsePrefix("198.51.100.2/24"))
	expect()
}
