package realguests

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A guest boots on one of three hosts and answers on its serial console. It runs on while a file is applied, migrates live without
// a reboot or a lost write, and its deletion leaves nothing on any host. No request goes to the
// guest's own node before the migration.
func TestGuest_BootsMigratesLiveAndIsDeleted(t *testing.T) {
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(small)
	source, destination := s.Nodes[1], s.Nodes[2]

	var g *harness.Guest
	s.Run("boot", func(s *harness.Cluster) {
		g = s.BootGuest("smoke", source)
		g.RunsOnce()
	})
	s.Run("console", func(s *harness.Cluster) {
		if out := g.On(s).Command("echo $((6 * 7))-from-the-guest"); !strings.Contains(out, "42-from-the-guest") {
			s.T.Errorf("the guest's shell answered %q", out)
		}
	})
	s.Run("cluster file", func(s *harness.Cluster) {
		run := func(file string, args ...string) string {
			cmd := destination.KilonovaOutside(s.Ctx, append([]string{"cluster", "--os-cloud", "kilonova"}, args...)...)
			cmd.Stdin = strings.NewReader(file)
			out, err := cmd.CombinedOutput()
			if err != nil {
				s.T.Fatalf("%q: %v: %s", args, err, out)
			}
			return string(out)
		}
		g, before := g.On(s), run("", "export")
		counted := g.Report()
		run("settings: {placement: pack}\nprojects: {shop: {quotas: {cores: 8}}}\naggregates: {all: {hosts: "+source.Name()+"}}", "apply", "-")
		if changed := s.Kilonova(source, "cluster", "export"); !strings.Contains(changed, "cores: 8") {
			s.T.Errorf("another node exports\n%s", changed)
		}
		if run(before, "apply", "-", "--prune"); run("", "export") != before {
			s.T.Errorf("--prune has not restored\n%s", before)
		}
		g.KeepsRunning(counted)
	})
	s.Run("live migration", func(s *harness.Cluster) {
		g := g.On(s)
		before := g.Report()
		g.Action("os-migrateLive", harness.Object{"host": destination.Name(), "block_migration": "auto"})
		g.AwaitMigration(before)
		if g.Host != destination.Name() {
			s.T.Errorf("the guest is on %s, want %s: %s", g.Host, destination.Name(), g.LastMessage())
		}
	})
	s.Run("delete", func(s *harness.Cluster) {
		g.On(s).Release()
		for _, n := range s.Nodes {
			s.Eventually(n.Name()+" has nothing of the guest", harness.ActLimit, func() error { return s.NoGuests(n) })
		}
	})
}
