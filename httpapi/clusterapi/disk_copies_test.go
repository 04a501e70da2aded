package clusterapi_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// replicated creates the instance i3, which has a current replica on another node.
func (a *api) replicated(other cluster.NodeID) string {
	n, _ := a.Local().Node(other)
	ready := n.Clone()
	ready.Host = cluster.HostFacts{Type: "fake", Ready: true}
	a.Must(&cluster.UpdateNode{Node: *ready})
	a.instance("i3", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.Must(&cluster.UpdateInstance{ID: "i3", Metadata: &map[string]string{cluster.KeyReplicas: "2"}})
	a.reportRunning("i3")
	a.Must(&cluster.PlaceReplica{ID: "i3", Epoch: 1, Node: other})
	in, _ := a.Local().Instance("i3")
	a.Must(&cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: 1, Replica: in.Replica.Epoch, Round: 1, State: cluster.ReplicaCurrent})
	return "i3"
}

// damaged is replicated with a damaged disk.
func (a *api) damaged(other cluster.NodeID) string {
	a.replicated(other)
	in, _ := a.Local().Instance("i3")
	a.Must(&cluster.ReportDiskDamage{Node: in.Node, ID: in.ID, Epoch: 1, Generation: in.Generation, Note: "it is bad"})
	return "i3"
}

// A damaged disk shows in the list of copies and in the cluster's check. The operator chooses it all
// the same, and the replica becomes a pinned copy.
func TestCopies_AreListedAndChosen(t *testing.T) {
	a := newAPI(t)
	path := "/instances/" + a.damaged(a.second())
	var got clusterapi.DiskCopies
	a.want(http.StatusOK, "GET", path+"/copies", "", &got)
	if c := got.Copies; len(c) != 2 || c[0].State != "damaged" || c[0].Note != "it is bad" || c[1].ID != "replica" || c[1].State != "current" {
		t.Fatalf("the copies are %+v", c)
	}
	var check clusterapi.Check
	if a.want(http.StatusOK, "GET", "/check", "", &check); check.Damaged.Count != 1 {
		t.Errorf("the check has %+v", check.Damaged)
	}
	for body, status := range map[string]int{`{}`: 400, `{"copy":"0"}`: 400, `{"copy":"newest"}`: 400, `{"copy":"7"}`: 404} {
		a.want(status, "POST", path+"/recover", body, nil)
	}
	a.want(http.StatusBadRequest, "DELETE", path+"/copies/replica", "", nil)
	a.want(http.StatusNoContent, "POST", path+"/recover", `{"copy":"primary"}`, nil)
	a.want(http.StatusOK, "GET", path+"/copies", "", &got)
	if c := got.Copies; len(c) != 2 || c[0].State != "current" || c[1].ID != "1" || !c[1].Pinned || c[1].Node != "node-0" {
		t.Errorf("the copies are %+v", c)
	}
}

// exchangeVolumeCopies moves a volume to another node, and recovers it from the source's file.
func (e *exchanges) exchangeVolumeCopies(to cluster.NodeID) {
	id := cluster.VolumeID(rest.NewUUID())
	generation := func() uint64 { v, _ := e.Local().Volume(id); return v.Generation }
	e.Must(&cluster.ScheduleVolume{Volume: cluster.Volume{ID: id, Project: e.Projs["demo"], User: e.Users["demo"], SizeGiB: 1, Type: "local"},
		Hints: cluster.VolumeHints{Instance: "i3"}})
	e.Must(&cluster.ReportVolumes{Node: e.Node.ID, Volumes: []cluster.VolumeReport{{ID: id, Generation: generation(), SizeGiB: 1}}})
	e.Must(&cluster.MoveVolume{ID: id, Node: to})
	e.Must(&cluster.ReportVolumes{Node: to, Volumes: []cluster.VolumeReport{{ID: id, Generation: generation(), Came: 1}}})
	path := "/volumes/" + string(id)
	e.do("GET "+path+"/copies", "")
	e.do("POST "+path+"/recover", `{"copy":"1"}`)
	e.Must(&cluster.FinishVolumeRecovery{Node: e.Node.ID, Copy: 1, Place: 2})
	e.do("DELETE "+path+"/copies/1", "")
}

// The file of a server's volume is lost. Both lists of copies, the status and the check agree, until an
// operator accepts the file.
func TestCopies_EveryReportNamesALostVolume(t *testing.T) {
	a := newAPI(t)
	a.instance("i3", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning("i3")
	id := cluster.VolumeID(rest.NewUUID())
	volume := func() *cluster.Volume { v, _ := a.Local().Volume(id); return v }
	a.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Name: "data", Project: a.Projs["demo"], User: a.Users["demo"], SizeGiB: 1, Type: "local"}})
	a.Must(&cluster.AttachVolume{Volume: id, Attachment: cluster.Attachment{ID: "at", Instance: "i3"}})
	a.Must(&cluster.ReportVolumes{Node: a.Node.ID, Volumes: []cluster.VolumeReport{{ID: id, Generation: volume().Generation, SizeGiB: 1}},
		Attachments: []cluster.AttachmentReport{{Volume: id, Instance: "i3", Epoch: 1, Attached: true}}})
	reports := func(state string, lost int) {
		t.Helper()
		for _, path := range []string{"/instances/i3", "/volumes/" + string(id)} {
			var got clusterapi.DiskCopies
			if a.want(http.StatusOK, "GET", path+"/copies", "", &got); got.Copies[0].State != state || (got.Problem != "") != (lost > 0) {
				t.Errorf("%s has the copies %+v", path, got)
			}
		}
		var check clusterapi.Check
		var res struct{ Status clusterapi.Status }
		a.want(http.StatusOK, "GET", "/check", "", &check)
		a.want(http.StatusOK, "GET", "/status", "", &res)
		named := slices.ContainsFunc(res.Status.Checks, func(c clusterapi.StatusCheck) bool { return c.Name == "volumes" && c.Level == "problem" })
		if check.LostVolumes.Count != lost || named != (lost > 0) {
			t.Errorf("the check has %+v, and the status %+v", check.LostVolumes, res.Status.Checks)
		}
	}
	a.Must(&cluster.ReportLostCopy{At: volume().File.At(), Volume: id, Note: "its pool has gone back"})
	reports("damaged", 1)
	a.saysAs("admin", 200, "GET /volumes/"+string(id)+"/copies", "", "The copy on node-1 is lost")
	if got := rest.MessageFor(a.Local(), false, volume().Fault); !strings.HasPrefix(got, "The copy on a host is lost") {
		t.Errorf("a member reads %q", got)
	}
	a.want(http.StatusNoContent, "POST", "/volumes/"+string(id)+"/recover", `{"copy":"primary"}`, nil)
	reports("current", 0)
}
