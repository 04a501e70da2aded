package network

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/hostnet/probe"
)

func TestDescribeFaults_NamesTheCauseAndTheFix(t *testing.T) {
	plan := probe.Plan{Self: probe.Host{Tunnel: netip.MustParseAddr("192.0.2.1")}, MTU: 1450}
	var blocked []probe.Finding
	for _, name := range []string{"e", "d", "c", "b", "a"} {
		blocked = append(blocked, probe.Finding{Fault: probe.TunnelBlocked, Subject: name})
	}
	lost := []probe.Finding{{Fault: probe.MTUTooSmall, Subject: "n2"}}
	for want, got := range map[string][]string{
		"to a, b, c and 2 more get no answer: open UDP port 4789":           describeFaults(plan, 1500, blocked),
		"to n2 are lost: every link between the hosts needs an MTU of 1500": describeFaults(plan, 1500, lost),
		"192.0.2.1 has the MTU 1400, and private networks need 1500":        describeFaults(plan, 1400, lost),
		"cross bridge br0": describeFaults(plan, 1500, []probe.Finding{{Fault: probe.BridgeFiltered, Subject: "br0"}}),
	} {
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want one sentence with %q", got, want)
		}
	}
	if got := describeFaults(plan, 1500, nil); got != nil {
		t.Errorf("a sound host has the faults %q", got)
	}
}
