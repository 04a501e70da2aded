package lead

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/kilonova/kilonova/cluster"
)

// Nobody has changed a setting. Ordinary servers fill the hosts while an HA server's replica is still
// being built. They must leave it the capacity to fail over.
func TestDefaults_OrdinaryServersLeaveAnHAServerItsCapacity(t *testing.T) {
	s, c := reserving(t, 3, 1)
	defaults := s.View().Settings()
	defaults.ReserveNodes = 0
	write(t, s, &cluster.PutSettings{Settings: defaults})
	home, second := member(0).ID, member(1).ID
	puts(t, s, "db", 4, home, "")
	metadata := map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}
	write(t, s, &cluster.UpdateInstance{ID: "db", Metadata: &metadata})
	in, _ := s.View().Instance("db")
	write(t, s, &cluster.PlaceReplica{ID: in.ID, Epoch: in.Epoch, Node: second, Whole: true})

	fill := func(name string) (placed int) {
		for ; ; placed++ {
			if node, _ := boots(t, s, c, fmt.Sprint(name, placed), 1, false); node == "" {
				return placed
			}
		}
	}
	if placed := fill("other"); placed != 16 {
		t.Errorf("%d ordinary servers were placed, and 16 leave it its capacity", placed)
	}
	keepRoom(t, s, 0)
	if placed := fill("late"); placed != 4 {
		t.Errorf("%d more were placed without a reserve, want 4", placed)
	}
}

// Two nodes cannot fail over, so a reserve would only refuse servers.
func TestDefaults_TwoNodesReserveNothing(t *testing.T) {
	s, c := reserving(t, 2, 1)
	for i := range 2 {
		if node, why := boots(t, s, c, fmt.Sprint("ha", i), 8, true); node == "" {
			t.Errorf("server %d was refused: %s", i, why)
		}
	}
}

// Nobody has changed a setting. New replicas go to the other zone, and an existing one moves there.
func TestDefaults_CopiesPreferAnotherZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoRooms(t)
		b.copiedTo(0, "a2", cluster.Scheduling{})
		for i := range 5 {
			b.copiedTo(1+i, "", cluster.Scheduling{})
		}
		b.settleCopies()
		if got := b.replicaCounts(); got["b1"]+got["b2"] != 6 {
			t.Errorf("the replicas are on %v", got)
		}
	})
}

// The emptiest host of a single zone could run only some of one host's servers. Their replicas spread,
// so that all can fail over.
func TestDefaults_ReplicasGoWhereTheirServersFitTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, false)
		b.enrolIn("a2", "nova", 4)
		b.enrolIn("a3", "nova", 3)
		for i := range 6 {
			b.copiedTo(i, "", cluster.Scheduling{})
		}
		b.settleCopies()
		for id, node := range b.chooser().WithoutNode(soleNode) {
			if node == "" {
				t.Errorf("%s cannot fail over with the replicas on %v", id, b.replicaCounts())
			}
		}
	})
}
