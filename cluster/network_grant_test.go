package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// newClusterOfSet18 returns a cluster with flat defaults, and a function that upgrades its only node.
func newClusterOfSet18(t *testing.T) (w *testCluster, upgrade func()) {
	w = &testCluster{t: t, s: newState(), now: 1}
	ops := foundation()
	ops[0].(*InitCluster).Node.Commands = 18
	for _, op := range ops {
		w.do(op)
	}
	return w, func() {
		n, _ := w.s.View().Node(first)
		n = n.Clone()
		n.Commands = commandSet19
		w.do(&UpdateNode{Node: *n})
	}
}

func (w *testCluster) grants() string {
	var all []string
	for g := range w.s.View().NetworkGrants() {
		all = append(all, fmt.Sprint(g.Kind, ":", g.Object, map[bool]string{true: "(kept)"}[g.Kept]))
	}
	return strings.Join(all, " ")
}

// The upgrade closes the default group. The ports that exist stay open and keep their groups, and a
// later port is closed. One command revokes what was kept, except what an administrator has confirmed.
func TestUpgrade_ClosesTheDefaultsAndKeepsWhatIsOpen(t *testing.T) {
	w, upgrade := newClusterOfSet18(t)
	w.active("a")
	w.active("b")
	if w.grants() != "" || w.s.View().Settings().NeutronDefaults {
		t.Fatal("something has changed before all nodes are upgraded")
	}
	upgrade()
	w.do(w.port("new"))
	want := "host-dns:" + string(lan4) + "(kept) open-ingress:port-a(kept) open-ingress:port-b(kept) reach-hosts:port-a(kept) reach-hosts:port-b(kept)"
	if got := w.grants(); got != want || !w.s.View().Settings().NeutronDefaults {
		t.Fatalf("the grants are %s\nwant %s", got, want)
	}
	old, _ := w.s.View().Port("port-a")
	if w.passes("port-a") != "everything" || w.passes("new") == "everything" || len(old.Groups) > 0 {
		t.Fatalf("the old port has the groups %v and admits\n%s\nand the new one\n%s", old.Groups, w.passes("port-a"), w.passes("new"))
	}
	w.refuse(&PutPort{Port: *old, Grants: GrantChanges{GrantOpenIngress: true}}, Invalid, "cannot be given")
	w.do(&PutPort{Port: *old, Grants: GrantChanges{GrantReachHosts: true}})
	w.do(&RevokeKeptGrants{Kinds: GrantKinds})
	if got := w.grants(); got != "reach-hosts:port-a" || w.passes("port-a") == "everything" {
		t.Fatalf("after the revocation the grants are %s", got)
	}
	w.do(&DeletePort{ID: "port-a"})
	if got := w.grants(); got != "" {
		t.Errorf("the grants %s have outlived their port", got)
	}
}

// Whoever deletes the default group's ingress rules, or takes the group off a port, has closed that port.
func TestKeptGrants_EndWithWhatTheyReplace(t *testing.T) {
	w, upgrade := newClusterOfSet18(t)
	w.do(w.port("p"))
	w.do(w.port("q"))
	upgrade()
	w.do(groupOp("web"))
	for _, group := range []SecurityGroupID{"web", DefaultSecurityGroupID(home)} {
		p, _ := w.s.View().Port("p")
		p = p.Clone()
		p.SetSecurityGroups([]SecurityGroupID{group})
		w.do(&PutPort{Port: *p})
	}
	if w.passes("p") == "everything" || w.passes("q") != "everything" {
		t.Errorf("a port that left the group and returned admits\n%s\nand the other\n%s", w.passes("p"), w.passes("q"))
	}
	for _, r := range firstRules(DefaultSecurityGroupID(home), 0, Ingress) {
		w.do(&DeleteSecurityGroupRule{Project: home, ID: r.ID})
	}
	subnet, _ := w.s.View().Subnet(lan4)
	subnet = subnet.Clone()
	subnet.DNS = []string{"10.0.0.1"}
	w.do(&PutSubnet{Subnet: *subnet})
	if got := w.grants(); got != "" {
		t.Errorf("the grants %s are left", got)
	}
}

// The catalog's public endpoints are open on the hosts, unless they are plainly elsewhere.
func TestHostAccess_HasAllAddressesAndThePortsOfTheCatalog(t *testing.T) {
	w := newTestCluster(t)
	w.editNode(first, func(n *Node) { n.Host.Network.Addresses = []string{"fe80::1", "198.51.100.1"} })
	h := w.s.View().HostAccess()
	if got := fmt.Sprint(h.Addresses); got != "[192.0.2.1 198.51.100.1 fe80::1]" || h.IsHost(netip.MustParseAddr("192.0.2.2")) {
		t.Errorf("the hosts' addresses are %s", got)
	}
	var ports []uint16
	for _, e := range []Endpoint{
		{Interface: "public", URL: "http://198.51.100.1:7480/swift/v1/AUTH_%(project_id)s"},
		{Interface: "public", URL: "https://swift.example.org/"},
		{Interface: "public", URL: "https://203.0.113.1:8443/"},
		{Interface: "admin", URL: "https://192.0.2.1:9000/"},
	} {
		if port, ok := h.portOf(&e); ok {
			ports = append(ports, port)
		}
	}
	if !slices.Equal(ports, []uint16{7480, 443}) {
		t.Errorf("the open ports are %v", ports)
	}
}
