package clusterapi_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A server asks for high availability. It counts as protected only when nothing keeps it from failing
// over, and its project learns each reason without the names of hosts.
func TestProtection_IsTheTrueStateAndNotTheRequest(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	n, _ := a.Local().Node(other)
	ready := n.Clone()
	ready.Host = cluster.HostFacts{Type: "fake", Ready: true}
	a.Must(&cluster.UpdateNode{Node: *ready})
	a.instance("i1", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	want := func(token string, want clusterapi.Protection) {
		t.Helper()
		var got clusterapi.Protection
		status, _, body := a.ask(http.MethodGet, "/instances/i1/protection", token, "")
		want.Instance = "i1"
		if err := json.Unmarshal([]byte(body), &got); err != nil || status != http.StatusOK || got != want {
			t.Errorf("%s gets %d %s, want %+v", token, status, body, want)
		}
	}
	unprotected := func(reason, replica string) clusterapi.Protection {
		pending := replica == "missing" || replica == "building" || strings.Contains(reason, "not confirmed")
		return clusterapi.Protection{HA: "unprotected", Reason: reason, Replica: replica, NeedsReplica: replica == "off", Pending: pending}
	}
	want("viewer", clusterapi.Protection{HA: "off", Replica: "off"})
	if status, _, _ := a.ask(http.MethodGet, "/instances/i1/protection", "other", ""); status != http.StatusNotFound {
		t.Errorf("another project gets %d", status)
	}

	a.Must(&cluster.UpdateInstance{ID: "i1", Metadata: &map[string]string{cluster.KeyHA: "true"}})
	want("admin", unprotected("its root disk is only on its node", "off"))
	a.Must(&cluster.UpdateInstance{ID: "i1", Metadata: &map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}})
	want("demo", unprotected("its root disk is only on its node", "missing"))

	in, _ := a.Local().Instance("i1")
	a.Must(&cluster.ReportInstances{Node: a.Node.ID, Reports: []cluster.InstanceReport{
		{ID: "i1", Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	a.Must(&cluster.PlaceReplica{ID: "i1", Epoch: in.Epoch, Node: other})
	want("demo", unprotected("its root disk is only on its node", "building"))

	in, _ = a.Local().Instance("i1")
	a.Must(&cluster.ReportReplica{Node: a.Node.ID, ID: "i1", Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round,
		State: cluster.ReplicaCurrent})
	voter := clusterapi.Member{Voter: true, Up: true}
	a.members = map[cluster.NodeID]clusterapi.Member{a.Node.ID: voter, other: voter}
	want("demo", unprotected("the cluster would lose its quorum with its host", "current"))
	a.members["third"] = voter
	want("demo", unprotected("no other host could take it", "current"))
	a.fates = map[cluster.InstanceID]cluster.NodeID{"i1": other}
	want("demo", unprotected("its host has not confirmed the protection yet", "current"))
	a.Must(&cluster.ProtectInstances{Node: a.Node.ID, Guards: []cluster.Protection{{ID: "i1", Epoch: in.Epoch}}})
	want("demo", clusterapi.Protection{HA: "protected", Replica: "current"})
}
