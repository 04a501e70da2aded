package upgrade

import (
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Three nodes run the last release and an HA guest with a replica and a snapshot. The guest has a current
// replica after each node's upgrade. It is then rolled back to the snapshot, and survives its host.
func TestUpgrade_KeepsReplicasAndServerSnapshots(t *testing.T) {
	today := harness.NeedHosts(t)
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Binary: buildRelease(t, lastRelease)})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	g := s.BootGuest("kept", s.Nodes[2], "--property", cluster.KeyHA+"=true", "--property", cluster.KeyReplicas+"=2")
	g.AwaitReplica("")
	least := g.Report().Count
	s.Kilonova(g.Via, "snapshot", "create", g.ID, "before")
	most := g.KeepsRunning(g.Report()).Count
	for _, n := range s.Nodes {
		s.Must(n.Daemon.Stop(harness.StopGrace))
		n.Binary = today
		s.Must(n.Start(s.Ctx))
		s.Must(s.WaitEnabled(s.Ctx))
		g.KeepsRunning(g.Report())
		g.AwaitReplica("")
		agrees(s)
	}
	g.AwaitSnapshotCopies(1)
	s.Kilonova(g.Via, "snapshot", "rollback", g.ID, "before")
	s.WaitConsole(g.Via, g.ID, `(?s)BOOT boot=2 .*READY.*\ncount \d+ \w{8}`, harness.BootLimit)
	replica := g.AwaitReplica("")
	g.AwaitProtected()
	// The only alarm is for the writes that the rollback was meant to undo.
	before, err := g.ReadConsole()
	s.Must(err)
	if found := before.Last().Found; found < least || found > most || len(before.Alarms) != 1 {
		t.Fatalf("the guest found %d, want %d to %d; its alarms are %q", found, least, most, before.Alarms)
	}
	home, began := s.Node(g.Refresh().Host), time.Now()
	s.Must(home.Host.PowerCut())
	g.AwaitFailover(home, harness.ReplicaDeadAfter, began)
	if on := g.Refresh().Host; on != replica.Name() {
		t.Fatalf("the server is on %s, and its replica was on %s", on, replica.Name())
	}
	g.Reboots(before)
	s.Must(home.PowerOn(s.Ctx))
	s.Must(home.WaitReady(s.Ctx))
	g.AwaitReplica(replica.Name())
}
