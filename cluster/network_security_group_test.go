package cluster

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func rule(id string, group SecurityGroupID, change func(*SecurityGroupRule)) *CreateSecurityGroupRule {
	r := SecurityGroupRule{ID: SecurityGroupRuleID(id), Group: group, Direction: Ingress, EtherType: IPv4}
	if change != nil {
		change(&r)
	}
	return &CreateSecurityGroupRule{Project: home, Rule: r}
}

func ports(from, to int) func(*SecurityGroupRule) {
	return func(r *SecurityGroupRule) { r.Protocol, r.PortMin, r.PortMax = "tcp", &from, &to }
}

func groupOp(id string) *PutSecurityGroup {
	return &PutSecurityGroup{Group: SecurityGroup{ID: SecurityGroupID(id), Project: home, Name: id}}
}

// grouped is a port on the lan that has some groups.
func grouped(id string, groups ...SecurityGroupID) *PutPort {
	p := somePort(id, id)
	p.SetSecurityGroups(groups)
	return &PutPort{Port: *p}
}

// passes writes what a port lets through, a rule on each line.
func (w *testCluster) passes(id PortID) string {
	w.t.Helper()
	v := w.s.View()
	p, ok := v.Port(id)
	if !ok {
		w.t.Fatalf("port %s is not there", id)
	}
	var lines []string
	for _, g := range v.PortGroups(p) {
		for _, r := range v.PortRules(p, g) {
			remotes := []string{r.RemotePrefix}
			if r.RemoteGroup != "" || r.RemoteAddressGroup != "" {
				remotes = prefixTexts(v.RemoteAddresses(r))
			}
			protocol, _ := r.Number()
			for _, remote := range remotes {
				lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s %d %d:%d %s",
					r.Direction, r.EtherType, protocol, *cmp.Or(r.PortMin, new(-1)), *cmp.Or(r.PortMax, new(-1)), remote)))
			}
		}
	}
	slices.Sort(lines)
	text := strings.Join(lines, "\n")
	if !p.PortSecurity || text == "egress IPv4 0 -1:-1\negress IPv6 0 -1:-1\ningress IPv4 0 -1:-1\ningress IPv6 0 -1:-1" {
		return "everything"
	}
	return text
}

// A cluster is upgraded. Its ports let through what they did. Somebody takes a rule away from the default group: from then on it is kept, and
// its ports let through what is left.
func TestDefaultGroup_IsOpenUntilARuleIsTakenAway(t *testing.T) {
	w := newTestCluster(t)
	w.do(w.port("p"))
	if got := w.passes("p"); got != "everything" {
		t.Fatalf("a port lets through %s", got)
	}
	g, rules := DefaultSecurityGroup(home)
	for _, r := range rules {
		if r.Direction == Ingress {
			w.do(&DeleteSecurityGroupRule{Project: home, ID: r.ID})
		}
	}
	if got := w.passes("p"); got != "egress IPv4 0 -1:-1\negress IPv6 0 -1:-1" {
		t.Fatalf("a closed port lets through %s", got)
	}
	w.refuse(&DeleteSecurityGroupRule{Project: home, ID: rules[2].ID}, NotFound, "does not exist")
	w.refuse(&DeleteSecurityGroup{ID: g.ID}, Conflict, "in use")
	w.do(rule("ssh", g.ID, ports(22, 22)))
	if got := w.passes("p"); !strings.HasSuffix(got, "ingress IPv4 6 22:22") {
		t.Fatalf("with a rule for SSH it lets through %s", got)
	}
	w.do(&DeletePort{ID: "p"})
	w.do(&DeleteSecurityGroup{ID: g.ID})
	w.do(w.port("p"))
	if got := w.passes("p"); got != "everything" {
		t.Fatalf("the default group was deleted, is there again, and lets through %s", got)
	}
}

