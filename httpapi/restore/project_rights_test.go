package restore

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// greedyBackup asks for the address of the gateway of "lan", for no port security there, and for a device.
func (s *secondSite) greedyBackup() (*manifest, *cluster.Backup) {
	m := s.serverBackup()
	saved := m.Backup.Saved.Server
	saved.Ports = []cluster.SavedPort{portOn("eth0", "lan", "10.1.0.1")}
	saved.Spec.Flavor.ExtraSpecs = map[string]string{"pci_passthrough:alias": "gpu:1"}
	m.Project.Ports = []cluster.SavedPort{portOn("vip", "blue-net", "10.0.0.9")}
	m.Project.Routers[0].Router.Gateway.SNAT, m.Project.FloatingIPs = false, nil
	if err := s.scan(m); err != nil {
		s.t.Fatal(err)
	}
	b, _ := s.view().Backup(m.Backup.ID)
	return m, b
}

func (s *secondSite) restoreProject(req *ProjectRequest) *ProjectResult {
	s.t.Helper()
	req.By = cluster.By{User: "operator", Request: "req-1"}
	result, err := Project(s.view(), s.commit, req)
	if err != nil {
		s.t.Fatal(err)
	}
	return result
}

func (s *secondSite) firstPort(item Item) (*cluster.Instance, *cluster.Port) {
	s.t.Helper()
	in, ok := s.view().Instance(cluster.InstanceID(item.ID))
	if !ok {
		s.t.Fatalf("the server was not restored: %v", item.Err)
	}
	port, _ := s.view().Port(in.Ports[0])
	return in, port
}

// A project is restored from a read-only target. It gets what a member could ask for, and notes say what is missing.
func TestProject_FromAReadOnlyTargetHasAMembersRights(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m, b := s.greedyBackup()
	m.Project.Limits[cluster.QuotaInstances] = 1000
	old, _ := s.view().Quota("shop")
	quota := *old
	quota.Limits = map[cluster.QuotaName]int64{cluster.QuotaInstances: 3}
	s.must(&cluster.PutQuota{Quota: quota})
	result := s.restoreProject(&ProjectRequest{Backups: []*cluster.Backup{b}, Saved: m.Project})
	in, port := s.firstPort(result.Items[0])
	if !port.PortSecurity || port.FixedIPs[0].Address == "10.1.0.1" || len(in.Spec.Flavor.ExtraSpecs) > 0 {
		t.Errorf("the server has the port %+v and the flavor %+v", port, in.Spec.Flavor)
	}
	if _, taken := s.view().AddressTaken("blue-net-v4", "10.0.0.9"); taken {
		t.Error("the project has a port on another project's network")
	}
	if !slices.ContainsFunc(result.Items, func(i Item) bool { return i.Kind == "port" && i.Name == "vip" && i.Err != nil }) {
		t.Errorf("that port is no failed item among %v", result.Items)
	}
	if s.view().Limit("shop", cluster.QuotaInstances) != 3 {
		t.Error("the backup has raised the project's quota")
	}
	for _, word := range []string{"port security", "SNAT", "pci_passthrough:alias"} {
		if !strings.Contains(fmt.Sprint(result.Notes), word) {
			t.Errorf("the notes %q lack %q", result.Notes, word)
		}
	}
}

func TestProject_HasAnOwnersRightsOnAMappedNetwork(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m, b := s.greedyBackup()
	result := s.restoreProject(&ProjectRequest{Backups: []*cluster.Backup{b}, Saved: m.Project, Networks: map[string]cluster.NetworkID{"lan": "lan"}})
	if _, port := s.firstPort(result.Items[0]); port.PortSecurity {
		t.Errorf("the port is %+v", port)
	}
}

// The saved project is called shop, but has the ID of this cluster's project blue.
func TestProject_FromAReadOnlyTargetFillsNoOtherProject(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m, b := s.greedyBackup()
	m.Project.ID = "blue"
	if _, err := Project(s.view(), s.commit, &ProjectRequest{Backups: []*cluster.Backup{b}, Saved: m.Project}); cluster.CodeOf(err) != cluster.Conflict {
		t.Errorf("the restore returns %v", err)
	}
}

// An administrator restores one backup of a read-only target, and names nothing.
func TestPlanner_LimitsAnAdministratorsRestoreFromAReadOnlyTarget(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	_, b := s.greedyBackup()
	p := &Planner{View: s.view(), Backup: b, Admin: true}
	p.RestoreInto("shop")
	op, err := p.ToNewServer(ServerChanges{})
	if err != nil {
		t.Fatal(err)
	}
	if port := op.Server.Ports[0].New; !port.PortSecurity || len(op.Spec.Flavor.ExtraSpecs) > 0 || !strings.Contains(p.Warning(), "port security") {
		t.Errorf("the port is %+v, the flavor %+v, and the warning %q", port, op.Spec.Flavor, p.Warning())
	}
}

// An activation steps back in time. The first site's later claim of a takeover does not stop the server.
func TestStandby_IgnoresTakeoversAfterSteppingBack(t *testing.T) {
	for _, stepsBack := range []bool{false, true} {
		s := newSecondSite(t, cluster.CommandVersion)
		m := s.serverBackup()
		s.follow(m)
		activation := asked(cluster.NetworkMapping{})
		if stepsBack {
			activation.Now, activation.Before = false, s.now
		}
		s.must(&cluster.ActivateStandby{ID: "sb", Activation: activation})
		s.must(&cluster.DescribeStandby{ID: "sb", Saved: m.Project, Activation: s.standby().Activation.Number})
		s.settle()
		s.wantStarted(s.standby())
		claim := s.serverBackup()
		claim.Backup.Saved.Server.Takeovers = 9
		if err := s.scan(claim); err != nil {
			t.Fatal(err)
		}
		if in, _ := s.view().Instance("web"); (in.Mode.TakenOver == "") != stepsBack {
			t.Errorf("after stepping back (%t), the server is wanted %s", stepsBack, in.Wanted)
		}
	}
}

// An activation steps back to a time at which the project did not have its server yet.
func TestStandby_NamesWhatItLeavesOutWhenItStepsBack(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m := s.serverBackup()
	s.follow(m)
	activation, earlier := asked(cluster.NetworkMapping{}), *m.Project
	activation.Now, activation.Before = false, s.now
	earlier.Servers = nil
	s.must(&cluster.ActivateStandby{ID: "sb", Activation: activation})
	s.must(&cluster.DescribeStandby{ID: "sb", Saved: &earlier, Activation: s.standby().Activation.Number})
	s.settle()
	if notes := fmt.Sprint(s.standby().Activation.Notes); !strings.Contains(notes, "The server web has no backup from before that time") {
		t.Errorf("the notes are %s", notes)
	}
}
