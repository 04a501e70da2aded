package ha

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A writing HA guest migrates to the host that has no copy of it, and that host is then drained. Neither gives up its
// replica. Its new host loses power the moment that the drain returns, and the guest comes back with every write.
func TestDrain_ReturnsWithTheServerProtected(t *testing.T) {
	testenv.OnlyLong(t)
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	first := s.Nodes[0]
	l := s.BootGuest("db", first, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	volume := s.MakeVolume("data", harness.Object{})
	l.Attach(volume)
	s.AwaitVolume(volume, "in-use")
	spare := l.AwaitReplica("")
	l.AwaitProtected()
	scribble(l, volume)

	drained := s.Nodes[slices.IndexFunc(s.Nodes, func(n *cloud.Node) bool { return n != first && n != spare })]
	l.MigratesWithReplica(drained)
	if on := l.AwaitReplica(""); on != first {
		t.Fatalf("the migration was no swap: the replica is on %s", on.Name())
	}
	equalsReplica(l, 2)

	l.Via = spare
	before := l.Report()
	if said := s.Kilonova(spare, "node", "drain", drained.Name()); !strings.Contains(said, "is empty") {
		t.Fatalf("the drain says %q", said)
	}
	last, err := l.ReadConsole()
	began := time.Now()
	l.Must(first.Host.PowerCut())
	l.Must(err)
	l.Must(last.WentOn(before))
	l.AwaitFailover(first, harness.ReplicaDeadAfter, began)
	if on := l.Refresh().Host; on != spare.Name() {
		t.Fatalf("it is on %s, want %s", on, spare.Name())
	}
	l.Reboots(last)
}
