package cluster

import (
	"slices"
	"strings"
	"testing"
)

// paired is a port on the lan that may send from other addresses, too.
func paired(id string, pairs ...AddressPair) *PutPort {
	p := somePort(id, id)
	p.AddressPairs = pairs
	return &PutPort{Port: *p}
}

// Two servers share a virtual address, and one has a whole range behind it. Both keep what they were given, it is no address of theirs, and whoever lets their group
// in lets in what they send from there.
func TestAddressPairs_AreAddressesOfTheGroupAndNotOfThePort(t *testing.T) {
	w := newTestCluster(t)
	w.do(groupOp("web"))
	w.do(groupOp("db"))
	w.do(rule("from-web", "db", func(r *SecurityGroupRule) { r.RemoteGroup = "web" }))
	w.do(grouped("server", "db"))
	seen := w.s.View().Index()
	for id, pairs := range map[string][]AddressPair{
		"one": {{Address: "10.0.0.14"}, {Address: "10.8.0.0/16"}, {Address: "fd00::/64"}},
		"two": {{Address: "10.0.0.14"}, {Address: "10.8.1.1", MAC: "00:00:5e:00:01:07"}},
	} {
		p := paired(id, pairs...)
		p.Port.SetSecurityGroups([]SecurityGroupID{"web"})
		w.do(p)
		if got := addressesOf(t, w, PortID(id)); strings.Contains(got, " ") || strings.Contains(got, "14") {
			t.Errorf("port %s has %s", id, got)
		}
	}
	if got := w.passes("server"); !strings.HasSuffix(got, "0 -1:-1 10.0.0.14/32\ningress IPv4 0 -1:-1 10.0.0.3/32\ningress IPv4 0 -1:-1 10.0.0.4/32\ningress IPv4 0 -1:-1 10.8.0.0/16") {
		t.Errorf("a server that lets the group in lets through %s", got)
	}
	if changed, ok := w.s.View().SecurityGroupsChanged(seen); !ok || !slices.Contains(slices.Collect(changed), "web") {
		t.Error("nobody is told that the group has other addresses")
	}
}

// A server runs while its port gets a pair: its node is told to change the card.
func TestAddressPairs_AreANewGenerationOfTheInstance(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	in := w.instance("a")
	p, _ := w.s.View().Port(in.Ports[0])
	next := p.Clone()
	next.AddressPairs = []AddressPair{{Address: "10.0.0.14"}}
	w.do(&PutPort{Port: *next})
	if now := w.instance("a"); now.Generation != in.Generation+1 {
		t.Errorf("generation %d follows %d", now.Generation, in.Generation)
	}
	if p.AddressPairs != nil {
		t.Error("the earlier view has the pair, too")
	}
}

func TestAddressPairs_Refusals(t *testing.T) {
	w := newTestCluster(t)
	for words, pairs := range map[string][]AddressPair{
		"'10.0.0' is neither":             {{Address: "10.0.0"}},
		"'fe80::1%eth0' is neither":       {{Address: "fe80::1%eth0"}},
		"'::ffff:10.0.0.1' is neither":    {{Address: "::ffff:10.0.0.1"}},
		"'' is neither":                   {{}},
		"'ff02::12' is neither":           {{Address: "ff02::12"}},
		"not a valid MAC address":         {{Address: "10.0.0.5", MAC: "FA:16:3E:00:00:01"}},
		"duplicate address pair: mac_add": {{Address: "10.0.0.5"}, {Address: "10.0.0.5"}},
		"exceeds the maximum 10":          make([]AddressPair, 11),
	} {
		w.refuse(paired("p", pairs...), Invalid, words)
	}
	open := paired("p", AddressPair{Address: "10.0.0.5"})
	open.Port.PortSecurity = false
	w.refuse(open, Conflict, "Port Security must be enabled")
}

// A range with host bits stands for the whole range. The previous release refuses it, and so does
// every node until that release is gone.
func TestAddressPairs_MayHaveHostBits(t *testing.T) {
	w := newTestCluster(t)
	pair := AddressPair{Address: "203.0.113.20/24"}
	w.do(paired("p", pair))
	if r, err := pair.Prefix(); err != nil || r.String() != "203.0.113.0/24" {
		t.Errorf("the pair allows %v, %v", r, err)
	}
	n, _ := w.s.View().Node(first)
	old := n.Clone()
	old.Commands = commandSet11 - 1
	w.do(&UpdateNode{Node: *old})
	w.refuse(paired("q", pair), Invalid, "is neither an IP address")
}