// A new group lets everything out. Another group lets its members in, whoever they are: their addresses are in the rules, in as few ranges as hold no others.
func TestFirewall_FollowsRulesAndMembers(t *testing.T) {
	w := newTestCluster(t)
	w.do(groupOp("web"))
	w.do(groupOp("db"))
	out := "egress IPv4 0 -1:-1\negress IPv6 0 -1:-1"
	w.do(grouped("server", "db"))
	if got := w.passes("server"); got != out {
		t.Fatalf("a port of a new group lets through %s", got)
	}
	w.do(rule("from-web", "db", func(r *SecurityGroupRule) { ports(5432, 5432)(r); r.RemoteGroup = "web" }))
	if got := w.passes("server"); got != out {
		t.Fatalf("nobody is in the other group, and it lets through %s", got)
	}
	seen := w.s.View().Index()
	for i := range 4 { // 10.0.0.3 to 10.0.0.6, of which 4 and 5 are neighbours
		w.do(grouped(fmt.Sprint("client", i), "web"))
	}
	want := out
	for _, remote := range []string{"10.0.0.3/32", "10.0.0.4/31", "10.0.0.6/32"} {
		want += "\ningress IPv4 6 5432:5432 " + remote
	}
	if got := w.passes("server"); got != want {
		t.Fatalf("it lets through %s\nwant %s", got, want)
	}
	if changed, ok := w.s.View().SecurityGroupsChanged(seen); !ok || !slices.Contains(slices.Collect(changed), "web") {
		t.Error("nobody is told that the group has other members")
	}
	w.refuse(&DeleteSecurityGroup{ID: "web"}, Conflict, "Security Group web in use.")
	for i := range 4 {
		w.do(&DeletePort{ID: PortID(fmt.Sprint("client", i))})
	}
	w.do(&DeleteSecurityGroup{ID: "web"})
	if _, ok := w.s.View().SecurityGroupRule("from-web"); ok || w.passes("server") != out {
		t.Error("a rule names a group that is gone")
	}
	w.do(grouped("closed"))
	if got := w.passes("closed"); got != "" {
		t.Fatalf("a port without any group lets through %s", got)
	}
	open := somePort("open", "open")
	open.PortSecurity = false
	w.do(&PutPort{Port: *open})
	if got := w.passes("open"); got != "everything" {
		t.Fatalf("a port without security lets through %s", got)
	}
}

// The groups of a running instance's port change, so its domain is out of date.
func TestPutPort_OtherGroupsRaiseTheGeneration(t *testing.T) {
	w := newTestCluster(t)
	generation := w.active("a").Generation
	w.do(groupOp("web"))
	p, _ := w.s.View().Port("port-a")
	c := p.Clone()
	c.SetSecurityGroups([]SecurityGroupID{"web"})
	w.do(&PutPort{Port: *c, Bare: true})
	if got := w.instance("a").Generation; got != generation+1 {
		t.Fatalf("the generation is %d, it was %d", got, generation)
	}
	w.refuse(grouped("x", "nothing"), NotFound, "Security group nothing does not exist")
}

