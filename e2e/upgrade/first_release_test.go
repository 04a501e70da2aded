package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// skipSteps is how a node tells its operator what the manual says about skipping a release.
const skipSteps = "upgrade one release at a time, or stop the daemons of all older nodes first"

// Three nodes run 0.1.0 and a guest. This build is refused on each of them, and on a host that joins,
// and 0.1.0 continues as before. The operator then follows "Skip a release" in the manual. The
// server boots with all its writes, and migrates live.
func TestUpgrade_FromTheFirstReleaseNeedsAllNodesStopped(t *testing.T) {
	t.Parallel()
	today := harness.NeedHosts(t)
	u := &upgrade{former: buildRelease(t, "0.1.0"), today: today}
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Binary: u.former})
	s.CreateGuestResources(small)
	home := s.Nodes[2]
	kept := s.BootGuest("kept", home)

	s.Run("a node is refused while its guest runs", func(s *harness.Cluster) {
		running := kept.On(s).Report()
		u.isRefused(s, home, "port "+s.PortsOf(kept.ID)[0].ID+" of server "+kept.ID)
		s.Must(home.Start(s.Ctx))
		kept.On(s).KeepsRunning(running)
	})
	before := kept.Report()
	kept.Action("os-stop", nil)
	kept.AwaitStatus("SHUTOFF")
	for _, n := range s.Nodes {
		s.Run(n.Name()+" is refused beside the others", func(s *harness.Cluster) {
			u.isRefused(s, n, skipSteps)
			s.Must(n.Start(s.Ctx))
			s.Must(s.WaitEnabled(s.Ctx))
			agrees(s)
		})
	}
	s.Run("a new host is refused", func(s *harness.Cluster) {
		token, err := s.Token(s.Ctx)
		s.Must(err)
		n, err := s.AddNode(s.Ctx)
		s.Must(err)
		n.Binary = today
		s.Must(n.StartJoin(s.Nodes[0], token))
		exitsWith(s, n, skipSteps)
	})
	s.Kilonova(s.Nodes[0], "cluster", "backup", filepath.Join(s.Nodes[0].Host.DataDir(), "before-upgrade.backup"))

	s.Run("all nodes are stopped and upgraded", func(s *harness.Cluster) {
		for _, n := range s.Nodes[:3] {
			s.Must(n.Daemon.Stop(harness.StopGrace))
		}
		for _, n := range s.Nodes {
			n.Binary = today
			s.Must(n.StartDaemon())
		}
		for _, n := range s.Nodes {
			s.Must(n.WaitReady(s.Ctx))
		}
		s.Must(s.WaitEnabled(s.Ctx))
		awaitChangesAccepted(s)
		agrees(s)
	})
	s.Run("the server boots from its disk and migrates", func(s *harness.Cluster) {
		g, to := kept.On(s), s.Nodes[0].Name()
		g.Action("os-start", nil)
		g.AwaitStatus("ACTIVE")
		running := g.Reboots(before)
		g.Action("os-migrateLive", harness.Object{"host": to, "block_migration": "auto"})
		if g.AwaitMigration(running); g.Host != to {
			s.T.Fatalf("the guest is on %s, want %s: %s", g.Host, to, g.LastMessage())
		}
		u.works(s, s.Nodes[3])
		agrees(s)
	})
}

// isRefused starts this build on a node in place of the former release, and expects it to exit with
// a message. It leaves the node stopped, with the former release installed.
func (u *upgrade) isRefused(s *harness.Cluster, n *cloud.Node, want string) {
	s.T.Helper()
	s.Must(n.Daemon.Stop(harness.StopGrace))
	n.Binary = u.today
	s.Must(n.StartDaemon())
	exitsWith(s, n, want)
	n.Binary = u.former
}

func exitsWith(s *harness.Cluster, n *cloud.Node, want string) {
	s.T.Helper()
	s.Eventually("the daemon of "+n.Name()+" exits", harness.MemberLimit, func() error {
		select {
		case <-n.Daemon.Done():
			return nil
		default:
			return fmt.Errorf("it runs, and should say %q", want)
		}
	})
	if log, _ := n.Daemon.Log(); n.Daemon.Wait(s.Ctx) == nil || !strings.Contains(log, want) {
		s.T.Fatalf("the daemon of %s should fail with %q, and says:\n%s", n.Name(), want, log)
	}
}

// awaitChangesAccepted waits until a cluster that has skipped a release accepts changes, which it does
// once every node has reported its new release.
func awaitChangesAccepted(s *harness.Cluster) {
	s.Eventually("every node has reported its release", harness.MemberLimit, func() error {
		_, err := s.Nodes[0].Kilonova(s.Ctx, "node", "token", "create")
		return err
	})
}
