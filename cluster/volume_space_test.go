package cluster

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"pgregory.net/rapid"
)

// emptyPool is a node's report that a pool has so many GiB, all free.
func emptyPool(name string, node NodeID, gib int64, fileSystem string) *ReportPool {
	return &ReportPool{Status: PoolStatus{Pool: name, Node: node, CapacityBytes: gib << 30, FreeBytes: gib << 30, FileSystem: fileSystem}}
}

// sizedPool gives nodes an empty pool of kind PoolDir.
func (w *testCluster) sizedPool(name string, gib int64, fileSystem string, nodes ...NodeID) VolumeBackend {
	w.t.Helper()
	b := VolumeBackend{name, PoolDir}
	for _, id := range nodes {
		w.do(&AddStoragePool{Name: name, PoolKind: PoolDir, TypeID: "t-" + name, Directories: []PoolDirectory{{id, "/" + name, "d"}}})
		n, _ := w.s.View().Node(id)
		n = n.Clone()
		n.Host.Traits = append(n.Host.Traits, b.Trait())
		w.do(&UpdateNode{Node: *n})
		w.do(emptyPool(name, id, gib, fileSystem))
	}
	return b
}

func sizedVolume(id, pool string, gib int64) *CreateVolume {
	o := someVolume(id)
	o.Volume.Type, o.Volume.SizeGiB = pool, gib
	return o
}

// hasSized gives the instance a a new volume in a pool.
func (w *testCluster) hasSized(id, pool string, gib int64) {
	w.t.Helper()
	w.do(sizedVolume(id, pool, gib))
	w.do(attach(id, "a"))
	w.made(id)
	w.guestSays(id, "a", func(r *AttachmentReport) { r.Attached = true })
}

func (w *testCluster) wantAllocated(b VolumeBackend, node NodeID, want int64) {
	w.t.Helper()
	if got := w.s.View().PoolAllocatedGiB(b, node); got != want {
		w.t.Fatalf("pool %s has %d GiB allocated on %s, want %d", b.name, got, node, want)
	}
}

