package cluster

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"pgregory.net/rapid"
)

// pickWhere draws one of the records that satisfy is. It returns false if there is none.
func pickWhere[T any](t *rapid.T, what string, all iter.Seq[*T], is func(*T) bool) (*T, bool) {
	list := slices.DeleteFunc(slices.Collect(all), func(r *T) bool { return !is(r) })
	if len(list) == 0 {
		return nil, false
	}
	return list[rapid.IntRange(0, len(list)-1).Draw(t, what)], true
}

func pickFrom[T any](t *rapid.T, what string, all iter.Seq[*T]) (*T, bool) {
	return pickWhere(t, what, all, func(*T) bool { return true })
}

func drawNode(t *rapid.T) NodeID { return pick(t, "node", first, "n2", "n3") }

func drawError(t *rapid.T) string { return pick(t, "error", "", "", "", "broken") }

// freshID returns an ID that no earlier entry of the log has used.
func freshID(v *View, prefix string) string { return fmt.Sprint(prefix, v.Index()) }

func drawBalancerOp(t *rapid.T, v *View) Op {
	id := pick(t, "load balancer", "web", "db")
	b, ok := v.LoadBalancer(LoadBalancerID(id))
	if !ok {
		o := someBalancer(id)
		o.Balancer.Project = pick(t, "project", home, home, abroad)
		if p, ok := pickFrom(t, "port", v.Ports()); ok && len(p.FixedIPs) > 0 && p.Device == "" {
			o.Balancer.KeepPort, o.Balancer.Port, o.Balancer.Address = true, p.ID, p.FixedIPs[0].Address
		}
		return o
	}
	vip, _ := v.Port(b.Port)
	moved := vip.Clone()
	moved.FixedIPs = []FixedIP{{Subnet: lan4, Address: pick(t, "address", b.Address, "10.0.0.13")}}
	put := &ChangeLoadBalancer{ID: b.ID, Attributes: &BalancerAttributes{Down: pick(t, "down", false, false, true)}}
	put.Put.Members = []BalancerMember{balancerMember(pick(t, "pool of", id, id, "web"), freshID(v, "m"), fmt.Sprint("10.0.1.", v.Index()))}
	remove := &ChangeLoadBalancer{ID: b.ID, Remove: []string{id + pick(t, "part", "-a", "-monitor", "-listener", "-pool")}}
	return pick[Op](t, "load balancer op",
		&ReportMemberHealth{ID: b.ID, Node: b.Node, Failed: []string{id + "-b", id + "-a", "other"}},
		put, &DeleteLoadBalancer{ID: b.ID, Cascade: true}, remove, &PlaceLoadBalancers{IDs: []LoadBalancerID{b.ID}},
		&FailOverLoadBalancer{ID: b.ID}, &ReportBalancerFault{ID: b.ID, Node: b.Node, Revision: b.Revision, Fault: pick(t, "fault", "", "refused")},
		pick[Op](t, "what it needs", &PutPort{Port: *moved}, &DeletePort{ID: b.Port}, &DeleteSubnet{ID: lan4},
			&DeleteNetwork{ID: lan}, &DeleteProject{ID: abroad}))
}

func drawCephPoolOp(t *rapid.T, v *View) Op {
	o := someCephPool(pick(t, "pool", "slow", "fast"))
	p, ok := v.CephPool(o.Pool.Name)
	if !ok {
		o.Pool.Namespace, o.Pool.FSID = pick(t, "namespace", "ns", ""), pick(t, "Ceph cluster", someCeph, "")
		return &AddCephPool{Pool: o.Pool, TypeID: "type-" + o.Pool.Name}
	}
	id := pick(t, "volume", "v3", "v4", "v2", "v1")
	return pick[Op](t, "pool op", poolVolume(id, p.Name), &RemoveCephPool{ID: p.ID}, &PutCephPool{Pool: *p},
		&UpdateVolume{ID: VolumeID(id), Type: p.Name}, &DeleteCephPool{ID: p.ID})
}

