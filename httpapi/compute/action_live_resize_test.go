package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func (l *lab) liveResize(id cluster.InstanceID, ref string) *answer {
	l.t.Helper()
	return l.act("demo", "2.1", id, object{"liveResize": object{"flavorRef": ref}})
}

func (l *lab) growingServer(metadata object) cluster.InstanceID {
	l.t.Helper()
	l.allowCustomSizes(1 << 20)
	metadata[cluster.KeyHotAdd] = "true"
	return l.server("demo", "s", object{"flavorRef": "custom-2c-128m-2g", "metadata": metadata})
}

// A live resize only grows a server, within its maximums, the quota and the host's capacity.
func TestLiveResize_RefusesWhatCannotBeDone(t *testing.T) {
	l := newLab(t)
	id := l.growingServer(object{})
	l.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "swap", Name: "swap", VCPUs: 2, MemoryMiB: 256, DiskGiB: 2, SwapMiB: 16}})
	for ref, why := range map[string]string{
		"custom-1c": "cannot remove", "custom-64m": "cannot remove", "custom-1g": "cannot shrink", "swap": "cannot change",
		"custom-9c": "at most 8 vCPUs", "custom-8196m": "at most 8192 MiB", "custom-129m": "multiples of 4 MiB",
	} {
		l.liveResize(id, ref).fails(400, why)
	}
	l.liveResize(id, "custom-999999g").fails(409, "host has no capacity")
	l.do("admin", "", "PUT", "/os-quota-sets/"+string(l.Projs["demo"]), object{"quota_set": object{"cores": 3}}).want(200)
	l.liveResize(id, "custom-4c").fails(403, "Quota exceeded")

	small := l.server("demo", "small", nil)
	l.liveResize(small, "custom-128m").fails(400, "kilonova:hot_add=true")
	l.liveResize(small, "custom-2g").want(202) // Any server's disk can grow.
	l.liveResize(small, "custom-3g").fails(409, "task_state resize_live")
}

// The guest takes a part of the new memory and does not return it. The server is charged for that part.
// The next live resize succeeds, and neither moves the maximums.
func TestLiveResize_EndsWithWhatTheGuestHas(t *testing.T) {
	l := newLab(t)
	id := l.growingServer(object{})
	limit := l.instance(id).Spec.Hardware().HotAdd
	check := func(flavor, status string, ram float64) {
		t.Helper()
		a, in := l.do("demo", "2.1", "GET", "/servers/"+string(id), nil), l.instance(id)
		used := l.do("demo", "", "GET", "/limits", nil).at("limits", "absolute", "totalRAMUsed")
		if a.text("server", "flavor", "id") != flavor || a.text("server", "status") != status || used != ram {
			t.Errorf("want %s and %s with %v MiB charged, got %v MiB and %s", flavor, status, ram, used, a.body)
		}
		if got := in.Spec.Hardware().HotAdd; got != limit || (in.Mode.GrowsFrom != nil) != (status == "RESIZE") {
			t.Errorf("the maximums are %+v, and the server grows from %+v", got, in.Mode.GrowsFrom)
		}
	}
	decline := func(generation uint64, memoryMiB int64) {
		l.Must(&cluster.DeclineLiveResize{Node: l.Node.ID, ID: id, Generation: generation, Reason: "refused",
			Has: cluster.GuestSize{VCPUs: 2, MemoryMiB: memoryMiB}})
	}
	l.liveResize(id, "custom-4c-512m-3g").want(202)
	decline(l.instance(id).Generation-1, 128)
	check("custom-4c-512m-3g", "RESIZE", 512)
	decline(l.instance(id).Generation, 192)
	check("custom-2c-192m-2g", "ACTIVE", 192)
	if got := l.do("demo", "", "GET", "/servers/"+string(id)+"/os-instance-actions", nil).text("instanceActions", 0, "message"); got != "Error" {
		t.Errorf("the action's message is %q", got)
	}
	l.liveResize(id, "custom-4c-512m-3g").want(202)
	l.report(id, cluster.InstanceReport{Power: cluster.PowerRunning})
	check("custom-4c-512m-3g", "ACTIVE", 512)
}

// A replica stays current while memory is added. While the disk grows, none is current or placed.
func TestLiveResize_OfTheDiskMakesTheReplicaStale(t *testing.T) {
	l := newLab(t)
	other := l.addNode("node-2", "127.0.0.2")
	id := l.growingServer(object{cluster.KeyReplicas: "2"})
	epoch := l.instance(id).Epoch
	l.Must(&cluster.PlaceReplica{ID: id, Epoch: epoch, Node: other.ID})
	r := l.instance(id).Replica
	l.Must(&cluster.ReportReplica{Node: l.Node.ID, ID: id, Epoch: epoch, Replica: r.Epoch, Round: r.Round, State: cluster.ReplicaCurrent})
	l.liveResize(id, "custom-256m").want(202)
	l.report(id, cluster.InstanceReport{Power: cluster.PowerRunning})
	if l.instance(id).CurrentReplica() == nil {
		t.Fatal("new memory made the replica stale")
	}
	lacking := func() (n int) {
		for range l.Local().InstancesLackingReplica() {
			n++
		}
		return n
	}
	l.liveResize(id, "custom-3g").want(202)
	if r := l.instance(id).Replica; r.State != cluster.ReplicaStale || lacking() != 0 {
		t.Errorf("while the disk grows, the replica is %+v and %d servers wait for one", r, lacking())
	}
	if l.report(id, cluster.InstanceReport{Power: cluster.PowerRunning}); lacking() != 1 {
		t.Error("the server gets no new replica")
	}
}

// A root disk in a volume is extended when the rest of the resize has succeeded.
func TestLiveResize_ExtendsTheFlavorRootLast(t *testing.T) {
	l := newLab(t)
	l.AllowPlainVolumeKeys()
	l.rootVolumeFlavor("two", 2, "local-encrypted")
	l.rootVolumeFlavor("three", 3, "local-encrypted")
	id := l.server("demo", "s", object{"flavorRef": "two"})
	l.settle()
	l.liveResize(id, "three").want(202)
	during, _ := l.bootVolume(id)
	l.report(id, cluster.InstanceReport{Power: cluster.PowerRunning})
	if after, _ := l.bootVolume(id); during.SizeGiB != 2 || after.SizeGiB != 3 {
		t.Errorf("the volume has %d GiB during the resize, and %d GiB after it", during.SizeGiB, after.SizeGiB)
	}
}
