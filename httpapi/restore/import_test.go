package restore

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// sourceProject is the project of the standby's tests under another ID. Its server asks for a device, and for the
// address of the gateway of "lan" without port security.
func (s *secondSite) sourceProject() *SourceProject {
	m := s.serverBackup()
	saved := m.Backup.Saved.Server
	saved.Ports = append(saved.Ports, portOn("eth1", "lan", "10.1.0.1"))
	saved.Spec.Flavor.ExtraSpecs = map[string]string{"pci_passthrough:alias": "gpu:1"}
	for _, n := range m.Project.Networks {
		if n.Project == m.Project.ID {
			n.Project = "far"
		}
	}
	m.Project.ID, m.Project.Name, m.Project.Groups, m.Project.Rules = "far", "far", nil, nil
	return &SourceProject{
		Project: *m.Project, Volumes: []cluster.SavedVolume{{ID: "data", SizeGiB: 1}},
		Servers: []SourceServer{{*saved, []cluster.NewVolume{{Existing: "data"}}}},
	}
}

func (s *secondSite) importProject(source *SourceProject, step ImportStep, dryRun bool) (notes, refusals string) {
	n, r := Import(s.view(), s.commit, &ImportRequest{Source: source, Step: step, DryRun: dryRun, By: cluster.By{User: "operator", Request: "req-1"}})
	return strings.Join(n, "\n"), strings.Join(r, "\n")
}

// Until its volume has data, nothing of a project runs or answers. Its server then has only a member's rights.
func TestImport_IsSilentUntilItStartsAndHasAMembersRights(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	source := s.sourceProject()
	if _, refusals := s.importProject(source, ImportStart, false); !strings.Contains(refusals, "data has not been copied") {
		t.Fatalf("a start without data gets %q", refusals)
	}
	router, _ := s.view().Router(source.Project.Routers[0].Router.ID)
	f, _ := s.view().FloatingIP(source.Project.FloatingIPs[0].ID)
	if _, runs := s.view().Instance("web"); runs || router.Gateway.Network != "" || f.Target != "" || ImportProgress(s.view(), "far") != ImportPrepare {
		t.Errorf("the server exists: %t; the router is %+v, and the floating IP %+v", runs, router, f)
	}
	notes, refusals := s.importProject(source, ImportComplete, true)
	if refusals != "" || !strings.Contains(notes, "lacks the extra spec pci_passthrough:alias") {
		t.Fatalf("the import says %q and %q", notes, refusals)
	}
	in, _ := s.view().Instance("web")
	port, _ := s.view().Port("eth1")
	if len(in.Spec.Flavor.ExtraSpecs) > 0 || !port.PortSecurity || port.FixedIPs[0].Address == "10.1.0.1" {
		t.Errorf("the server has %v and the port %+v", in.Spec.Flavor.ExtraSpecs, port)
	}
}

func TestImport_RefusesWhatIsNotItsOwn(t *testing.T) {
	for want, change := range map[string]func(*SourceProject){
		"no import has created it": func(p *SourceProject) { p.Project.ID = "blue" },
		"more than one port":       func(p *SourceProject) { p.Project.Ports = p.Servers[0].Ports },
		"an empty entry":           func(p *SourceProject) { p.Project.Networks = append(p.Project.Networks, nil) },
		"not part of the import":   func(p *SourceProject) { p.Servers[0].Volumes[0].Existing = "other" },
		"security group default cannot": func(p *SourceProject) {
			p.Project.DefaultGroup = cluster.DefaultSecurityGroupID("blue")
			p.Project.Groups = []*cluster.SecurityGroup{{ID: cluster.DefaultSecurityGroupID("far"), Name: cluster.DefaultGroup}}
		},
		"has its ID": func(p *SourceProject) {
			p.Project.Networks = append(p.Project.Networks, &cluster.Network{ID: "blue-net", Project: "far", Type: cluster.NetworkVXLAN})
		},
	} {
		s := newSecondSite(t, cluster.CommandVersion)
		source := s.sourceProject()
		change(source)
		if _, refusals := s.importProject(source, ImportComplete, true); !strings.Contains(refusals, want) {
			t.Errorf("want a refusal with %q, got %q", want, refusals)
		}
	}
}

// The default group keeps Neutron's ID, for the ports that name none too, and at a second site.
func TestImport_KeepsTheDefaultGroupsID(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	source, derived := s.sourceProject(), cluster.DefaultSecurityGroupID("far")
	source.Project.DefaultGroup, source.Project.Groups = "neutron", []*cluster.SecurityGroup{{ID: derived, Name: cluster.DefaultGroup}}
	source.Project.Rules = []*cluster.SecurityGroupRule{{ID: "rule", Group: derived, RemoteGroup: derived, Direction: cluster.Ingress, EtherType: "IPv4"}}
	for range 2 {
		if _, refusals := s.importProject(source, ImportComplete, true); refusals != "" {
			t.Fatal(refusals)
		}
	}
	p, _ := s.view().Project("far")
	s.must(&cluster.PutProject{Project: cluster.Project{ID: "far", Name: "renamed", Revision: p.Revision}},
		&cluster.PutPort{Port: cluster.Port{ID: "new", Project: "far", Network: "inside", MAC: "fa:16:3e:00:01:01", PortSecurity: true}})
	port, _ := s.view().Port("new")
	rule, _ := s.view().SecurityGroupRule("rule")
	if groups, rules := s.view().SecurityGroupCount("far"); groups != 1 || rules != 1 || rule.RemoteGroup != "neutron" || port.SecurityGroups()[0] != "neutron" {
		t.Errorf("the project has %d groups and %d rules, with %+v and the port %+v", groups, rules, rule, port)
	}
	if saved := s.view().DescribeProject("far"); saved.DefaultGroup != "neutron" || saved.Groups[0].ID != derived || saved.Rules[0].RemoteGroup != derived {
		t.Errorf("a site on 0.6.0 cannot read %+v", saved)
	}

	s = newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	m.Project.DefaultGroup = "neutron"
	eth0 := &m.Backup.Saved.Server.Ports[0]
	eth0.PortSecurity, eth0.SecurityGroups = true, []cluster.SavedReference{{ID: "neutron", Name: cluster.DefaultGroup}}
	s.follow(m)
	s.wantStarted(s.activate(cluster.NetworkMapping{}))
	if port, _ := s.view().Port("eth0"); port.SecurityGroups()[0] != "neutron" {
		t.Errorf("the standby's port is %+v", port)
	}
}

