package routers

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The operator's tools change a host under the daemon. The tunnel's filter returns long before the
// periodic check, and a VXLAN device that has the VNI of a network is reported.
func TestTunnelFilter_FollowsChangesOfTheHost(t *testing.T) {
	s := newSite(t)
	_, err := s.Nodes[0].Kilonova(s.Ctx, "cluster", "settings", "--tunnel-port", "8472", "--vni-range", "7000-7999")
	s.Must(err)
	a, n := s.newTenant("a", 1), s.Nodes[1]
	run := func(script string) string {
		out, err := n.Host.Run(s.Ctx, "sh", "-ec", script)
		s.Must(err)
		return out
	}
	s.step("guests use the chosen port and VNIs", func() {
		s.reaches(a.web[0].Endpoint, a.db[1].Address(), a.db[1].Endpoint, a.web[0].Address())
		if uplinks := run("ip -all netns exec ip -d link show type vxlan"); !strings.Contains(uplinks, "vxlan id 7000 ") || strings.Contains(uplinks, "4789") {
			s.T.Errorf("the VXLAN devices are:\n%s", uplinks)
		}
		if out, err := n.Kilonova(s.Ctx, "cluster", "settings", "--tunnel-port", "4789"); !strings.Contains(fmt.Sprint(out, err), "cannot be changed") {
			s.T.Errorf("changing the port under a network gives %s %v", out, err)
		}
	})
	s.step("the filter returns after each flush", func() {
		for range 3 {
			run("nft flush ruleset")
			s.Eventually("the filter is back", 5*time.Second, func() error {
				_, err := n.Host.Run(s.Ctx, "nft", "list", "chain", "inet", "kilonova_tunnel", "sender")
				return err
			})
		}
	})
	s.step("the operator's device has the VNI of a new network", func() {
		run("ip link add theirs type vxlan id 7500 dstport 8472; nft flush ruleset")
		s.Eventually("the device is exempt", effectLimit, func() error {
			if rules := run("nft list ruleset"); !strings.Contains(rules, "0x1d4c") {
				return fmt.Errorf("the rules are %s", rules)
			}
			return nil
		})
		_, err := n.Kilonova(s.Ctx, "cluster", "settings", "--vni-range", "7500-7999")
		s.Must(err)
		a.NewNetwork("192.168.9.0/24")
		s.awaitProblem(n, "has the VNI 7500")
		if rules := run("nft list ruleset"); strings.Contains(rules, "0x1d4c") {
			s.T.Errorf("the VNI is still exempt:\n%s", rules)
		}
	})
}
