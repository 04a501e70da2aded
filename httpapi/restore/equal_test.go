package restore

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// variedProject returns the project "shop" with random settings, and a random choice of further resources.
func variedProject(random *rand.Rand) *cluster.SavedProject {
	maybe := func() bool { return random.IntN(2) == 0 }
	text := func() string { return fmt.Sprint("text ", random.IntN(2)) }
	p := shopProject()
	p.Volumes = p.Volumes[:1]
	p.Networks[0].Description, p.Subnets[0].DNS, p.Groups[0].Description = text(), []string{fmt.Sprint("10.9.0.5", random.IntN(2))}, text()
	p.Ports[0].Description, p.Ports[0].PortSecurity = text(), maybe()
	edge := &p.Routers[0]
	edge.Router.Name = text()
	if maybe() {
		edge.Router.Routes = []cluster.Route{{Destination: fmt.Sprintf("172.16.%d.0/24", random.IntN(2)), NextHop: "10.9.0.9"}}
	}
	if maybe() {
		p.AddressGroups = []*cluster.AddressGroup{{ID: "office", Name: text(), Addresses: []string{"192.0.2.1/32", "192.0.2.2/32"}[:1+random.IntN(2)]}}
		p.Rules = append(p.Rules, &cluster.SecurityGroupRule{ID: "ssh", Group: "group", Direction: cluster.Ingress, EtherType: "IPv4", RemoteAddressGroup: "office"})
	}
	if maybe() {
		p.Groups = append(p.Groups, &cluster.SecurityGroup{ID: "more", Name: "more", Stateless: maybe()})
	}
	if maybe() {
		back := &cluster.Network{ID: "back", Name: text(), Project: "shop", Type: cluster.NetworkVXLAN, Down: maybe()}
		subnet := subnetOf(back, fmt.Sprintf("10.8.%d.0/24", random.IntN(2)))
		subnet.ID += cluster.SubnetID(subnet.CIDR[5:6])
		p.Networks, p.Subnets = append(p.Networks, back), append(p.Subnets, subnet)
		router := edge
		if maybe() {
			p.Routers = append(p.Routers, cluster.SavedRouter{Router: &cluster.Router{ID: "inner", Name: "inner"}})
			router = &p.Routers[1]
		}
		if maybe() {
			router.Addresses = append(router.Addresses, cluster.FixedIP{Subnet: subnet.ID, Address: subnet.Gateway})
			router.Router.Interfaces = append(router.Router.Interfaces, cluster.RouterInterface{Port: cluster.PortID(subnet.ID + "-port"), Network: "back"})
		}
	}
	if maybe() {
		p.Ports = append(p.Ports, portOn(cluster.PortID(fmt.Sprint("spare-", random.IntN(2))), "inside", "10.9.0.10"))
	}
	varyFloatingIP(p, random)
	return p
}

func varyFloatingIP(p *cluster.SavedProject, random *rand.Rand) {
	f := p.FloatingIPs[0]
	f.Target, f.FixedAddress = "", ""
	switch random.IntN(5) {
	case 0:
		p.Routers[0].Router.Gateway = cluster.RouterGateway{}
	case 1:
		f.Target, f.FixedAddress = "vip", "10.9.0.9"
	case 2:
		f.Target, f.FixedAddress = "eth0", "10.9.0.5"
	default:
		for i := range random.IntN(3) {
			external, internal := cluster.PortRange{First: uint16(2200 + i), Last: uint16(2200 + i)}, uint16(22+2*i+random.IntN(2))
			f.Forwardings = append(f.Forwardings, cluster.PortForwarding{
				ID: fmt.Sprint("forwarding-", i), Protocol: "tcp", External: external, Internal: cluster.PortRange{First: internal, Last: internal},
				Target: "vip", FixedAddress: "10.9.0.9",
			})
		}
	}
}

// leaveBehind gives the site the networking of a project that has run there.
func (s *secondSite) leaveBehind(p *cluster.SavedProject) {
	s.t.Helper()
	r := &projectRestore{saved: p, ports: map[cluster.PortID]cluster.PortID{}}
	r.builder = builder{view: s.view(), commit: s.commit, project: "shop", keepsIDs: true}
	if err := r.equalize(func() bool { return true }); err != nil || len(r.failed) > 0 {
		s.t.Fatalf("the former project was not created: %v %v", err, r.failed)
	}
}