func TestSecurityGroups_Refusals(t *testing.T) {
	w := newTestCluster(t)
	w.do(&PutProject{Project: Project{ID: "p2", Name: "two"}})
	w.do(&PutSecurityGroup{Group: SecurityGroup{ID: "theirs", Project: "p2", Name: "theirs"}})
	w.do(groupOp("web"))
	w.do(rule("ssh", "web", ports(22, 22)))
	number := func(protocol string, from, to *int) func(*SecurityGroupRule) {
		return func(r *SecurityGroupRule) { r.Protocol, r.PortMin, r.PortMax = protocol, from, to }
	}
	seven, many := 7, 70_000
	for name, x := range map[string]struct {
		op    Op
		code  Code
		words string
	}{
		"twice":                 {rule("again", "web", func(r *SecurityGroupRule) { number("6", nil, nil)(r); ports(22, 22)(r); r.RemotePrefix = "0.0.0.0/0" }), Conflict, "already exists. Rule id is ssh."},
		"backwards":             {rule("r", "web", ports(9, 8)), Invalid, "port_range_min must be <="},
		"half a range":          {rule("r", "web", number("udp", &seven, nil)), Invalid, "port_range_min must be <="},
		"port 0":                {rule("r", "web", ports(0, 8)), Invalid, "Invalid value for port 0"},
		"too high":              {rule("r", "web", number("udp", &seven, &many)), Invalid, "Invalid value for port"},
		"ports of anything":     {rule("r", "web", number("", &seven, &seven)), Invalid, "Must also specify protocol"},
		"ports of ESP":          {rule("r", "web", number("esp", &seven, &seven)), Invalid, "Ports cannot be specified"},
		"code without type":     {rule("r", "web", number("icmp", nil, &seven)), Invalid, "ICMP type (port-range-min) is missing"},
		"type too high":         {rule("r", "web", number("icmp", &many, nil)), Invalid, "Invalid value for ICMP type"},
		"unknown protocol":      {rule("r", "web", number("carrier pigeon", nil, nil)), Invalid, "not supported"},
		"protocol too large":    {rule("r", "web", number("256", nil, nil)), Invalid, "not supported"},
		"ICMPv6 over IPv4":      {rule("r", "web", number("ipv6-icmp", nil, nil)), Invalid, "Invalid ethertype"},
		"IGMP over IPv6":        {rule("r", "web", func(r *SecurityGroupRule) { number("igmp", nil, nil)(r); r.EtherType = IPv6 }), Invalid, "Invalid ethertype"},
		"wrong version":         {rule("r", "web", func(r *SecurityGroupRule) { r.RemotePrefix = "::/0" }), Invalid, "Conflicting value ethertype"},
		"no prefix":             {rule("r", "web", func(r *SecurityGroupRule) { r.RemotePrefix = "home" }), Invalid, "Invalid CIDR"},
		"two remotes":           {rule("r", "web", func(r *SecurityGroupRule) { r.RemotePrefix, r.RemoteGroup = "10.0.0.0/8", "web" }), Invalid, "Only remote_ip_prefix"},
		"remote of others":      {rule("r", "web", func(r *SecurityGroupRule) { r.RemoteGroup = "theirs" }), NotFound, "theirs"},
		"group of others":       {rule("r", "theirs", nil), NotFound, "theirs"},
		"no group":              {rule("r", "", nil), NotFound, "does not exist"},
		"no direction":          {rule("r", "web", func(r *SecurityGroupRule) { r.Direction = "up" }), Invalid, "direction"},
		"rule of others":        {&DeleteSecurityGroupRule{Project: "p2", ID: "ssh"}, NotFound, "ssh"},
		"no rule":               {&DeleteSecurityGroupRule{Project: home, ID: "r"}, NotFound, "r does not exist"},
		"another default":       {&PutSecurityGroup{Group: SecurityGroup{ID: "g", Project: home, Name: DefaultGroup}}, Conflict, "already exists"},
		"default renamed":       {&PutSecurityGroup{Group: SecurityGroup{ID: DefaultSecurityGroupID(home), Project: home, Name: "x"}}, Conflict, "Updating default"},
		"no project":            {&PutSecurityGroup{Group: SecurityGroup{ID: "g", Project: "nobody", Name: "g"}}, NotFound, "project"},
		"no group to delete":    {&DeleteSecurityGroup{ID: "g"}, NotFound, "Security group g"},
		"port in one of others": {grouped("p", "theirs"), NotFound, "theirs"},
		"port in one twice":     {grouped("p", "web", "web"), NotFound, "web"},
	} {
		t.Run(name, func(t *testing.T) {
			w.t = t
			w.refuse(x.op, x.code, x.words)
		})
	}
	w.t = t
	w.do(&PutSecurityGroup{Group: SecurityGroup{ID: "free", Project: home, Name: "free", Stateless: true}})
	w.refuse(grouped("p", "web", "free"), Conflict, "both stateful and stateless")
	w.do(grouped("p", "free"))
	g, _ := w.s.View().SecurityGroup("free")
	c := *g
	c.Stateless = false
	w.refuse(&PutSecurityGroup{Group: c}, Conflict, "in use")
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaSecurityGroup: 3, QuotaSecurityGroupRule: 9}}})
	w.refuse(groupOp("more"), OverQuota, "['security_group']")
	w.refuse(rule("more", "web", nil), OverQuota, "['security_group_rule']")
	if groups, rules := w.s.View().SecurityGroupCount(home); groups != 3 || rules != 9 {
		t.Errorf("%d groups and %d rules are counted", groups, rules)
	}
	w.do(&DeletePort{ID: "p"})
	w.do(&DeleteProject{ID: "p2"})
	if _, ok := w.s.View().SecurityGroup("theirs"); ok {
		t.Error("a project is gone, and its group is not")
	}
}

// Prefixes that stand for addresses hold those and no others, whatever they are.
func TestMerged_HoldsExactlyTheAddresses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []netip.Prefix
		has := map[netip.Addr]bool{}
		for _, n := range rapid.SliceOf(rapid.ByteRange(0, 40)).Draw(t, "hosts") {
			p := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 0, n}), rapid.IntRange(28, 32).Draw(t, "bits")).Masked()
			all = append(all, p)
			for a := p.Addr(); p.Contains(a); a = a.Next() {
				has[a] = true
			}
		}
		got := merged(all)
		for n := range 64 {
			a := netip.AddrFrom4([4]byte{10, 0, 0, byte(n)})
			holding := 0
			for _, p := range got {
				if p.Contains(a) {
					holding++
				}
			}
			if has[a] && holding != 1 || !has[a] && holding != 0 {
				t.Fatalf("%v of %v hold %v", holding, got, a)
			}
		}
	})
}
