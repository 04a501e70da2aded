package restore

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// backupWithCatalog has a server that names an image of another project, a group, and a key pair of the user ann.
func (s *secondSite) backupWithCatalog() *manifest {
	m := s.serverBackup()
	spec := &m.Backup.Saved.Server.Spec
	spec.Image, spec.KeyName, spec.PublicKey, spec.Scheduling.Group = "debian", "laptop", "ssh-ed25519 AAAA", "apart"
	spec.Flavor.ExtraSpecs = map[string]string{"hw:mem_page_size": "large", "quota:disk_read_iops_sec": "100"}
	m.Project.Volumes = m.Project.Volumes[:1]
	m.Project.Catalog = cluster.SavedCatalog{
		Images:       []cluster.SavedImage{{ID: "debian", Name: "Debian"}, {ID: "unused"}},
		KeyPairs:     []cluster.SavedKeyPair{{UserName: "ann", KeyPair: cluster.KeyPair{User: "far", Name: "laptop", Type: "ssh", PublicKey: spec.PublicKey}}},
		ServerGroups: []cluster.ServerGroup{{ID: "apart", Name: "apart", User: "far", Project: "blue", Policy: cluster.AntiAffinity}},
	}
	return m
}

// An activation creates what the server names, and nothing that another project would list or that needs a grant.
// A user gets the key pair only with a role in the project, and none in another.
func TestStandby_CreatesWhatItsServersName(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	s.must(&cluster.PutUser{User: cluster.User{ID: "ann-here", Name: "ann"}})
	s.follow(s.backupWithCatalog())
	s.wantNotes(cluster.NetworkMapping{}, "Give the user ann a role", "Debian has its ID here")
	view := s.view()
	if f, ok := view.Flavor("s"); !ok || !f.OpenTo("shop") || f.OpenTo("blue") || len(f.ExtraSpecs) != 0 {
		t.Errorf("the flavor is %+v", f)
	}
	if img, ok := view.Image("debian"); !ok || img.Name != "Debian" || img.Owner != "" || !img.Hidden || img.Status != cluster.ImageQueued {
		t.Errorf("the image is %+v", img)
	}
	in, _ := view.Instance("web")
	if g, ok := view.GroupOf(in); !ok || g.ID != "apart" || g.Project != "shop" {
		t.Errorf("the group is %+v", g)
	}
	_, hasImage := view.Image("unused")
	if _, hasKey := view.KeyPair("ann-here", "laptop"); hasKey || hasImage {
		t.Errorf("a user without a role has the key: %t; an image that no server names exists: %t", hasKey, hasImage)
	}

	member, _ := view.RoleNamed("member")
	other := cluster.Assignment{User: "ann-here", Project: "blue", Role: member.ID}
	s.must(&cluster.PutAssignment{Assignment: cluster.Assignment{User: "ann-here", Project: "shop", Role: member.ID}}, &cluster.PutAssignment{Assignment: other})
	s.activate(cluster.NetworkMapping{})
	if _, ok := s.view().KeyPair("ann-here", "laptop"); ok {
		t.Error("a user of another project has got the key pair")
	}
	s.must(&cluster.DeleteAssignment{Assignment: other})
	s.activate(cluster.NetworkMapping{})
	if _, ok := s.view().KeyPair("ann-here", "laptop"); !ok {
		t.Error("a second activation has not created the key pair")
	}
}

// The one host of the second site already has a member of the group. The server is copied and activated all the same.
func TestStandby_CopiesAServerWhoseGroupHasNoHostLeft(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	web, other := s.backupWithCatalog(), s.backupWithCatalog()
	b := other.Backup
	b.Source.ID, b.Saved.Server.ID, b.Saved.Server.Ports, b.Saved.Volumes = "web2", "web2", nil, nil
	b.Stored.Disks = b.Stored.Disks[1:]
	other.Project.Servers = append(other.Project.Servers, cluster.SavedReference{ID: "web2"})
	s.follow(web, other)
	s.wantNotes(cluster.NetworkMapping{}, "not in its server group")
	if started := s.standby().Activation.Released; len(started) != 2 {
		t.Errorf("the activation has started %v", started)
	}
}

// A scrub finds a volume that differs, and then one that is gone. Neither is activated until it is fetched again,
// and a finding about an earlier backup is refused.
func TestStandby_FetchesAgainWhatAScrubFindsDamaged(t *testing.T) {
	s := newSecondSite(t, cluster.CommandVersion)
	m := s.backupWithCatalog()
	s.follow(m)
	finding := cluster.ReportStandbyScrub{Node: s.node.ID, Backup: "earlier", Damage: "Disk data differs"}
	finding.ID = "data"
	if _, err := s.commit(&finding); cluster.CodeOf(err) != cluster.Stale {
		t.Errorf("a finding about another backup gets %v", err)
	}
	finding.Backup = m.Backup.ID
	for _, finding.ID = range []string{"data", "web"} {
		for _, finding.Unreadable = range []bool{false, true} {
			before, _ := s.view().StandbyMember(finding.ID)
			s.must(new(finding))
			if len(CheckActivation(s.view(), s.standby(), asked(cluster.NetworkMapping{})).Problems) == 0 || s.view().StandbyHealth(s.standby(), s.now).State != cluster.StandbyDegraded {
				t.Errorf("after %+v, the standby counts as whole", finding)
			}
			s.now = s.now.Add(copyRetry)
			s.settle()
			if finding.ID == "web" && finding.Unreadable {
				if in, _ := s.view().Instance("web"); in != nil && in.Wanted != cluster.WantDeleted {
					t.Error("the server without its disk is not replaced")
				}
				continue
			}
			if now, _ := s.view().StandbyMember(finding.ID); now.Backup != m.Backup.ID || now.Since == before.Since || now.Filled != finding.Unreadable {
				t.Errorf("after %+v, the member is %+v", finding, now)
			}
		}
	}
}

// A project that is restored in another cluster gets what its server names, as a standby does. A drill or
// a copy does not, because the project would later find those IDs taken.
func TestProject_CreatesWhatItsServersName(t *testing.T) {
	for _, req := range []ProjectRequest{{}, {As: "copy"}, {Drill: true}} {
		s := newSecondSite(t, cluster.CommandVersion)
		m := s.backupWithCatalog()
		if err := s.scan(m); err != nil {
			t.Fatal(err)
		}
		b, _ := s.view().Backup(m.Backup.ID)
		req.Backups, req.Saved = []*cluster.Backup{b}, m.Project
		result, other := s.restoreProject(&req), req.Drill || req.As != ""
		in, _ := s.firstPort(result.Items[0])
		_, grouped := s.view().GroupOf(in)
		_, hasFlavor := s.view().Flavor("s")
		if _, hasImage := s.view().Image("debian"); grouped == other || hasFlavor == other || hasImage == other {
			t.Errorf("drill %t, as %q: it has the group %t, the flavor %t and the image %t; %q", req.Drill, req.As, grouped, hasFlavor, hasImage, result.Notes)
		}
	}
}
