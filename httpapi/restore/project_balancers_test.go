package restore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// addBalancer gives a project the load balancer "front" with a floating IP. Its member is the server "web".
func addBalancer(p *cluster.SavedProject) *cluster.LoadBalancer {
	part := func(id string) cluster.BalancerPart { return cluster.BalancerPart{ID: id, Revision: 77} }
	p.LoadBalancers = []cluster.SavedReference{{ID: "front"}, {ID: "secure"}}
	p.Balancers = []cluster.SavedBalancer{{Port: portOn("front-port", "inside", "10.9.0.80"), Balancer: cluster.LoadBalancer{
		ID: "front", Project: "blue", Network: "inside", Subnet: "inside-v4", Address: "10.9.0.80", Port: "front-port",
		BalancerParts: cluster.BalancerParts{
			Listeners: []cluster.BalancerListener{{BalancerPart: part("listener"), Protocol: "TCP", Port: 80, Pool: "pool"}},
			Pools:     []cluster.BalancerPool{{BalancerPart: part("pool"), Protocol: "TCP", Algorithm: cluster.BalanceRoundRobin}},
			Members: []cluster.BalancerMember{{
				BalancerPart: part("member"), Pool: "pool", Address: "10.9.0.5", Port: 80, Subnet: "inside-v4", Server: cluster.MemberServer{ID: "web", Port: "eth0"},
			}},
		},
	}}}
	p.Balancers[0].Port.SecurityGroups = []cluster.SavedReference{{ID: "group"}}
	p.FloatingIPs = append(p.FloatingIPs, &cluster.FloatingIP{ID: "front-ip", Network: "far-public", Address: "10.2.0.80", Target: "front-port"})
	return &p.Balancers[0].Balancer
}

// balancerOf returns a project's only load balancer, which must have its member, its group and its floating IP.
func (s *secondSite) balancerOf(project cluster.ProjectID, floating int) *cluster.LoadBalancer {
	s.t.Helper()
	for b := range s.view().LoadBalancersOf(project) {
		in, _ := s.view().Instance(b.Members[0].Server.ID)
		port, _ := s.view().Port(b.Port)
		for range s.view().FloatingIPsTo(b.Port) {
			floating--
		}
		if in == nil || in.Project != project || b.Address != "10.9.0.80" || len(port.Groups) != 1 || floating != 0 {
			s.t.Fatalf("the load balancer is %+v with the port %+v, and lacks %d floating IPs", b, port, floating)
		}
		return b
	}
	s.t.Fatal("the project has no load balancer")
	return nil
}

func TestStandby_GetsItsLoadBalancerAtTheActivation(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	addBalancer(m.Project)
	s.follow(m)
	if _, exists := s.view().LoadBalancer("front"); exists {
		t.Error("a standby has a load balancer")
	}
	notes := fmt.Sprint(s.activate(cluster.NetworkMapping{}).Activation.Notes)
	if b := s.balancerOf("shop", 1); b.ID != "front" || b.Port != "front-port" || b.Members[0].ID != "member" {
		t.Errorf("the load balancer is %+v", b)
	}
	if !strings.Contains(notes, "load balancer secure is not part") || strings.Contains(notes, "front") {
		t.Errorf("the notes are %s", notes)
	}
	if saved := s.view().DescribeProject("shop").Balancers; len(saved) != 1 || saved[0].Port.MAC != m.Project.Balancers[0].Port.MAC {
		t.Errorf("its own backups have %+v", saved)
	}
}

func TestStandby_PutsNoLoadBalancerOnAnotherProjectsNetwork(t *testing.T) {
	for _, network := range []cluster.NetworkID{"blue-net", "lan"} {
		s := newSecondSite(t, cluster.CommandVersion)
		m := s.serverBackup()
		b := addBalancer(m.Project)
		b.Network, b.Subnet, b.Address = network, cluster.SubnetID(network+"-v4"), ""
		s.follow(m)
		sb := s.activate(cluster.NetworkMapping{})
		s.wantStarted(sb)
		if _, exists := s.view().LoadBalancer("front"); exists || !strings.Contains(fmt.Sprint(sb.Activation.Notes), "not on a private network") {
			t.Errorf("on %s, it exists: %t; the notes are %q", network, exists, sb.Activation.Notes)
		}
	}
}

// The load balancer that a project has left behind gives up its floating IP, and returns with the other site's changes.
func TestStandby_SilencesAndUpdatesAFormerLoadBalancer(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	addBalancer(m.Project)
	s.leaveBehind(m.Project)
	if f, _ := s.view().FloatingIP("front-ip"); f.Target == "" {
		t.Fatal("the floating IP has no target")
	}
	m = s.serverBackup()
	b := addBalancer(m.Project)
	b.Listeners[0].Port, b.Members[0].ID = 8080, "another"
	s.follow(m)
	if f, _ := s.view().FloatingIP("front-ip"); f.Target != "" {
		t.Errorf("the floating IP still answers; the problems are %v", s.standby().Problems)
	}
	sb := s.activate(cluster.NetworkMapping{})
	if b := s.balancerOf("shop", 1); b.Listeners[0].Port != 8080 || len(b.Members) != 1 || b.Members[0].ID != "another" {
		t.Errorf("the load balancer is %+v; the notes are %q", b, sb.Activation.Notes)
	}
}

func TestProject_RestoresItsLoadBalancerOnce(t *testing.T) {
	for floating, drill := range []bool{true, false} {
		s := newSecondSite(t, cluster.CommandVersion)
		m := s.serverBackup()
		addBalancer(m.Project).KeepPort = !drill
		m.Project.Balancers[0].Port.PortSecurity = true
		if err := s.scan(m); err != nil {
			t.Fatal(err)
		}
		backup, _ := s.view().Backup(m.Backup.ID)
		req := &ProjectRequest{Backups: []*cluster.Backup{backup}, Saved: m.Project, As: "copy", Drill: drill}
		s.restoreProject(req)
		result := s.restoreProject(req)
		if b := s.balancerOf(result.Project, floating); b.ID == "front" || b.KeepPort == drill || strings.Contains(fmt.Sprint(result.Notes), "front") {
			t.Errorf("the load balancer is %+v, and the notes are %q", b, result.Notes)
		}
	}
}

func TestEndDrill_DeletesLoadBalancers(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	addBalancer(m.Project)
	if err := s.scan(m); err != nil {
		t.Fatal(err)
	}
	backup, _ := s.view().Backup(m.Backup.ID)
	m.Project.Servers, m.Project.Volumes = nil, nil
	result := s.restoreProject(&ProjectRequest{Backups: []*cluster.Backup{backup}, Saved: m.Project, Drill: true})
	if len(s.view().DescribeProject(result.Project).Balancers) != 1 {
		t.Fatalf("the drill has no load balancer: %q", result.Notes)
	}
	if left, err := EndDrill(s.view(), s.commit, result.Project, cluster.By{}); left != 0 || err != nil {
		t.Errorf("%d are left: %v", left, err)
	}
}