// drawFenceOp takes the next step of a fence, or gives a node a reason for one.
func drawFenceOp(t *rapid.T, v *View) Op {
	c, ok := pickFrom(t, "fenced", v.FencedCephClients(someCeph))
	if !ok {
		node := drawNode(t)
		c, ok = v.CephClient(someCeph, node)
		switch {
		case !ok || rapid.IntRange(0, 3).Draw(t, "moves") == 3:
			return &RecordCephAddresses{Ceph: someCeph, Node: node, Addresses: []string{"10.1.0." + pick(t, "octet", string(node[1:]), "9")}}
		case c.Problem == "":
			return &AdvanceCephFence{Ceph: someCeph, Node: node, Revision: c.Revision, Problem: CephBlocklistedWithoutFence}
		}
		return &LiftCephFence{Ceph: someCeph, Node: node}
	}
	next := map[CephFenceState]CephFenceState{CephFenceRequired: CephFenceAdding, CephFenceAdding: CephFenceActive, CephFenceActive: CephFenceAdding}
	advance := &AdvanceCephFence{Ceph: someCeph, Node: c.Node, Revision: c.Revision, To: next[c.Fence.State]}
	release := &ReleaseCephFence{Ceph: someCeph, Node: c.Node, Revision: c.Revision, Taken: c.Fence.Taken}
	switch {
	case v.Departed(c.Node):
		return pick[Op](t, "fence op", advance, &LiftCephFence{Ceph: someCeph, Node: c.Node})
	case c.Fence.State == CephFenceActive && !c.Fence.Restarted:
		return pick[Op](t, "fence op", &RestartFencedGuests{Ceph: someCeph, Node: c.Node}, release)
	case c.Fence.State == CephFenceActive, c.Fence.State == CephFenceRequired:
		return pick[Op](t, "fence op", release, advance)
	}
	return advance
}

// drawGuestReport reports that a guest is as its node was asked to make it.
func drawGuestReport(t *rapid.T, v *View) Op {
	in, ok := pickWhere(t, "instance", v.Instances(), func(in *Instance) bool { return in.Node != "" && in.Status.Task != TaskNone })
	if !ok {
		return drawVolumeReport(t, v)
	}
	r := InstanceReport{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: PowerRunning, Gone: in.Wanted == WantDeleted}
	if in.Wanted == WantOff {
		r.Power = PowerShutdown
	}
	return &ReportInstances{Node: in.Node, Reports: []InstanceReport{r}}
}

// drawDisturbance changes or removes a server, a volume or a node that exists, as users and failures
// do in the middle of a backup or a restore.
func drawDisturbance(t *rapid.T, v *View) Op {
	in, hasServer := pickFrom(t, "instance", v.Instances())
	vol, hasVolume := pickFrom(t, "volume", v.Volumes())
	if !hasServer || !hasVolume {
		return nil
	}
	by, node := By{Request: "req-op", User: root, Project: home}, drawNode(t)
	all := []Op{
		&UpdateVolume{ID: vol.ID, Status: pick(t, "status", VolumeAvailable, VolumeError, VolumeInUse)},
		&UpdateVolume{ID: vol.ID, Type: pick(t, "type", "fast", DefaultVolumeType, "local-multiattach")},
		&DeleteVolume{ID: vol.ID, Force: true, Cascade: true}, &ExtendVolume{ID: vol.ID, SizeGiB: vol.SizeGiB + 1, InUse: true},
		attach(string(vol.ID), string(in.ID)), &DetachVolume{Volume: vol.ID, Instance: in.ID}, &MoveVolume{ID: vol.ID, Node: node},
		&CreateVolumeSnapshot{Force: true, Snapshot: VolumeSnapshot{ID: "s1", Volume: vol.ID, Project: home, User: root}},
		&DeleteInstance{ID: in.ID}, &SetPower{ID: in.ID, Wanted: pick(t, "wanted", WantOff, WantOn)},
		&ResetInstance{ID: in.ID, By: by, State: pick(t, "state", VMActive, VMError)},
		&BeginMove{ID: in.ID, By: by, Operation: OperationID(freshID(v, "o")), What: pick(t, "what", OpMigrate, OpLive, OpEvacuate)},
		&LoseNode{Node: node, Term: "t1"}, &RemoveNode{ID: node, Force: true, Writers: true, Copies: rapid.Bool().Draw(t, "copies")},
	}
	return all[spread(t, v, len(all))]
}

// spread draws a number below n. rapid prefers small numbers, so the index of the log is added.
func spread(t *rapid.T, v *View, n int) int {
	return (rapid.IntRange(0, 1000).Draw(t, "choice") + int(v.Index())) % n
}

// drawServiceCommand mixes the commands of backups, load balancers and Ceph with all others.
func drawServiceCommand(t *rapid.T, v *View) Command {
	draws := []func(*rapid.T, *View) Op{
		drawBackupWork, drawRestoreWork, drawFenceOp, drawBalancerOp, drawScheduleOp, drawCatalogOp, drawNewRestore,
		drawCephPoolOp, drawTargetOp, drawGuestReport, drawNewBackup, drawVolumeReport, drawVolumeOp, drawOperationOp,
		drawBackupWork, drawRestoreWork, drawDisturbance, drawDisturbance, drawServerSnapshotOp, drawServerSnapshotWork,
	}
	if i := spread(t, v, len(draws)+3); i < len(draws) {
		if op := draws[i](t, v); op != nil {
			return Command{Time: v.Time() + 1e9, Op: op}
		}
	}
	return drawCommand(t, v)
}

