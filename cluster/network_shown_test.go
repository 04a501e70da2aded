package cluster

import (
	"slices"
	"testing"
)

// While a node has the previous command set, Apply must store and refuse what that node does.
func TestShownAttributes_WaitForTheUpgrade(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		w := routingCluster(t)
		if !upgraded {
			w.reportNetwork("n3", func(n *Node) { n.Commands = commandSet15 - 1 })
		}
		router := gatewayRouter("a")
		router.Router.Hints.NotHA = true
		w.do(router)
		w.do(&AddRouterInterface{Router: "a", Subnet: "private4", NewPort: identityOf("inner")})
		w.do(&PutNetwork{Network: Network{ID: "hinted", Project: home, Type: NetworkVXLAN, MTU: 1450, ZoneHints: []string{"z"}}})
		w.do(&PutSubnet{Subnet: Subnet{ID: "s", Project: home, Network: "hinted", CIDR: "fd00::/64",
			DNS: []string{"fd00::a"}, WrittenDNS: []string{"FD00::A"}}})
		w.do(&SetNodeService{ID: "n2", Service: ServiceState{Agents: AgentDescriptions{L3: "rack 1"}}})
		if upgraded {
			w.do(floatingTo("f", "inner"))
		} else {
			w.refuse(floatingTo("f", "inner"), Invalid, "unable to be assigned")
		}
		v := w.s.View()
		r, _ := v.Router("a")
		network, _ := v.Network("hinted")
		subnet, _ := v.Subnet("s")
		node, _ := v.Node("n2")
		member := tablesOf(v).withValidSpellings([]BalancerMember{{Address: "fd00::a", WrittenAddress: "FD00::A"}})[0]
		stored := []bool{r.Hints.NotHA, network.ZoneHints != nil, subnet.WrittenDNS != nil, node.Service.Agents.L3 != "", member.WrittenAddress != ""}
		if slices.Contains(stored, !upgraded) {
			t.Errorf("upgraded %v: stored %v", upgraded, stored)
		}
	}
}
