package ha

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A replicated HA guest goes through planned work and through power cuts of the whole site.
func TestColdStart_KeepsServersAndReplicasInPlace(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	l := s.BootGuest("precious", s.Nodes[0], "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	home, replica := s.Node(l.Refresh().Host), l.AwaitReplica("")
	l.Via = bystander(l)
	l.AwaitProtected()
	w := l.WatchQEMUs()
	defer w.Close()
	s.Run("its host is cut off during a pause", func(s *harness.Cluster) { outlastsItsLease(l.On(s), home) })
	s.Run("the replica's host is late after a clean stop", func(s *harness.Cluster) { awaitsItsReplica(l.On(s), replica) })
	s.Run("its host does not return after a power cut", func(s *harness.Cluster) {
		l := l.On(s)
		l.AwaitProtected()
		coldStartWithout(l, home)
		awaitOutput(l, `"status": "lost"`, "node", "show", home.Name())
		if v := l.Refresh(); v.Host != home.Name() || v.TaskState != "" {
			l.T.Fatalf("during the wait it is %s (%s) on %s", v.Status, v.TaskState, v.Host)
		}
		l.Kilonova(l.Via, "node", "confirm-dead", home.Name(), "--yes")
		l.AwaitFailover(home, harness.ReplicaDeadAfter, time.Now())
	})
	s.Must(w.Close())
}

// awaitOutput repeats a command until it prints a text.
func awaitOutput(l *harness.Guest, want string, args ...string) {
	l.T.Helper()
	l.Eventually("the output has "+want, harness.ActLimit, func() error {
		if said, err := l.Via.Kilonova(l.Ctx, args...); !strings.Contains(said, want) {
			return fmt.Errorf("it is %s (%v)", said, err)
		}
		return nil
	})
}

func outlastsItsLease(l *harness.Guest, home *cloud.Node) {
	before := l.Report()
	l.Kilonova(l.Via, "cluster", "failover", "pause")
	l.Must(home.Host.Unplug())
	awaitOutput(l, home.Name()+" is down, and its unprotected", "cluster", "failover", "show")
	qemu, err := home.Host.Run(l.Ctx, "ps", "-o", "state=", "-C", "qemu-system-x86_64")
	if err != nil || strings.Contains(qemu, "T") {
		l.T.Fatalf("after the lease, its QEMU has the state %q (%v)", qemu, err)
	}
	l.Must(home.Host.Plug())
	l.KeepsRunning(before)
	l.Eventually("the server shows the pause", harness.ActLimit, func() error {
		if said, err := l.Nodes[0].Kilonova(l.Ctx, "server", "show", l.ID); !strings.Contains(said, "failover is paused") {
			return fmt.Errorf("it shows %s (%v)", said, err)
		}
		return nil
	})
	l.Kilonova(l.Via, "cluster", "failover", "resume")
	l.AwaitReplica("")
	l.AwaitProtected()
}

// coldStartWithout cuts the power of all hosts, and boots all but one.
func coldStartWithout(l *harness.Guest, late *cloud.Node) {
	l.AwaitFaultTolerance()
	for _, n := range l.Nodes {
		l.Must(n.Host.PowerCut())
	}
	for _, n := range l.Nodes {
		if n != late {
			l.Must(n.PowerOn(l.Ctx))
		}
	}
	awaitOutput(l, late.Name()+" is awaited after a cold start", "cluster", "failover", "show")
}

func awaitsItsReplica(l *harness.Guest, replica *cloud.Node) {
	before, home := l.Report(), l.Node(l.Refresh().Host)
	files := func() string { // A replica that is compared gets a new epoch, and so new file names.
		out, err := replica.Host.Run(l.Ctx, "find", replica.Host.DataDir()+"/instances", "-name", "disk.root")
		if err != nil || !strings.Contains(out, l.ID) {
			l.T.Fatalf("the replica's files are %q (%v)", out, err)
		}
		return out
	}
	first := files()
	l.Action("os-stop", nil)
	l.AwaitStatus("SHUTOFF")
	l.Eventually("the stop is recorded", harness.ActLimit, func() error {
		_, err := home.Host.Run(l.Ctx, "test", "-s", home.Host.DataDir()+"/clean-stops/"+l.ID)
		return err
	})
	coldStartWithout(l, replica)
	l.Action("os-start", nil)
	l.AwaitStatus("ACTIVE")
	l.Reboots(before)
	if r, err := l.ShowReplica(); err != nil || r.State != "building" || r.Node != replica.Name() {
		l.T.Fatalf("without its host, the replica is %+v (%v)", r, err)
	}
	l.Must(replica.PowerOn(l.Ctx))
	if on := l.AwaitReplica(""); on != replica || files() != first {
		l.T.Fatalf("the replica was %s, and is on %s: %s", first, on.Name(), files())
	}
	equalsReplica(l, 1)
}