func TestImport_KeepsWhatTerraformCompares(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	source := s.sourceProject()
	source.Volumes[0].Origin.Snapshot = "gone"
	flavor := source.Servers[0].Spec.Flavor
	flavor.ID, flavor.ExtraSpecs = "same-name", nil
	s.must(&cluster.PutFlavor{Flavor: flavor})
	if _, refusals := s.importProject(source, ImportComplete, true); refusals != "" {
		t.Fatal(refusals)
	}
	in, _ := s.view().Instance("web")
	if v, _ := s.view().Volume("data"); v.MadeFrom().Snapshot != "gone" || in.Spec.Flavor.ID != "same-name" {
		t.Errorf("the volume was made from %+v, and the server has the flavor %s", v.MadeFrom(), in.Spec.Flavor.ID)
	}
}

// OpenStack's tunnels leave 1450 bytes, which is more than encrypted ones do.
func TestImport_NamesASmallerMTU(t *testing.T) {
	for mtu, named := range map[int]bool{1280: false, 9000: true} {
		s := newSecondSite(t, cluster.CommandVersion)
		source := s.sourceProject()
		for _, n := range source.Project.Networks {
			n.MTU = mtu
		}
		if notes, refusals := s.importProject(source, ImportPrepare, true); refusals != "" || strings.Contains(notes, "gets the MTU") != named {
			t.Errorf("with the MTU %d, the import says %q and %q", mtu, notes, refusals)
		}
	}
}

// A cluster file replaces the tags of a moved project. The move still counts as complete.
func TestImport_ProgressOutlastsTheTags(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	if _, refusals := s.importProject(s.sourceProject(), ImportComplete, true); refusals != "" {
		t.Fatal(refusals)
	}
	p, _ := s.view().Project("far")
	s.must(&cluster.PutProject{Project: cluster.Project{ID: p.ID, Name: p.Name, Revision: p.Revision, Tags: []string{"cost-42"}}})
	if _, refusals := s.importProject(s.sourceProject(), ImportComplete, true); refusals != "" || ImportProgress(s.view(), "far") != ImportComplete {
		t.Errorf("the progress is %d, and a repetition gets %q", ImportProgress(s.view(), "far"), refusals)
	}
}

// Between two runs, the source renames one volume, and deletes another one and a network.
func TestImport_FollowsTheSourceUntilItStarts(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	first := s.sourceProject()
	first.Volumes = append(first.Volumes, cluster.SavedVolume{ID: "scrap", SizeGiB: 1})
	first.Project.Networks = append(first.Project.Networks, &cluster.Network{ID: "old", Project: "far", Type: cluster.NetworkVXLAN})
	second := s.sourceProject()
	second.Volumes[0].Name = "renamed"
	for i, source := range []*SourceProject{first, second} {
		if _, refusals := s.importProject(source, ImportPrepare, false); refusals != "" {
			t.Fatal(refusals)
		}
		_, hasVolume := s.view().Volume("scrap")
		_, hasNetwork := s.view().Network("old")
		if v, _ := s.view().Volume("data"); hasVolume != (i == 0) || hasNetwork != (i == 0) || v.Name != source.Volumes[0].Name {
			t.Errorf("after run %d, the volume exists: %t, the network: %t, and the other volume is named %q", i+1, hasVolume, hasNetwork, v.Name)
		}
	}
}

// The first server creates the flavor, without extra specs. The second keeps its own all the same.
func TestImport_EveryServerKeepsItsExtraSpecs(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	source := s.sourceProject()
	first := &source.Servers[0]
	first.Spec.Flavor.ID, first.Spec.Flavor.Name = "theirs", "theirs"
	first.Spec.Flavor.ExtraSpecs = map[string]string{"hw:cpu_sockets": "1", "aggregate_instance_extra_specs:ssd": "true"}
	second := SourceServer{first.SavedServer, []cluster.NewVolume{{Existing: "more"}}}
	second.ID, second.Ports = "second", nil
	source.Servers, source.Volumes = append(source.Servers, second), append(source.Volumes, cluster.SavedVolume{ID: "more", SizeGiB: 1})
	if _, refusals := s.importProject(source, ImportComplete, true); refusals != "" {
		t.Fatal(refusals)
	}
	for _, id := range []cluster.InstanceID{"web", "second"} {
		if in, _ := s.view().Instance(id); len(in.Spec.Flavor.ExtraSpecs) != 1 || in.Spec.Flavor.ExtraSpecs["hw:cpu_sockets"] != "1" {
			t.Errorf("the server %s has %v", id, in.Spec.Flavor.ExtraSpecs)
		}
	}
}