// A volume is larger than the default pool. Its replica needs the same pool, and a failover needs no
// new space, even in a pool that has shrunk.
func TestPoolSpace_FollowsAReplicatedVolume(t *testing.T) {
	w := twins(t)
	ssd := w.sizedPool("ssd", 500, "", first, "n2")
	w.hasSized("v", "ssd", 300)
	w.wantAllocated(DefaultBackend(), first, 5)
	w.refuse(&ExtendVolume{ID: "v", SizeGiB: 501, InUse: true}, NoRoom, "only 200 of the 201 GiB needed in pool ssd")
	w.refuse(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n3"}, NoRoom, "no usable pool ssd")
	w.mirrored("n2")
	w.wantAllocated(ssd, "n2", 300)
	w.wantAllocated(DefaultBackend(), "n2", 5)
	w.do(emptyPool("ssd", "n2", 100, ""))
	w.guardA()
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
	w.says("a", PowerRunning)
	w.wantAllocated(ssd, "n2", 300)
	w.wantAllocated(ssd, first, 300)
	w.gone("a", first)
	w.clear(first)
	w.wantAllocated(ssd, first, 0)
}

// A pool is draining, and has no space for a second copy. It takes nothing new, but a swap works.
func TestPoolSpace_ASwapNeedsNone(t *testing.T) {
	w := twins(t)
	ssd := w.sizedPool("ssd", 500, "", first, "n2", "n3")
	w.hasSized("v", "ssd", 300)
	w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
	w.replicaIs(ReplicaCurrent)
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
	p, _ := w.s.View().StoragePool("ssd")
	p = p.Clone()
	p.Draining = true
	w.s.volume().putStoragePool(p)
	w.do(someVolume("elsewhere"))
	w.refuse(sizedVolume("x", "ssd", 1), Conflict, "being drained")
	w.refuse(&PlaceMove{ID: "a", Operation: "o1", Node: "n3"}, NoRoom, "draining pool ssd")
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.wantAllocated(ssd, "n2", 300)
	w.advance("a", AdvanceOperation{Done: true})
	w.wantAllocated(ssd, "n2", 300)
	w.wantAllocated(ssd, first, 300)
}

// Two pools are on one file system, and a third is on that of the default pool.
func TestPoolSpace_OneFileSystemIsPromisedOnce(t *testing.T) {
	w := twins(t)
	w.do(emptyPool(BackendLocal, first, 110, "root"))
	w.sizedPool("one", 50, "disk", first)
	w.sizedPool("two", 50, "disk", first)
	w.sizedPool("beside", 110, "root", first)
	w.hasSized("v", "two", 40)
	w.do(sizedVolume("w", "one", 11))
	w.refuse(attach("w", "a"), NoRoom, "only 10 of the 11 GiB needed in pool one (on one file system with two)")
	w.hasSized("x", "beside", 90)
	w.refuse(&ExtendVolume{ID: "x", SizeGiB: 96, InUse: true}, NoRoom, "only 5 of the 6 GiB needed in pool beside (on one file system with local)")
	w.do(sizedVolume("y", DefaultVolumeType, 6))
	w.refuse(attach("y", "a"), NoRoom, "6 GiB")
}

func TestPoolSpace_ASharedPoolAdmitsByItsReport(t *testing.T) {
	w := newTestCluster(t)
	w.do(&AddStoragePool{Name: "nas", PoolKind: PoolSharedDir, TypeID: "t", Directories: []PoolDirectory{{Path: "/nas", ID: "d"}}})
	w.do(emptyPool("nas", first, 20, ""))
	w.refuse(sizedVolume("v", "nas", 21), NoRoom, "nas has only 20 of the 21 GiB")
	w.do(sizedVolume("v", "nas", 20))
	w.refuse(&ExtendVolume{ID: "v", SizeGiB: 41}, NoRoom, "nas has only 20 of the 21 GiB")
}

// A server takes most of its host. Its snapshots and its rollback fit as long as their data does, and
// quotas count their full size.
func TestServerSnapshot_IsChargedWhatItUses(t *testing.T) {
	w := twins(t)
	w.hasSized("v", DefaultVolumeType, 80)
	w.refuse(&CreateServerSnapshot{ID: "s", Server: "a", Name: "s"}, Conflict, "85 GiB")
	report := emptyPool(BackendLocal, first, 100, "")
	w.do(report)
	at := w.takeServerSnapshot("a", "s").Files.At
	w.do(&ChargeServerSnapshot{ID: "s", At: at, UsedBytes: []int64{0, 2<<30 + 1}})
	if w.wantAllocated(DefaultBackend(), first, 85+4); w.s.View().Usage(home).GiB != 80+85 {
		t.Errorf("the usage is %+v", w.s.View().Usage(home))
	}
	w.do(&CreateServerSnapshot{ID: "t", Server: "a", Name: "t"})
	w.refuse(&ChargeServerSnapshot{ID: "t", At: at, UsedBytes: []int64{0, 11 << 30}}, NoRoom, "only 9 of the 10 GiB needed in pool local")
	w.do(&DeleteServerSnapshot{ID: "t"})
	w.do(&ReportServerSnapshot{ID: "t", At: at, Removed: true})
	report.Status.FreeBytes = 4 << 30
	w.do(report)
	w.refuse(&CreateServerSnapshot{ID: "u", Server: "a", Name: "u"}, Conflict, "4096 MiB free in pool local, and snapshots must leave 5120 MiB")
	w.do(&RollBackServer{ID: "r", Snapshot: "s"})
	w.wantAllocated(DefaultBackend(), first, 85+4+4)
	w.reportRestore(ReportBackupRestore{Error: "broken"})
	w.wantAllocated(DefaultBackend(), first, 85+4+4)
}

// A volume's snapshot keeps its charge when it moves, and needs its pool on the other node.
func TestVolumeSnapshot_IsChargedWhatItUses(t *testing.T) {
	w := twins(t)
	ssd := w.sizedPool("ssd", 100, "", first, "n2")
	w.hasSized("v", "ssd", 90)
	w.do(&CreateVolumeSnapshot{Force: true, Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}})
	w.refuse(&ChargeVolumeSnapshot{ID: "s", Node: first, UsedBytes: 11 << 30}, NoRoom, "in pool ssd")
	w.refuse(&ChargeVolumeSnapshot{ID: "s", Node: "n2"}, Stale, "moved")
	w.do(&ChargeVolumeSnapshot{ID: "s", Node: first, UsedBytes: 7 << 30})
	w.do(&ReportVolumes{Node: first, Snapshots: []SnapshotReport{{ID: "s", Generation: 1, Format: "raw"}}})
	w.wantAllocated(ssd, first, 97)
	w.refuse(&MoveSnapshot{ID: "s", Node: "n3"}, NoRoom, "no usable pool ssd")
	w.do(&MoveSnapshot{ID: "s", Node: "n2"})
	w.wantAllocated(ssd, "n2", 7)
}

