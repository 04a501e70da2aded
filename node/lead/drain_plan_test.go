package lead

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// planned returns the steps of the first node's drain as "KIND>NODE!PROBLEM", sorted.
func (b *book) planned(o cluster.DrainOptions) (all []string) {
	b.t.Helper()
	view := b.View()
	n, _ := view.Node(soleNode)
	steps, err := b.chooser().PlanDrain(view, n, o)
	if err != nil || b.View().Index() != view.Index() {
		b.t.Fatalf("the plan has failed, or has changed the state: %v", err)
	}
	for _, s := range steps {
		all = append(all, fmt.Sprintf("%s>%s!%s", s.Kind, s.To, s.Problem))
	}
	slices.Sort(all)
	return all
}

// A node with an HA server and a detached volume is drained in clusters of several shapes.
func TestPlanDrain_FindsWhatWouldNotFitOrLoseProtection(t *testing.T) {
	for name, c := range map[string]struct {
		zone    string // of the node c, which is absent without one
		vcpus   int64  // of the nodes b and c
		options cluster.DrainOptions
		want    string // one of the steps
		refused bool
	}{
		"three hosts":                    {"three", 8, cluster.DrainOptions{}, "replica>c!", false},
		"two hosts":                      {"", 8, cluster.DrainOptions{}, "replica>!unprotected", true},
		"a reboot that leaves replicas":  {"", 8, cluster.DrainOptions{Reboot: true, KeepReplicas: true}, "server>b!", false},
		"no capacity for both servers":   {"", 1, cluster.DrainOptions{}, "server>!no_capacity", true},
		"no capacity for a failover":     {"three", 1, cluster.DrainOptions{}, "failover>!unprotected", true},
		"the other hosts share one zone": {"two", 8, cluster.DrainOptions{}, "replica>c!unprotected", true},
	} {
		t.Run(name, func(t *testing.T) {
			b := twoNodes(t, false)
			b.enrolIn("b", "two", c.vcpus)
			if c.zone != "" {
				b.enrolIn("c", c.zone, c.vcpus)
			}
			b.surviveZone(0)
			b.freeVolume(nil)
			b.copiedTo(1, "b", cluster.Scheduling{})
			got := b.planned(c.options)
			refused := slices.ContainsFunc(got, func(step string) bool { return step[len(step)-1] != '!' })
			if !slices.Contains(got, c.want) || refused != c.refused {
				t.Errorf("the plan is %q, want %q among it", got, c.want)
			}
		})
	}
}

// Two nodes are drained, and the third has capacity for the server of only one.
func TestPlanDrain_CountsWhatAnEarlierDrainHasLeft(t *testing.T) {
	b := twoNodes(t, false)
	b.enrolIn("b", "two", 1)
	b.enrolIn("c", "two", 1)
	other := cluster.InstanceID("33333333-3333-4333-8333-333333333333")
	b.must(&cluster.CreateInstances{Request: "req-2", Project: "p1", User: "u1", Spec: b.mover().Spec,
		Items: []cluster.NewInstance{{ID: other, Name: "db", Hostname: "db", Node: "b", Explanation: &cluster.Explanation{Node: "b"}}}})
	b.tell(b.instance(other), cluster.InstanceReport{Power: cluster.PowerRunning})
	b.setDraining("b", true)
	if got := b.planned(cluster.DrainOptions{}); !slices.Equal(got, []string{"server>!no_capacity"}) {
		t.Errorf("the plan is %q", got)
	}
}

// After a swap, the replica on the drained node catches up. It is not given up meanwhile, nor while its successor is built.
func TestDrain_KeepsAReplicaThatCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		b.enrolThird()
		id := b.copiedTo(1, otherNode, cluster.Scheduling{})
		first := b.replicaIs(id, cluster.ReplicaBuilding)
		b.setDraining(otherNode, true)
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		if r := b.instance(id).Replica; r.Epoch != first.Epoch || r.State != cluster.ReplicaBuilding {
			t.Fatalf("the replica was given up: %+v", r)
		}
		b.replicaIs(id, cluster.ReplicaCurrent)
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		if in := b.instance(id); in.CurrentReplica() == nil || in.UsableThird() == nil {
			t.Fatalf("the replica is %+v, and its successor %+v", in.Replica, in.Third)
		}
	})
}

