package clusterapi_test

import (
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// An instance asks for a copy of its disk. Until it has one there is none to be shown; then its place and its state are.
func TestReplica_IsShownWithItsState(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	n0, _ := a.Local().Node(other)
	ready := n0.Clone()
	ready.Host = cluster.HostFacts{Type: "fake", Ready: true}
	a.Must(&cluster.UpdateNode{Node: *ready})
	a.instance("i1", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	var c clusterapi.Copies
	a.want(http.StatusOK, "GET", "/instances/i1/replica", "", &c)
	if c.Asked || c.Replica != nil {
		t.Errorf("nobody asks, and it has %+v", c)
	}
	a.Must(&cluster.UpdateInstance{ID: "i1", Metadata: &map[string]string{cluster.KeyReplicas: "2"}})
	in, _ := a.Local().Instance("i1")
	a.Must(&cluster.ReportInstances{Node: a.Node.ID, Reports: []cluster.InstanceReport{{ID: "i1", Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	a.Must(&cluster.PlaceReplica{ID: "i1", Epoch: in.Epoch, Node: other})
	a.want(http.StatusOK, "GET", "/instances/i1/replica", "", &c)
	if !c.Asked || c.Replica == nil || c.Replica.Node != "node-0" || c.Replica.State != cluster.ReplicaBuilding || c.Replica.DiskGiB != 3 {
		t.Fatalf("it has %+v, %+v", c, c.Replica)
	}
	in, _ = a.Local().Instance("i1")
	a.Must(&cluster.ReportReplicaBuild{Node: a.Node.ID, ID: "i1", Replica: in.Replica.Epoch, Progress: cluster.BuildProgress{Total: 400, Left: 300, BytesPerSecond: 2}})
	a.want(http.StatusOK, "GET", "/instances/i1/replica", "", &c)
	if b := c.Replica.Build; b == nil || *b != (clusterapi.ReplicaBuild{Percent: 25, BytesLeft: 300, BytesPerSecond: 2, SecondsLeft: 150}) {
		t.Errorf("its build is %+v", b)
	}
	a.Must(&cluster.ReportReplica{Node: a.Node.ID, ID: "i1", Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: cluster.ReplicaCurrent})
	var n struct{ Node clusterapi.Node }
	a.want(http.StatusOK, "GET", "/nodes/node-1", "", &n)
	if n.Node.Replicated != 1 {
		t.Errorf("its node says %+v", n)
	}
	a.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: "v1", Project: a.Projs["demo"], User: a.Users["demo"], SizeGiB: 1, Type: "local",
		Metadata: map[string]string{cluster.KeyReplicas: "2"}}})
	a.Must(&cluster.UploadVolume{ID: "v1", Node: a.Node.ID, Image: cluster.Image{ID: "image-1", Owner: a.Projs["demo"], Name: "u", Status: cluster.ImageSaving,
		Visibility: cluster.Private, Format: cluster.ImageFormat{Disk: "raw", Container: "bare"}}})
	a.Must(&cluster.ReportVolumes{Node: a.Node.ID, Volumes: []cluster.VolumeReport{{ID: "v1", SizeGiB: 1}, {ID: "v1", Generation: 2, Uploaded: true}}})
	a.Must(&cluster.CopyVolume{ID: "v1", Node: other})
	a.fates = map[cluster.InstanceID]cluster.NodeID{}
	var check clusterapi.Check
	a.want(http.StatusOK, "GET", "/check", "", &check)
	if r := check.Replicas; r.Asked != 1 || r.Current != 1 || check.Nodes[0].Replicas != 1 || check.Nodes[1].Replicas != 0 {
		t.Errorf("the check counts %+v", check)
	}
	if v := check.Volumes; v.Asked != 1 || v.Copied != 0 {
		t.Errorf("the copy of a volume is being made, and the check counts %+v", v)
	}
	a.Must(&cluster.ReportVolumes{Node: other, Volumes: []cluster.VolumeReport{{ID: "v1", Copied: 1, SizeGiB: 1}}})
	a.want(http.StatusOK, "GET", "/check", "", &check)
	if v := check.Volumes; v.Copied != 1 {
		t.Errorf("the copy of a volume is there, and the check counts %+v", v)
	}
	if v1, _ := a.Local().Volume("v1"); !a.Local().VolumeOutlives(v1) {
		t.Error("the volume is lost with its node")
	}
	a.Must(&cluster.SetNodeService{ID: other, Service: cluster.ServiceState{ForcedDown: true}})
	a.want(http.StatusOK, "GET", "/check", "", &check)
	if v := check.Volumes; v.Asked != 1 || v.Copied != 0 {
		t.Errorf("the node that has the copy of a volume is down, and the check counts %+v", v)
	}
	if v1, _ := a.Local().Volume("v1"); a.Local().VolumeOutlives(v1) {
		t.Error("the volume outlives both its nodes")
	}
	a.Must(&cluster.SetNodeService{ID: other})
	v1, _ := a.Local().Volume("v1")
	a.Must(&cluster.ReportVolumes{Node: other, Volumes: []cluster.VolumeReport{{ID: "v1", Generation: v1.Generation, Error: "the disk is broken"}}})
	a.want(http.StatusOK, "GET", "/check", "", &check)
	if v := check.Volumes.Failed; v.Count != 1 || v.First[0] != "v1: the disk is broken" {
		t.Errorf("the copy of a volume could not be made larger, and the check says %+v", v)
	}
	a.refused(http.StatusNotFound, "itemNotFound", "Instance nope could not be found.", "GET", "/instances/nope/replica", "")
}