// A named pool is counted exactly as the default pool is, which the other property tests compare with
// an oracle. Two clusters get the same random commands, and one has all its volumes in a pool.
func TestPoolSpace_AddsUpAsTheDefaultPoolDoes(t *testing.T) {
	testenv.NotWithRace(t)
	var starts [2]bytes.Buffer
	for i, pool := range []string{DefaultVolumeType, "ssd"} {
		w := twins(t)
		w.sizedPool("ssd", 1000, "", first, "n2", "n3")
		for _, node := range []NodeID{first, "n2", "n3"} {
			w.editNode(node, func(n *Node) { n.Capacity.DiskGiB = 1000 })
			w.do(emptyPool(BackendLocal, node, 1000, ""))
		}
		w.hasSized("v1", pool, 4)
		w.hasSized("v2", pool, 2)
		w.do(&UpdateVolume{ID: "v2", Metadata: &map[string]string{KeyReplicas: "2"}})
		w.takeServerSnapshot("a", "s")
		w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
		w.replicaIs(ReplicaCurrent)
		must(w.s.View().WriteTo(&starts[i]))
	}
	steps := 15
	if testenv.Long {
		steps = 60
	}
	rapid.Check(t, func(t *rapid.T) {
		plain, pooled := must(readState(bytes.NewReader(starts[0].Bytes()))), must(readState(bytes.NewReader(starts[1].Bytes())))
		for range steps {
			op := drawSpaceOp(t, plain.View())
			if op == nil {
				continue
			}
			entry, index := []Command{{Time: plain.View().Time() + 1e9, Op: op}}, plain.View().Index()+1
			one, two := must(plain.Apply(index, entry))[0].Err, must(pooled.Apply(index, entry))[0].Err
			if t.Logf("%T%+v: %v", op, op, one); (one == nil) != (two == nil) {
				t.Fatalf("with a pool the result is %v", two)
			}
			for n := range plain.View().Nodes() {
				own, inPool := pooled.View().Allocated(n.ID).DiskGiB, pooled.View().PoolAllocatedGiB(VolumeBackend{"ssd", PoolDir}, n.ID)
				if want := plain.View().Allocated(n.ID).DiskGiB; own+inPool != want {
					t.Fatalf("%s has %d and %d GiB allocated, want %d in all", n.ID, own, inPool, want)
				}
			}
			for file := range values(&pooled.t.orphanedFiles) {
				if file.Backend().Default() {
					t.Fatalf("the orphaned file %+v has lost its pool", file)
				}
			}
		}
		if err := pooled.View().Verify(); err != nil {
			t.Fatal(err)
		}
	})
}

// drawSpaceOp draws a command that names no volume type, or nil.
func drawSpaceOp(t *rapid.T, v *View) Op {
	in, _ := v.Instance("a")
	mishap := func(t *rapid.T, v *View) Op { return drawMishap(t, v, in) }
	draws := []func(*rapid.T, *View) Op{
		mishap, drawVolumeOp, mishap, drawVolumeReport, drawServerSnapshotOp, mishap, drawServerSnapshotWork, drawRestoreWork,
		drawVolumeOp, func(t *rapid.T, _ *View) Op { return drawDamage(t, in) },
	}
	op := draws[spread(t, v, len(draws))](t, v)
	if op == nil || slices.Contains([]Kind{new(CreateVolume).Kind(), new(UpdateVolume).Kind(), new(CloneServer).Kind()}, op.Kind()) || strings.Contains(op.Kind().String(), "Group") {
		return nil
	}
	return op
}