// A server migrates live to a node that has no copy of it. It swaps once its replica is there, and stays if that copy fails.
func TestLiveMigration_SendsTheReplicaAhead(t *testing.T) {
	for _, outcome := range []cluster.ReplicaState{cluster.ReplicaCurrent, cluster.ReplicaStale} {
		synctest.Test(t, func(t *testing.T) {
			b := twoNodes(t, true)
			b.enrolThird()
			id := b.copiedTo(1, otherNode, cluster.Scheduling{})
			b.must(&cluster.BeginMove{ID: id, Operation: "o1", What: cluster.OpLive, Host: "n3"})
			hints := func() map[cluster.NodeID]placement.Hint { return nil }
			go New(Config{Cluster: b, Chooser: b.chooser(), Hints: hints, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
			time.Sleep(time.Minute)
			in := b.instance(id)
			if in.Op.Step != cluster.StepPlacing || in.CurrentReplica() == nil || in.UsableThird() == nil {
				t.Fatalf("the move is at %s, with the replica %+v and the third copy %+v", in.Op.Step, in.Replica, in.Third)
			}
			b.thirdIs(in, outcome)
			time.Sleep(time.Minute)
			if in = b.instance(id); in.CurrentReplica() == nil || in.Swaps() != (outcome == cluster.ReplicaCurrent) || !in.Swaps() && in.Op != nil {
				t.Errorf("after a %s copy, the move is %+v and the replica %+v", outcome, in.Op, in.Replica)
			}
		})
	}
}

// The pool local is drained on one node of two. No new server's disk goes there.
func TestChooser_AvoidsADrainedDefaultPool(t *testing.T) {
	b := twoNodes(t, true)
	b.must(&cluster.DrainPool{Drain: cluster.PoolDrain{ID: "d", Pool: "local", Node: otherNode}})
	create := &cluster.CreateInstances{Project: "p1", User: "u1", Spec: b.mover().Spec, Items: make([]cluster.NewInstance, 4)}
	b.chooser().Prepare(create)()
	for _, item := range create.Items {
		if item.Node != soleNode {
			t.Errorf("a server goes to %q: %v", item.Node, item.Explanation.Reasons)
		}
	}
}

// The only other node has the replica of a detached volume. The drain swaps the two, and the plan says so.
func TestPlanDrain_SwapsAVolumeWithItsReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		b.freeVolume(asksCopy)
		b.leadMoves(5*time.Second, Lifecycle{}, nil)
		b.doubled("v")
		want := []string{"server>" + string(otherNode) + "!", "volume>" + string(otherNode) + "!", "volume_replica>!unprotected"}
		if got := b.planned(cluster.DrainOptions{}); !slices.Equal(got, want) {
			t.Errorf("the plan is %q, want %q", got, want)
		}
		b.setDraining(soleNode, true)
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		if f := b.fileOf("v"); f.Node != otherNode || f.Copy.Node != soleNode {
			t.Errorf("its file is %+v", f)
		}
	})
}

// A snapshot goes where its volume goes, although another node is emptier by then. If the volume fits nowhere, both stay.
func TestPlanDrain_KeepsASnapshotWithItsVolume(t *testing.T) {
	b := twoNodes(t, true)
	b.enrolThird()
	b.freeVolumeOf("v", 30, nil)
	b.must(&cluster.CreateVolumeSnapshot{Snapshot: cluster.VolumeSnapshot{ID: "s", Volume: "v", Project: "p1", User: "u1"}})
	b.must(&cluster.ReportVolumes{Node: soleNode, Snapshots: []cluster.SnapshotReport{{ID: "s", Generation: 1, Format: "raw"}}})
	got := b.planned(cluster.DrainOptions{})
	if len(got) != 3 || got[1] == "volume>!" || strings.TrimPrefix(got[1], "volume") != strings.TrimPrefix(got[2], "volume_snapshot") {
		t.Errorf("the plan is %q", got)
	}
	b.shrink(otherNode, 20)
	b.shrink(thirdNode, 20)
	if got := b.planned(cluster.DrainOptions{}); !slices.Equal(got[1:], []string{"volume>!no_capacity", "volume_snapshot>!"}) {
		t.Errorf("without capacity, the plan is %q", got)
	}
}

// A drain has begun to move a server. A second plan follows that move to its end.
func TestPlanDrain_FinishesTheMovesThatHaveBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		b.setDraining(soleNode, true)
		b.leadMoves(5*time.Second, Lifecycle{}, nil)
		if got := b.planned(cluster.DrainOptions{}); !b.mover().Drained() || !slices.Equal(got, []string{"server>" + string(otherNode) + "!"}) {
			t.Errorf("the plan is %q", got)
		}
	})
}
