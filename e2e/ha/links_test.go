package ha

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	linkLimit = time.Minute
	cutTime   = 15 * time.Second // longer than a lease, and than gossip needs to lose a node
)

// A replicated HA guest writes while each link of its host is cut and returns. Then its live
// migration loses the data link.
func TestLinks_GuestSurvivesEachCut(t *testing.T) {
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, DataLink: true, Flags: []string{"--live-migration-mibps", "16"}})
	s.CreateGuestResources(small)
	s.AwaitFaultTolerance()
	home := s.AwaitFollower()
	l := s.BootGuest("precious", home, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	holder := l.AwaitReplica("")
	l.AwaitProtected()
	before := l.Report()
	replica, err := l.ShowReplica()
	s.Must(err)
	awaitWritesOnDataLink(s, holder)
	for _, cut := range []struct {
		link   lab.Link
		status string
	}{{lab.DataLink, "up down"}, {lab.ManagementLink, "down up"}} {
		s.Must(s.Lab.CutLink(s.Ctx, cut.link, home.Host))
		keepsWriting(l, home, cutTime)
		awaitLinks(s, home, cut.status)
		s.Must(s.Lab.Heal(s.Ctx))
		keepsWriting(l, home, 8*time.Second)
		awaitLinks(s, home, "up up")
		awaitWritesOnDataLink(s, holder)
		if now, err := l.ShowReplica(); err != nil || now != replica {
			t.Fatalf("after the cut of %s the replica is %+v (%v), and it was %+v", cut.link, now, err, replica)
		}
		before = l.KeepsRunning(before)
	}
	wantNodeEvents(s, home, "link_down", "link_up", "link_down", "link_up")

	l.Action("os-migrateLive", map[string]any{"host": holder.Name(), "block_migration": "auto"})
	number := l.AwaitMigrating()
	s.Must(holder.Host.SetCarrier(lab.DataLink, false))
	l.AwaitMigration(before)
	l.MigrationEnded(number, "completed")
	l.AwaitReplica(holder.Name())
}

// keepsWriting checks the gaps in the guest's counter, which it prints after each synced write.
func keepsWriting(l *harness.Guest, on *cloud.Node, duration time.Duration) {
	l.T.Helper()
	path, err := on.Host.Path(filepath.Join(on.Host.DataDir(), "instances", l.ID, "console.log"))
	l.Must(err)
	size, longest, last := int64(0), time.Duration(0), time.Now()
	for end := last.Add(duration); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		info, err := os.Stat(path)
		l.Must(err)
		if longest = max(longest, time.Since(last)); info.Size() != size {
			size, last = info.Size(), time.Now()
		}
	}
	l.T.Logf("the longest gap between two writes: %.2f s", longest.Seconds())
	if limit := harness.InTime(2 * time.Second); longest > limit {
		l.T.Errorf("a write stalled for longer than %s", limit)
	}
}

// awaitWritesOnDataLink waits until a host's data link receives more than probes and gossip.
func awaitWritesOnDataLink(s *harness.Cluster, n *cloud.Node) {
	s.T.Helper()
	s.Eventually("the replica uses the data link", linkLimit, func() error {
		before, err := n.Host.ReceivedOn(lab.DataLink)
		s.Must(err)
		time.Sleep(time.Second)
		after, err := n.Host.ReceivedOn(lab.DataLink)
		if err == nil && after-before < 12<<10 {
			err = fmt.Errorf("it received %d bytes in a second", after-before)
		}
		return err
	})
}

// awaitLinks waits for the states of a node's management link and data link.
func awaitLinks(s *harness.Cluster, n *cloud.Node, want string) {
	s.T.Helper()
	s.Eventually("the links of "+n.Name()+" are "+want, linkLimit, func() error {
		var shown clusterapi.Node
		out, err := n.Kilonova(s.Ctx, "node", "show", n.Name())
		if err == nil {
			err = json.Unmarshal([]byte(out), &shown)
		}
		if err == nil && strings.TrimSpace(shown.ManagementLink+" "+shown.DataLink) != want {
			err = fmt.Errorf("they are %+v", shown.Links)
		}
		return err
	})
}

