package upgrade

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/release"
)

// lastRelease is the only one from which a rolling upgrade works.
var lastRelease = release.All[len(release.All)-1].Number

// buildRelease builds a release from the repository's history.
func buildRelease(t *testing.T, number string) string {
	t.Helper()
	i := slices.IndexFunc(release.All, func(r release.Release) bool { return r.Number == number })
	if i < 0 {
		t.Fatalf("there is no release %s", number)
	}
	return buildFormer(t, release.All[i].Commit)
}

// Three nodes run the last release and a big guest, and are upgraded one after the other. After each step
// every node has a request refused by Apply, and all nodes must have the same state hash. The guest
// keeps running, and migrates live from the release to this build. It then writes as fast as it can.
func TestUpgrade_FromTheReleaseKeepsStateHashesEqual(t *testing.T) {
	t.Parallel()
	today := harness.NeedHosts(t)
	u := &upgrade{former: buildRelease(t, lastRelease), today: today}
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Binary: u.former, Flags: harness.NamedCPU})
	s.CreateGuestResources(small)
	server := s.CreateBigGuest(small, "kept")
	server["availability_zone"] = "nova:" + s.Nodes[2].Name()
	u.kept = []*harness.Guest{s.BootBigGuest(server)}
	u.processes = s.QEMUs(u.servers())

	for i, n := range s.Nodes {
		s.Run(fmt.Sprintf("node %d of 3 is upgraded", i+1), func(s *harness.Cluster) {
			u.swap(s, n, today)
			for _, via := range s.Nodes {
				if refusal := deleteProjectInUse(s, via); !strings.Contains(refusal, "still owns resources") {
					s.T.Errorf("%s answers %s", via.Name(), refusal)
				}
				agrees(s)
			}
		})
		if i == 0 {
			s.Run("the guest migrates from the release to this build", func(s *harness.Cluster) {
				g := u.kept[0].On(s)
				before := g.Report()
				g.Action("os-migrateLive", harness.Object{"host": n.Name(), "block_migration": "auto"})
				g.AwaitMigration(before)
				if g.Host != n.Name() {
					s.T.Fatalf("the guest is on %s, want %s: %s", g.Host, n.Name(), g.LastMessage())
				}
				g.KeepRewriting()
				u.kept[0].Server = g.Server
				u.processes = s.QEMUs(u.servers())
			})
		}
	}
}

// deleteProjectInUse sends a request that only Apply refuses, and returns the refusal.
func deleteProjectInUse(s *harness.Cluster, via *cloud.Node) string {
	s.T.Helper()
	var found struct{ Projects []struct{ ID string } }
	s.Must(s.Get(s.Ctx, via, "/identity/v3/projects?name=admin", &found))
	a, err := s.Insist(s.Ctx, via, cloud.Request{Method: http.MethodDelete, Path: "/identity/v3/projects/" + found.Projects[0].ID})
	s.Must(errors.Join(err, a.Want(http.StatusConflict)))
	return string(a.Body)
}