func (s *secondSite) activateWith(p *cluster.SavedProject) *cluster.Standby {
	s.t.Helper()
	m := s.serverBackup()
	m.Project = p
	s.follow(m)
	sb := s.activate(cluster.NetworkMapping{})
	s.wantStarted(sb)
	return sb
}

// networking returns the lines of the project's description, without what each cluster chooses by itself.
func (s *secondSite) networking() []string {
	p := s.view().DescribeProject("shop")
	for i, f := range p.FloatingIPs {
		p.FloatingIPs[i] = f.Clone()
		slices.SortFunc(p.FloatingIPs[i].Forwardings, func(a, b cluster.PortForwarding) int { return strings.Compare(a.ID, b.ID) })
	}
	text, _ := json.MarshalIndent(p, "", "")
	own := []string{"revision", "created", "updated", "segment", "transit_vni", "node", "epoch", "port"}
	var lines []string
	for line := range strings.Lines(string(text)) {
		if key, _, _ := strings.Cut(line, ":"); !slices.Contains(own, strings.Trim(key, `"`)) {
			lines = append(lines, strings.TrimRight(line, ",\n"))
		}
	}
	return lines
}

// A project returns to a site at which it has left other settings and resources. It must end as it does
// at a site that has never had it.
func TestStandby_ReturnsAsItArrivesAtANewSite(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		former, saved := variedProject(random), variedProject(random)
		first, fresh := newSecondSite(t, cluster.CommandVersion), newSecondSite(t, cluster.CommandVersion)
		first.leaveBehind(former)
		for _, s := range []*secondSite{first, fresh} {
			if sb := s.activateWith(saved); len(sb.Activation.Problems) > 0 {
				t.Fatalf("seed %d: the problems are %v", seed, sb.Activation.Problems)
			}
		}
		got, want := first.networking(), fresh.networking()
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				t.Fatalf("seed %d: the project has\n%v\nwant\n%v", seed, got[max(0, i-8):min(len(got), i+4)], want[max(0, i-8):min(len(want), i+4)])
			}
		}
	}
}

// The other site lacks a load balancer and its floating IP. Both are closed, and neither is lost.
func TestStandby_ClosesWhatTheOtherSiteLacks(t *testing.T) {
	s, former := newSecondSite(t, cluster.CommandVersion), shopProject()
	addBalancer(former)
	former.Balancers[0].Balancer.Members = nil
	s.leaveBehind(former)
	f, _ := s.view().FloatingIP("front-ip")
	next := *f
	next.Target = "front-port"
	s.must(&cluster.PutFloatingIP{FloatingIP: next})
	notes := fmt.Sprint(s.activateWith(shopProject()).Activation.Notes)
	b, _ := s.view().LoadBalancer("front")
	if f, _ = s.view().FloatingIP("front-ip"); b == nil || !b.Down || f == nil || f.Target != "" {
		t.Errorf("the load balancer is %+v, and its floating IP %+v", b, f)
	}
	if !strings.Contains(notes, "front is disabled") || !strings.Contains(notes, "10.2.0.80 stays allocated") {
		t.Errorf("the notes are %s", notes)
	}
}

// activateWithoutCopies runs an activation for which no server has a copy yet.
func (s *secondSite) activateWithoutCopies(p *cluster.SavedProject) {
	m := s.volumeBackup("spare")
	m.Project = p
	s.follow(m)
	s.activate(cluster.NetworkMapping{})
}

// No server can be activated, so the site's own may still be reclaimed, and need their networking.
func TestStandby_ChangesNoNetworkingIfNothingStarts(t *testing.T) {
	s, former := newSecondSite(t, cluster.CommandVersion), shopProject()
	former.AddressGroups = []*cluster.AddressGroup{{ID: "office"}}
	former.Routers = append(former.Routers, cluster.SavedRouter{Router: &cluster.Router{ID: "inner"}})
	s.leaveBehind(former)
	s.activateWithoutCopies(shopProject())
	_, hasGroup := s.view().AddressGroup("office")
	if _, hasRouter := s.view().Router("inner"); !hasGroup || !hasRouter {
		t.Errorf("the address group is there: %t, and the router: %t", hasGroup, hasRouter)
	}
}

