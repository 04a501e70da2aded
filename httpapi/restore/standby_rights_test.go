package restore

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// wantNotes checks that a dry run and the activation that follows it both say each of some things.
func (s *secondSite) wantNotes(mapping cluster.NetworkMapping, words ...string) {
	s.t.Helper()
	tried := CheckActivation(s.view(), s.standby(), asked(mapping)).Notes
	sb := s.activate(mapping)
	s.wantStarted(sb)
	if slices.ContainsFunc(tried, func(note string) bool { return !slices.Contains(sb.Activation.Notes, note) }) || len(words) == 0 && len(tried) > 0 {
		s.t.Errorf("the dry run notes %q, and the activation %q", tried, sb.Activation.Notes)
	}
	for _, word := range words {
		if !strings.Contains(fmt.Sprint(tried), word) {
			s.t.Errorf("the notes %q lack %q", tried, word)
		}
	}
}

func (s *secondSite) wantPort(id cluster.PortID, want string) {
	s.t.Helper()
	p, ok := s.view().Port(id)
	if !ok {
		s.t.Fatalf("there is no port %s", id)
	}
	if got := fmt.Sprint(p.Network, " ", p.FixedIPs[0].Address, " ", p.MAC, " ", p.PortSecurity); got != want {
		s.t.Errorf("the port %s is %q, want %q", id, got, want)
	}
}

// The saved ports name the private network of another project. Only a mapping puts them there.
func TestStandby_JoinsOnlyMappedNetworksOfOtherProjects(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	m.Backup.Saved.Server.Ports[0], m.Project.Ports[0] = portOn("eth0", "blue-net", "10.0.0.5"), portOn("vip", "blue-net", "10.0.0.9")
	m.Project.FloatingIPs = nil
	s.follow(m, func() *manifest { v := s.volumeBackup("spare"); v.Project = m.Project; return v }())
	if problems := Obstacles(s.view(), s.standby()).Problems; !strings.Contains(fmt.Sprint(problems), "--network") {
		t.Errorf("the trial finds %v", problems)
	}
	s.activate(cluster.NetworkMapping{})
	s.wantOnlyAMembersRights()
	s.wantNotes(cluster.NetworkMapping{Networks: map[string]cluster.NetworkID{"blue-net": "blue-net"}})
	s.wantPort("eth0", "blue-net 10.0.0.5 fa:16:3e:00:00:05 false")
	s.wantPort("vip", "blue-net 10.0.0.9 fa:16:3e:00:00:09 false")
}

// On a shared network that only has the saved name, a port keeps an ordinary address and MAC. It gets neither those
// of the gateway nor a way around its filter. On the project's own network it gets everything.
func TestStandby_HasAMembersRightsOnASharedNetwork(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	s.must(&cluster.PutQoSPolicy{Policy: cluster.QoSPolicy{ID: "fast", Project: "blue"}})
	m := s.serverBackup()
	honest, greedy := portOn("eth1", "lan", "10.1.0.50"), portOn("eth2", "lan", "10.1.0.1")
	honest.Network.ID, honest.PortSecurity = "far-lan", true
	greedy.MAC, greedy.QoSPolicy, greedy.AddressPairs = "00:1b:21:00:00:01", "fast", []cluster.AddressPair{{Address: "0.0.0.0/0"}}
	m.Backup.Saved.Server.Ports = append(m.Backup.Saved.Server.Ports, honest, greedy)
	m.Project.Routers[0].Router.Gateway.SNAT = false
	m.Project.Groups = append(m.Project.Groups, &cluster.SecurityGroup{ID: cluster.DefaultSecurityGroupID("blue"), Name: "mine"})
	s.follow(m)
	s.wantNotes(cluster.NetworkMapping{}, "address 10.1.0.1", "port security", "SNAT", "MAC")
	s.wantOnlyAMembersRights()
	s.wantPort("eth0", "inside 10.9.0.5 fa:16:3e:00:00:05 false")
	s.wantPort("eth1", "lan 10.1.0.50 fa:16:3e:00:00:32 true")
	if p, _ := s.view().Port("eth2"); p.MAC == greedy.MAC || p.QoSPolicy != "" {
		t.Errorf("the port is %+v", p)
	}
	if f, ok := s.view().FloatingIP("floating"); !ok || f.Address != "10.2.0.99" || f.Target != "eth0" {
		t.Errorf("the floating IP is %+v", f)
	}
}

