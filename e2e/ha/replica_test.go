package ha

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A big guest on local disks asks for a copy of them on another node, and to be started elsewhere when its node dies. It is migrated live, with
// a copy of its own there. It is rebooted, and stopped and started, and keeps that copy. The copy's node loses power, and is back soon: the copy gets what it lacks. Then the guest's node loses power: it goes on from the copy, with all that it had written to its root disk and to its ephemeral one. The copy's node is cut off: the guest goes on, and its copy is made anew. Its node loses
// power while its copy is stale: it waits for its node. But for the migration, at no instant has it two QEMUs.
func TestReplica(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	var l *harness.Guest
	var w *harness.QEMUWatcher
	s.Run("its disk is copied", func(s *harness.Cluster) {
		server := s.CreateBigGuest(small, "precious")
		server["availability_zone"], server["metadata"] = "nova:"+s.Nodes[0].Name(), harness.Object{"kilonova:ha": "true", "kilonova:replicas": "2"}
		l = s.BootBigGuest(server)
		l.AwaitReplica("")
		l.AwaitProtected()
	})
	s.Run("it is migrated live to where its copy is", func(s *harness.Cluster) { l.On(s).MigratesToReplica() })
	w = l.WatchQEMUs() // a migration has two QEMUs
	defer w.Close()
	s.Run("it is rebooted, and stopped and started", func(s *harness.Cluster) { restartsWithItsCopy(l.On(s)) })
	var second *tally
	s.Run("the node of its copy is booted", func(s *harness.Cluster) {
		on := l.On(s)
		second = tallies(on, "vdb")
		replicaCatchesUp(on)
	})
	s.Run("its node loses power", func(s *harness.Cluster) {
		on := l.On(s)
		on.KeepRewriting()
		printed := lastTally(on, second)
		on.FailsOverToReplica()
		holds(on, second, printed)
	})
	s.Run("the node of its copy is cut off", func(s *harness.Cluster) { replicaCutOff(l.On(s)) })
	s.Run("its node loses power when its copy is stale", func(s *harness.Cluster) { staleIsNotStarted(l.On(s)) })
	s.Run("it never had two QEMUs", func(s *harness.Cluster) { s.Must(w.Close()) })
}

// Each start goes on with the copy that there is: at no instant is it one that does not count any more.
func restartsWithItsCopy(l *harness.Guest) {
	l.AwaitReplica("")
	ctx, cancel := context.WithCancel(l.Ctx)
	var lost error
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; ctx.Err() == nil && lost == nil; time.Sleep(200 * time.Millisecond) {
			if r, err := l.ShowReplica(); err == nil && r.State != "current" && r.State != "building" {
				lost = fmt.Errorf("its copy is %+v", r)
			}
		}
	}()
	before := l.Report()
	for _, power := range []func(){
		func() { l.ServerCommand("ACTIVE", "reboot", "--hard", l.ID) },
		func() { l.ServerCommand("SHUTOFF", "stop", l.ID); l.ServerCommand("ACTIVE", "start", l.ID) },
		func() { l.ServerCommand("ACTIVE", "reboot", "--soft", l.ID) },
	} {
		power()
		before = l.Reboots(before)
		l.AwaitReplica("")
	}
	cancel()
	<-done
	l.Must(lost)
}

// The copy's host is back before anybody has made another copy.
func replicaCatchesUp(l *harness.Guest) {
	copied := l.AwaitReplica("")
	l.Via = l.Node(l.Refresh().Host)
	before := l.Report()
	cut := time.Now()
	l.Must(copied.Host.PowerCut())
	l.Eventually("its copy does not count", harness.ActLimit, func() error {
		r, err := l.ShowReplica()
		if err == nil && r.State == "current" {
			err = fmt.Errorf("its copy is %+v", r)
		}
		return err
	})
	l.KeepsRunning(before)
	l.Must(copied.PowerOn(l.Ctx))
	l.Must(copied.WaitReady(l.Ctx))
	back := time.Since(cut)
	if on := l.AwaitReplica(""); on != copied && back < 50*time.Second { // a minute later it is made anew
		l.T.Errorf("its copy was on %s, which was back after %v, and is on %s", copied.Name(), back, on.Name())
	}
}

// The guest stands still with its writes until the cluster has said that its copy is stale, and goes on. Healed, it has a copy again.
func replicaCutOff(l *harness.Guest) {
	copied := l.AwaitReplica("")
	l.Via = l.Node(l.Refresh().Host)
	before := l.Report()
	l.Must(copied.Host.Unplug())
	l.Eventually("its copy is given up", harness.ActLimit, func() error {
		r, err := l.ShowReplica()
		if err == nil && r.State == "current" && r.Node == copied.Name() {
			err = fmt.Errorf("its copy is %+v", r)
		}
		return err
	})
	l.KeepsRunning(before)
	l.Must(copied.Host.Plug())
	l.AwaitReplica("")
	l.AwaitProtected()
}

// No node takes another copy, and the one that there is was given up. When its node dies, the guest waits, though the copy's node is there.
func staleIsNotStarted(l *harness.Guest) {
	home := l.Node(l.Refresh().Host)
	copied := l.AwaitReplica("")
	for _, n := range l.Nodes {
		l.SetEnabled(home, n, false)
	}
	home.Flags = append(home.Flags, "--record-writes=false")
	restartsDaemon(l, home)
	losesQEMU(l) // The copies may now differ anywhere.
	l.Eventually("its copy is stale", harness.ActLimit, func() error {
		r, err := l.ShowReplica()
		if err == nil && r.State != "stale" {
			err = fmt.Errorf("its copy is %+v", r)
		}
		return err
	})
	l.Via = copied
	before := l.Report()
	l.Must(home.Host.PowerCut())
	for end := time.Now().Add(harness.ReplicaDeadAfter + 5*time.Second); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		if on := l.Hosts(); len(on) > 0 {
			l.T.Fatalf("with a stale copy it runs on %v", on)
		}
	}
	l.Must(home.PowerOn(l.Ctx))
	l.Must(home.WaitReady(l.Ctx))
	l.Reboots(before)
	for _, n := range l.Nodes {
		l.SetEnabled(home, n, true)
	}
	l.AwaitReplica("")
}
