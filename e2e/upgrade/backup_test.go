package upgrade

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A guest whose changed blocks are tracked migrates live to a node of the last release, and back.
// It keeps running, and has a backup before and after each move.
func TestUpgrade_ABackedUpGuestMigratesBothWays(t *testing.T) {
	today := harness.NeedHosts(t)
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2, Binary: buildRelease(t, lastRelease)})
	s.CreateGuestResources(small)
	run := func(line string) { t.Helper(); s.Kilonova(s.Nodes[0], strings.Fields(line)...) }
	upgraded := s.Nodes[1]
	s.Must(upgraded.Daemon.Stop(harness.StopGrace))
	upgraded.Binary = today
	s.Must(upgraded.Start(s.Ctx))
	agrees(s)
	run("backup target add disk --dir " + t.TempDir())
	g := s.AwaitGuest(s.Nodes[0], s.BootPlain(s.Nodes[0], "web", upgraded.Name()))
	run("backup create --server web")
	for _, to := range s.Nodes {
		before := g.Report()
		run("server migrate web --live --wait")
		if host := g.Refresh().Host; host != to.Name() {
			t.Fatalf("the server is on %s, want %s", host, to.Name())
		}
		g.KeepsRunning(before)
		run("backup create --server web")
	}
}