// A port that this cluster's own server had on a shared network keeps its filter in a failback.
func TestStandby_LeavesTheFilterOfAnExistingPort(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	s.must(&cluster.PutPort{Port: cluster.Port{ID: "eth0", Project: "shop", Network: "lan", MAC: "fa:16:3e:00:00:05", PortSecurity: true}})
	s.follow(s.serverBackup())
	s.wantNotes(cluster.NetworkMapping{}, "port security")
	s.wantOnlyAMembersRights()
}

// A private volume type, a flavor's devices and an administrator's CPU features count only if this cluster gives
// them to the project too, in the first copy and in an update.
func TestStandby_GetsOnlyWhatThisClusterGrants(t *testing.T) {
	for _, c := range []struct{ granted, update bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		s := newSecondSite(t, cluster.CommandVersion)
		if c.update {
			s.follow(s.serverBackup())
		}
		m := s.serverBackup()
		spec := &m.Backup.Saved.Server.Spec
		spec.Flavor.ExtraSpecs = map[string]string{cluster.KeyNested: "on", "hw:watchdog_action": "reset"}
		spec.Boot.Properties, spec.Boot.GrantedCPUFlags = map[string]string{cluster.KeyCPUFlags: "+aes"}, "aes"
		flavor, gold := spec.Flavor, cluster.VolumeType{ID: "gold", Name: "gold", Private: true}
		if flavor.Private = true; c.granted {
			flavor.Access, gold.Projects = []cluster.ProjectID{"shop"}, []cluster.ProjectID{"shop"}
		}
		s.node.Host.Platform = cluster.HostPlatform{Accelerator: "kvm", ModelFeatures: "sse2", CPU: cluster.CPUDescription{Features: cluster.NewNameList("aes", "sse2", "vmx")}}
		s.must(&cluster.UpdateNode{Node: s.node}, &cluster.PutFlavor{Flavor: flavor}, &cluster.PutVolumeType{Type: gold})
		spare := s.volumeBackup("spare")
		spare.Backup.Saved.Volumes[0].Type.Name = "gold"
		s.follow(m, spare)
		if c.granted {
			s.wantNotes(cluster.NetworkMapping{}, "aes")
		} else {
			s.wantNotes(cluster.NetworkMapping{}, "aes", cluster.KeyNested, "gold")
		}
		in, _ := s.view().Instance("web")
		v, _ := s.view().Volume("spare")
		cpu := in.Spec.Hardware().CPU
		if cpu.Required.Has("aes") || cpu.Granted.Has(cluster.FeatureNested) != c.granted || (v.Type == "gold") != c.granted ||
			in.Spec.Flavor.ExtraSpecs["hw:watchdog_action"] != "reset" {
			t.Errorf("%+v: the server has %+v and %v, and the volume has the type %s", c, cpu, in.Spec.Flavor.ExtraSpecs, v.Type)
		}
	}
}

// The project has 6 cores here and no limit at the first site. It gets only the saved limits that were not set here.
func TestStandby_KeepsALimitThatWasSetHere(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	quota, _ := s.view().Quota("shop")
	limits := noLimits()
	limits[cluster.QuotaCores] = 6
	s.must(&cluster.PutQuota{Quota: cluster.Quota{Project: "shop", Revision: quota.Revision, Limits: limits}})
	s.follow(s.serverBackup())
	s.wantNotes(cluster.NetworkMapping{}, "limit of 6 for cores")
	if cores, servers := s.view().Limit("shop", cluster.QuotaCores), s.view().Limit("shop", cluster.QuotaInstances); cores != 6 || servers != 7 {
		t.Errorf("the project may have %d cores and %d servers", cores, servers)
	}
}

// A port names its device by an ID alone. So a saved server or router must not take the ID of something else.
func TestStandby_TakesNoIDOfAnotherKind(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	s.must(&cluster.PutRouter{Router: cluster.Router{ID: "web", Project: "blue"}})
	s.follow(s.serverBackup())
	if _, ok := s.view().Instance("web"); ok || !strings.Contains(fmt.Sprint(s.standby().Problems), "ID is in use") {
		t.Errorf("a server has the ID of blue's router, and the problems are %v", s.standby().Problems)
	}

	s = newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	m.Project.Routers[0].Router.ID, m.Project.FloatingIPs[0].ID = "web", "web"
	s.follow(m)
	s.wantStarted(s.activate(cluster.NetworkMapping{}))
	if err := s.view().Verify(); err != nil {
		t.Error(err)
	}
}
