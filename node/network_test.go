package node

import (
	"net/netip"
	"slices"
	"testing"
)

// Without the host's resolver, guests' queries go to the operator's forwarders or nowhere.
func TestDNSForwarders_CanLeaveOutTheHostsResolver(t *testing.T) {
	for _, want := range [][]netip.AddrPort{nil, {netip.MustParseAddrPort("192.0.2.53:53")}} {
		c := Config{Networks: Networks{NoHostResolver: true, DNSForwarders: want}}
		if got := c.dnsForwarders(); !slices.Equal(got, want) {
			t.Errorf("the forwarders are %v, want %v", got, want)
		}
	}
}
