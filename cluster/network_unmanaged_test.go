package cluster

import (
	"slices"
	"testing"
)

func observed(node NodeID, port PortID, addresses ...string) *ReportAddresses {
	return &ReportAddresses{Node: node, Ports: []ObservedPort{{port, addresses}}}
}

// addObservedPort attaches the port "seen", on the unmanaged network "office", to an instance.
func (w *testCluster) addObservedPort(to InstanceID) {
	w.do(&PutNetwork{Network: Network{ID: "office", Project: home, Type: NetworkVLAN, Physical: "lan", Segment: 3020, Unmanaged: true}})
	p := somePort("seen", "seen")
	p.Network = "office"
	w.do(&PutPort{Port: *p})
	w.do(&AttachPort{ID: to, Port: NewPort{Existing: p.ID}})
	w.do(observed(first, p.ID, "198.51.100.7"))
}

// Only the node of a port's guest reports its addresses. They enter no filter, and last until it is detached.
func TestReportAddresses_AreBoundedAndOnlyShown(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	group := DefaultSecurityGroupID(home)
	members := w.s.View().addressesWith(group, IPv4)
	w.addObservedPort("a")
	want := func(id PortID, addresses ...string) {
		t.Helper()
		if got := w.s.View().ObservedAddresses(id); !slices.Equal(got, addresses) {
			t.Errorf("port %s has %q, want %q", id, got, addresses)
		}
	}
	if got := w.s.View().addressesWith(group, IPv4); !slices.Equal(got, members) {
		t.Errorf("the security group has the members %v, want %v", got, members)
	}
	for _, bad := range []string{"", "$(id)", "127.0.0.1", "224.0.0.1", "fe80::1", "2001:db8::1%x", "::ffff:192.0.2.1"} {
		w.refuse(observed(first, "seen", bad), Invalid, "not a global unicast address")
	}
	w.refuse(observed(first, "seen", make([]string, MaxObservedAddresses+1)...), Invalid, "number")
	w.do(observed("n2", "seen", "198.51.100.8"))
	for _, id := range []PortID{"port-a", "missing"} {
		w.do(observed(first, id, "198.51.100.8"))
		want(id)
	}
	w.do(&PutPort{Port: *w.portCopy("seen")})
	want("seen", "198.51.100.7")
	w.do(&DeleteInstance{ID: "a"})
	w.do(&ForgetInstance{ID: "a"})
	want("seen")
}

// Managed and unmanaged flat networks never share a physical network, whichever comes first.
func TestUnmanagedNetwork_IsNotFlatBesideAManagedOne(t *testing.T) {
	w := newTestCluster(t)
	flat := func(id NetworkID, physical string, unmanaged bool) *PutNetwork {
		return &PutNetwork{Network: Network{ID: id, Project: home, Physical: physical, Unmanaged: unmanaged}}
	}
	w.refuse(flat("office", "lan", true), Conflict, "Use a VLAN")
	w.do(flat("office", "site", true))
	w.refuse(flat("managed", "site", false), Conflict, "Use a VLAN")
	office, _ := w.s.View().Network("office")
	moved := *office
	moved.Physical = "lan"
	w.refuse(&PutNetwork{Network: moved}, Conflict, "Use a VLAN")
}
