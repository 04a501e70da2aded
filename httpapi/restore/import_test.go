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
