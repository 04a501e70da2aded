package cluster

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// fillSharingTables adds an address group, an RBAC policy, an address scope and a subnet pool.
func (w *testCluster) fillSharingTables() {
	w.do(&PutAddressGroup{Group: AddressGroup{ID: "ag", Project: home, Addresses: []string{"192.0.2.0/24"}}})
	w.do(&PutRBACPolicy{Policy: RBACPolicy{ID: "rb", Project: home, Type: ResourceAddressGroup, Object: "ag", Action: AccessAsShared, Target: "p2"}})
	w.do(&PutAddressScope{Scope: AddressScope{ID: "as", Project: home, IPVersion: 4}})
	w.do(&PutSubnetPool{Pool: SubnetPool{ID: "sp", Project: home, Name: "sp", Prefixes: []string{"172.16.0.0/16"},
		MinBits: 8, DefaultBits: 24, MaxBits: 32, Scope: "as"}})
}

// setCommands has the first node report a version of the command set.
func (w *testCluster) setCommands(version uint32) {
	n := someNode(first, "192.0.2.1")
	n.Commands = version
	w.do(&UpdateNode{Node: n})
}

// A port is switched if its instance got it after the upgrade. An update does not change that, and
// a released port is not switched.
func TestPort_IsSwitchedWhenAttachedAfterTheUpgrade(t *testing.T) {
	w := newTestCluster(t)
	port := func(id PortID) *Port { p, _ := w.s.View().Port(id); return p.Clone() }
	w.setCommands(commandSet12 - 1)
	w.active("old")
	w.setCommands(commandSet12)
	w.active("new")
	for id, want := range map[PortID]bool{"port-old": false, "port-new": true} {
		p := port(id)
		p.Switched = !want
		if w.do(&PutPort{Port: *p}); port(id).Switched != want {
			t.Errorf("%s: switched is %t", id, !want)
		}
	}
	w.do(&PutPort{Port: *somePort("extra", "extra")})
	if w.do(&AttachPort{ID: "old", Port: NewPort{Existing: "extra"}}); !port("extra").Switched {
		t.Error("an attached port is not switched")
	}
	if got := w.s.View().PortName(port("extra")); got != "old" {
		t.Errorf("the port of a server has the name %q", got)
	}
	if w.do(&DetachPort{ID: "old", Port: "extra"}); port("extra").Switched {
		t.Error("a detached port is switched")
	}
}

// While an older node remains, Apply ignores the new fields and refuses new protocols, as that does.
func TestNetworking_NewFieldsWaitForTheUpgrade(t *testing.T) {
	w := newTestCluster(t)
	w.setCommands(commandSet12 - 1)
	w.do(groupOp("web"))
	w.refuse(rule("gre", "web", func(r *SecurityGroupRule) { r.Protocol = "gre" }), Invalid, "Only protocol values [ah, esp,")
	w.do(&PutNetwork{Network: Network{ID: "n", Project: home, Type: NetworkVXLAN, DNSDomain: "a.", Default: true}})
	w.do(&PutSubnet{Subnet: Subnet{ID: "s", Project: home, Network: "n", CIDR: "fd00::/64", AddressMode: SLAAC, Pool: "none"}})
	n, _ := w.s.View().Network("n")
	sub, _ := w.s.View().Subnet("s")
	if n.Type != NetworkFlat || n.DNSDomain != "" || n.Default || sub.AddressMode != "" || sub.Pool != "" {
		t.Errorf("stored %+v and %+v", n, sub)
	}
}

// A cluster that starts with Neutron's defaults has them in its first project.
func TestInitCluster_WithNeutronDefaultsClosesTheFirstDefaultGroup(t *testing.T) {
	w := &testCluster{t: t, s: newState()}
	ops := foundation()
	ops[0].(*InitCluster).NeutronDefaults = true
	for _, op := range ops {
		w.do(op)
	}
	w.do(&PutPort{Port: *somePort("p", "p")})
	if got := w.passes("p"); !strings.Contains(got, "ingress IPv4 0 -1:-1 10.0.0.2/32") || strings.Count(got, "ingress") != 1 {
		t.Errorf("the port admits\n%s", got)
	}
	if s := w.s.View().Settings(); !s.NeutronDefaults || s.Lease != DefaultLease() || s.Restarts != DefaultRestarts {
		t.Errorf("the settings are %+v", s)
	}
}

// A rule admits the addresses of its address group. A change of the address group is a change of the security groups that name it.
func TestFirewall_FollowsAddressGroups(t *testing.T) {
	w := newTestCluster(t)
	w.fillSharingTables()
	w.do(groupOp("web"))
	w.do(grouped("p", "web"))
	w.do(rule("vrrp", "web", func(r *SecurityGroupRule) { r.Protocol = "vrrp" }))
	w.do(rule("listed", "web", func(r *SecurityGroupRule) { r.RemoteAddressGroup = "ag" }))
	w.refuse(rule("again", "web", func(r *SecurityGroupRule) { r.Protocol = "112" }), Conflict, "already exists")
	if got := w.passes("p"); !strings.Contains(got, "ingress IPv4 0 -1:-1 192.0.2.0/24") || !strings.Contains(got, "ingress IPv4 112") {
		t.Errorf("the port admits\n%s", got)
	}
	g, _ := w.s.View().AddressGroup("ag")
	next, before := *g, w.index
	next.Addresses = nil
	w.do(&PutAddressGroup{Group: next})
	if changed, _ := w.s.View().SecurityGroupsChanged(before); !slices.Contains(slices.Collect(changed), "web") {
		t.Error("the security group is not among the changed ones")
	}
	if got := w.passes("p"); strings.Contains(got, "192.0.2.") {
		t.Errorf("an empty address group admits\n%s", got)
	}
}

func TestSubtractPrefixes_AgreesWithSingleAddresses(t *testing.T) {
	from := mustParsePrefixes([]string{"10.0.0.0/25", "10.0.0.128/26", "10.0.0.16/28"})
	taken := mustParsePrefixes([]string{"10.0.0.7/32", "10.0.0.64/27", "10.0.0.128/25", "fd00::/8"})
	rest := SubtractPrefixes(from, taken)
	for a := netip.MustParseAddr("10.0.0.0"); a.As4()[2] == 0; a = a.Next() {
		in := func(all []netip.Prefix) bool {
			return slices.ContainsFunc(all, func(p netip.Prefix) bool { return p.Contains(a) })
		}
		if in(rest) != (in(from) && !in(taken)) {
			t.Errorf("%v is wrong about %s", rest, a)
		}
	}
}