// wantNodeEvents checks that the only events about links and lost nodes are these of one node.
func wantNodeEvents(s *harness.Cluster, n *cloud.Node, actions ...string) {
	s.T.Helper()
	var list struct {
		Events []struct{ Action, Node string }
	}
	s.Must(s.Get(s.Ctx, n, "/cluster/v1/events?limit=1000", &list))
	var got, want []string
	for _, e := range list.Events {
		if strings.HasPrefix(e.Action, "node.link_") || e.Action == "node.down" || e.Action == "node.declared_dead" {
			got = append(got, e.Node+" "+e.Action)
		}
	}
	for _, action := range actions {
		want = append(want, n.Name()+" node."+action)
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		s.T.Errorf("the events are %q, want %q", got, want)
	}
}

func awaitCheckSays(s *harness.Cluster, via *cloud.Node, want string) {
	s.T.Helper()
	s.Eventually("cluster check says "+want, linkLimit, func() error {
		if out, err := via.Kilonova(s.Ctx, "cluster", "check"); !strings.Contains(out, want) {
			return fmt.Errorf("it says %q (%v)", out, err)
		}
		return nil
	})
}

// Simulated nodes with two links are stopped, cut, started and reconfigured.
func TestLinks_NodesRunOnEitherLink(t *testing.T) {
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Driver: "sim", DiskMiB: 1024, DataLink: true, Flags: []string{"--sim-networks"}})
	s.AwaitFaultTolerance()
	s.Run("a stopped daemon is no fault, and a cut of the leader is one", func(s *harness.Cluster) {
		follower, leader := s.AwaitFollower(), s.AwaitLeader()
		awaitLinks(s, follower, "up up")
		s.Must(follower.Daemon.Signal(syscall.SIGSTOP))
		time.Sleep(3 * time.Second)
		s.Must(follower.Daemon.Signal(syscall.SIGCONT))
		time.Sleep(2 * time.Second)
		s.Must(s.Lab.CutLink(s.Ctx, lab.ManagementLink, leader.Host))
		time.Sleep(cutTime)
		awaitCheckSays(s, follower, leader.Name()+": the management link is down")
		wantNodeEvents(s, leader, "link_down")
		s.T.Logf("the leader was %s and is %s", leader.Name(), s.AwaitLeader().Name())
		s.Must(s.Lab.Heal(s.Ctx))
		awaitLinks(s, leader, "up up")
	})
	s.Run("all start without their management addresses", startWithoutManagement)
	s.Run("a data address is removed and added", func(s *harness.Cluster) {
		n := s.Nodes[2]
		restart := func(flags ...string) {
			n.Flags = flags
			s.Must(n.Daemon.Stop(harness.StopGrace))
			s.Must(n.Start(s.Ctx))
		}
		restart("--data-address", "")
		awaitLinks(s, n, "")
		awaitCheckSays(s, n, n.Name()+": no --data-address")
		s.Must(n.Host.SetCarrier(lab.DataLink, false))
		restart()
		awaitLinks(s, n, "up down")
		s.Must(n.Host.SetCarrier(lab.DataLink, true))
		awaitLinks(s, n, "up up")
	})
}

// A network manager assigns no address while the switch is off.
func startWithoutManagement(s *harness.Cluster) {
	address := func(n *cloud.Node, verb string) {
		_, err := n.Host.Run(s.Ctx, "ip", "address", verb, n.Host.Address()+"/24", "dev", string(lab.ManagementLink))
		s.Must(err)
	}
	for _, n := range s.Nodes {
		s.Must(n.Daemon.Kill())
	}
	for _, n := range s.Nodes {
		address(n, "del")
		s.Must(n.StartDaemon())
	}
	for _, n := range s.Nodes {
		awaitLinks(s, n, "down up")
		awaitCheckSays(s, s.Other(n.Name()), n.Name()+": the management link is down") // Only a node that gossip hears has faults.
	}
	for _, n := range s.Nodes {
		address(n, "add")
	}
	for _, n := range s.Nodes {
		awaitLinks(s, n, "up up")
		s.Must(n.WaitReady(s.Ctx))
	}
}
