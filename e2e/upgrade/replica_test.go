package upgrade

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Three nodes run 0.3.0 and an HA guest with a replica and a snapshot. The guest has a current
// replica after each node's upgrade. It is then rolled back to the snapshot, and survives its host.
func TestUpgrade_KeepsReplicasAndServerSnapshots(t *testing.T) {
	today := harness.NeedHosts(t)
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Binary: buildRelease(t, "0.3.0")})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	g := s.BootGuest("kept", s.Nodes[2], "--property", cluster.KeyHA+"=true", "--property", cluster.KeyReplicas+"=2")
	g.AwaitReplica("")
	s.Kilonova(g.Via, "snapshot", "create", g.ID, "before")
	for _, n := range s.Nodes {
		s.Must(n.Daemon.Stop(harness.StopGrace))
		n.Binary = today
		s.Must(n.Start(s.Ctx))
		s.Must(s.WaitEnabled(s.Ctx))
		g.KeepsRunning(g.Report())
		g.AwaitReplica("")
		agrees(s)
	}
	s.Kilonova(g.Via, "snapshot", "rollback", g.ID, "before")
	s.WaitConsole(g.Via, g.ID, `(?s)BOOT boot=2 .*READY`, harness.BootLimit)
	g.FailsOverToReplica()
}