// withServices returns a cluster of three nodes that reach the Ceph pool fast. The server a runs with
// the local volume v1. The server b has high availability and boots from the volume v5 in Ceph. Both,
// and the detached volume v2, have a backup on the target t.
func withServices(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.do(&PutProject{Project: Project{ID: abroad, Name: "abroad"}})
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3")
	w.cephPool("fast", first, "n2", "n3")
	for _, id := range []NodeID{first, "n2", "n3"} {
		old, _ := w.s.View().Node(id)
		n := old.Clone()
		n.Host.Network.Ready, n.Bridges = true, map[string]string{"lan": "br0"}
		w.do(&UpdateNode{Node: *n})
		w.do(&RecordCephAddresses{Ceph: someCeph, Node: id, Addresses: []string{"10.1.0." + string(id[1:])}})
	}
	w.active("a")
	w.has("v1")
	w.free("v2")
	b := create("b", "n2")
	b.Spec.Image, b.Spec.Boot.Volume, b.Spec.Metadata = "", true, map[string]string{KeyHA: "true"}
	b.Items[0].Volumes = []NewVolume{{New: &poolVolume("v5", "fast").Volume, Attachment: Attachment{ID: "at-b", Boot: true}}}
	w.do(b)
	w.made("v5")
	w.says("b", PowerRunning)
	w.do(&BeginTerm{Term: "t1", Leader: first})
	w.do(&ProtectInstances{Node: "n2", Guards: []Protection{{ID: "b", Epoch: w.instance("b").Epoch}}})
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "of-a", Server: "a"})
	w.takeBackup(&CreateBackup{ID: "of-b", Server: "b"})
	w.takeBackup(&CreateBackup{ID: "of-v2", Volume: "v2"})
	return w
}

// After each random command the state satisfies Verify and the oracle. A second replica that decodes
// the log ends in the same state, and that state can be restored. The test also checks that it reaches
// what it is for: a good part of the commands of each service must succeed.
func TestApply_KeepsItsPromisesUnderServiceCommands(t *testing.T) {
	testenv.NotWithRace(t)
	var start bytes.Buffer
	w := withServices(t)
	for _, op := range []Op{
		someBackupSchedule(ScheduledSources{Project: true}), someBalancer("web"), &CreateBackup{ID: "begun", Server: "a"},
		&AdvanceCephFence{Ceph: someCeph, Node: "n3", Revision: w.wantFence("n3", "").Revision, Problem: CephBlocklistedWithoutFence},
		&LiftCephFence{Ceph: someCeph, Node: "n3"},
	} {
		w.do(op)
	}
	w.startBackup("begun")
	must(w.s.View().WriteTo(&start))
	steps := 20
	if testenv.Long {
		steps = 150
	}
	applied, succeeded := map[Kind]int{}, map[Kind]int{}
	rapid.Check(t, func(t *rapid.T) {
		one, two := must(readState(bytes.NewReader(start.Bytes()))), must(readState(bytes.NewReader(start.Bytes())))
		apply := func(c Command) {
			before, entry := one.View(), []Command{c}
			must(two.Apply(before.Index()+1, must(DecodeEntry(must(EncodeEntry(entry))))))
			results := must(one.Apply(before.Index()+1, entry))
			t.Logf("%s %+v: %v", c.Op.Kind(), c.Op, results[0].Err)
			checkAgainstOracle(t, before, one.View(), entry, results)
			if applied[c.Op.Kind()]++; results[0].Err == nil {
				succeeded[c.Op.Kind()]++
			}
		}
		for range steps {
			apply(drawServiceCommand(t, one.View()))
		}
		apply(Command{Op: &RestoreCluster{
			From: "c1", Authority: Authority{ClusterID: "c2"}, Node: someNode("new", "192.0.2.1"),
			Project: Project{ID: "p", Name: "other"}, Admin: User{ID: "u", Name: "other"},
		}})
		if one.View().Hash() != two.View().Hash() {
			t.Fatal("the replicas differ")
		}
	})
	for service, commands := range map[string][]commandDef{
		"targets": backupTargetTables{}.commands(), "backups": backupTables{}.commands(), "restores": backupRestoreTables{}.commands(),
		"schedules": backupScheduleTables{}.commands(), "load balancers": loadBalancerTables{}.commands(),
		"Ceph": slices.Concat(cephPoolTables{}.commands(), cephClientTables{}.commands()), "server snapshots": serverSnapshotTables{}.commands(),
	} {
		all, good := 0, 0
		for _, def := range commands {
			t.Logf("%s succeeded %d of %d times", def.name, succeeded[def.kind], applied[def.kind])
			all, good = all+applied[def.kind], good+succeeded[def.kind]
		}
		if !t.Failed() && !testing.Short() && good <= all/4 { // About three quarters succeed.
			t.Errorf("only %d of %d commands for %s succeeded", good, all, service)
		}
	}
}