// A change of the other site is refused here. No server starts with the former rules, however often that is tried.
func TestStandby_StartsNoServerWhileAChangeIsMissing(t *testing.T) {
	s, former, saved := newSecondSite(t, cluster.CommandVersion), shopProject(), shopProject()
	former.Ports[0].PortSecurity, former.Ports[0].SecurityGroups = true, []cluster.SavedReference{{ID: "group"}}
	saved.Groups[0].Stateless = true // That cannot change while a port has the group.
	s.leaveBehind(former)
	m := s.serverBackup()
	m.Project = saved
	s.follow(m)
	for range 2 {
		if a := s.activate(cluster.NetworkMapping{}).Activation; len(a.Released) > 0 || !strings.Contains(fmt.Sprint(a.Problems), "security group group") {
			t.Errorf("the activation has started %v, with the problems %v", a.Released, a.Problems)
		}
	}
}

// The project changes here after its activation. A repeated activation takes none of that back.
func TestStandby_ARepeatedActivationKeepsLaterChanges(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	s.activateWith(shopProject())
	s.must(&cluster.PutAddressGroup{Group: cluster.AddressGroup{ID: "later", Project: "shop"}})
	s.activate(cluster.NetworkMapping{})
	if _, ok := s.view().AddressGroup("later"); !ok {
		t.Error("an address group was deleted")
	}
}

// This cluster has no external network, so the servers start and nothing reaches them.
func TestStandby_FailsWithoutItsGatewayAndFloatingIP(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	s.must(&cluster.DeleteNetwork{ID: "public"})
	problems := fmt.Sprint(s.activateWith(shopProject()).Activation.Problems)
	if !strings.Contains(problems, "The router edge: This cluster has no matching") || !strings.Contains(problems, "The floating IP 10.2.0.99: ") {
		t.Errorf("the problems are %s", problems)
	}
}

// A forwarding is deleted after an activation that lacked nothing. A repetition, such as for a key pair, leaves it closed.
func TestStandby_ARepeatedActivationReopensNothing(t *testing.T) {
	s, p := newSecondSite(t, cluster.CommandVersion), shopProject()
	f, ssh := p.FloatingIPs[0], cluster.PortRange{First: 22, Last: 22}
	f.Target, f.FixedAddress = "", ""
	f.Forwardings = []cluster.PortForwarding{{ID: "ssh", Protocol: "tcp", External: ssh, Internal: ssh, Target: "eth0", FixedAddress: "10.9.0.5"}}
	s.activateWith(p)
	s.must(&cluster.DeletePortForwarding{FloatingIP: f.ID, ID: "ssh"})
	s.activate(cluster.NetworkMapping{})
	if now, _ := s.view().FloatingIP(f.ID); len(now.Forwardings) > 0 {
		t.Errorf("the floating IP is %+v", now)
	}
}

// The source closes an address and gives a port another group between two runs of an import. The first has disabled its router.
func TestImport_ARepetitionTakesTheSourcesChanges(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	source := s.sourceProject()
	p := &source.Project
	p.AddressGroups = []*cluster.AddressGroup{{ID: "office", Addresses: []string{"192.0.2.1/32", "192.0.2.2/32"}}}
	p.Groups = []*cluster.SecurityGroup{{ID: "open", Name: "open"}, {ID: "tight", Name: "tight"}}
	p.Ports[0].PortSecurity, p.Ports[0].SecurityGroups = true, []cluster.SavedReference{{ID: "open"}}
	s.importProject(source, ImportPrepare, true)
	p.Routers[0].Router.Down = true
	p.AddressGroups[0].Addresses, p.Groups, p.Ports[0].SecurityGroups = []string{"192.0.2.1/32"}, p.Groups[1:], []cluster.SavedReference{{ID: "tight"}}
	if _, refusals := s.importProject(source, ImportComplete, true); refusals != "" {
		t.Fatal(refusals)
	}
	port, _ := s.view().Port("vip")
	office, _ := s.view().AddressGroup("office")
	if router, _ := s.view().Router("edge"); router.Down || len(office.Addresses) != 1 || port.SecurityGroups()[0] != "tight" {
		t.Errorf("the router is %+v, the addresses are %v, and the port is %+v", router, office.Addresses, port)
	}
}
