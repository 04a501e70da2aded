package clusterapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A client that sets only the long lease, as those of earlier releases do, sets it for all guests.
func TestSettings_TheShortLeaseFollowsTheLongOne(t *testing.T) {
	a := newAPI(t)
	for _, step := range [][2]string{
		{`"lease_freeze":"5s"`, "freeze 5s 6.8s"},
		{`"lease_expiry":"poweroff"`, "poweroff 12s 19.05s"},
		{`"lease_expiry":"freeze"`, "freeze 5s 6.8s"},
		{`"lease_stop":"20s"`, "freeze 20s 28.25s"},
	} {
		var got struct{ Settings clusterapi.Settings }
		a.want(http.StatusOK, "PUT", "/settings", `{"settings":{`+step[0]+`}}`, &got)
		if s := got.Settings; s.Expiry+" "+s.Freeze+" "+s.FrozenDead != step[1] {
			t.Errorf("after %s: %+v, want %s", step[0], s, step[1])
		}
	}
}

// The lease is shown with the shortest time that would be safe. A change of its parts moves that with it, unless told; what is not safe, or not
// a time, is refused, and nothing changes.
func TestSettings_AreShownAndChanged(t *testing.T) {
	a := newAPI(t)
	var got struct{ Settings clusterapi.Settings }
	a.want(http.StatusOK, "GET", "/settings", "", &got)
	if s := got.Settings; s.Stop != "12s" || s.Kill != "5s" || s.Dead != s.Least || *s.Restarts != cluster.DefaultRestarts {
		t.Fatalf("without a choice: %+v", s)
	}
	former := got.Settings.Dead
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"lease_stop":"4s","lease_kill":"2s"}}`, &got)
	if s := got.Settings; s.Stop != "4s" || s.Dead != "6.7s" || s.Least != s.Dead {
		t.Errorf("chosen: %+v", s)
	}
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"lease_dead":"9s","restarts":3}}`, nil)
	a.want(http.StatusOK, "GET", "/settings", "", &got)
	if s := got.Settings; s.Stop != "4s" || s.Dead != "9s" || *s.Restarts != 3 || s.Former != former {
		t.Errorf("chosen again: %+v", s)
	}
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"reserve_nodes":2}}`, &got)
	if s := got.Settings; *s.Reserve != 2 || *s.Restarts != 3 {
		t.Errorf("with a reserve: %+v", s)
	}
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"placement":"pack"}}`, nil)
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"restarts":3}}`, &got)
	if s := got.Settings; s.Placement != clusterapi.Pack || *s.Reserve != 2 || !a.Local().Settings().Pack {
		t.Errorf("packing: %+v", s)
	}
	if a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"placement":"spread"}}`, &got); got.Settings.Placement != clusterapi.Spread || a.Local().Settings().Pack {
		t.Errorf("spreading again: %+v", got.Settings)
	}
	for _, defaults := range []string{clusterapi.NeutronDefaults, clusterapi.FlatDefaults} {
		a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"network_defaults":"`+defaults+`"}}`, nil)
		if a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"restarts":3}}`, &got); got.Settings.NetworkDefaults != defaults {
			t.Errorf("the network defaults are %q, want %q", got.Settings.NetworkDefaults, defaults)
		}
	}
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"custom_sizes":true,"custom_max_disk_gib":50}}`, nil)
	if a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"restarts":3}}`, &got); !*got.Settings.CustomSizes || *got.Settings.CustomDiskGiB != 50 {
		t.Errorf("the settings for custom sizes are %+v", a.Local().Settings().CustomSizes)
	}
	a.refused(http.StatusBadRequest, "badRequest", "from 1 through", "PUT", "/settings", `{"settings":{"custom_max_disk_gib":0}}`)
	a.refused(http.StatusBadRequest, "badRequest", "want flat or neutron", "PUT", "/settings", `{"settings":{"network_defaults":"x"}}`)
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"tunnel_port":8472,"vni_range":"5000 : 5999"}}`, nil)
	if a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"restarts":3}}`, &got); *got.Settings.TunnelPort != 8472 || got.Settings.VNIRange != "5000-5999" {
		t.Errorf("the tunnel settings are %+v", got.Settings)
	}
	for _, bad := range []string{`"tunnel_port":0`, `"tunnel_port":65536`, `"vni_range":"7"`, `"vni_range":"0-9"`, `"vni_range":"9-8"`, `"vni_range":"1-16777215"`} {
		a.refused(http.StatusBadRequest, "badRequest", "from 1 through", "PUT", "/settings", `{"settings":{`+bad+`}}`)
	}
	var check clusterapi.Check
	if a.want(http.StatusOK, "GET", "/check", "", &check); check.Reserve.Nodes != 2 || check.Reserve.Kept {
		t.Errorf("the check says %+v", check.Reserve)
	}
	var one struct{ Node clusterapi.Node }
	a.want(http.StatusOK, "GET", "/nodes/node-1", "", &one)
	if l := one.Node.Terms; l.Stop != "4s" || l.Kill != "2s" || l.Dead != "9s" || !strings.HasSuffix(l.Formula, "= 6.7s") {
		t.Errorf("a node's lease is %+v", l)
	}
	before := a.Local().Settings()
	for body, words := range map[string]string{
		`{"settings":{"lease_dead":"5s"}}`:    "lease-dead must be at least",
		`{"settings":{"lease_stop":"2.9s"}}`:  "a leader election can take that long",
		`{"settings":{"lease_kill":"soon"}}`:  "want a duration such as 12s",
		`{"settings":{"lease_stop":"-5s"}}`:   "want a duration such as 12s",
		`{"settings":{"lease_freeze":"1s"}}`:  "at least 3s",
		`{"settings":{"lease_expiry":"off"}}`: "want freeze or poweroff",
		`{"settings":{"restarts":-1}}`:        "restarts",
		`{"settings":{"reserve_nodes":-1}}`:   "reserve failover capacity for",
		`{"settings":{"reserve_nodes":101}}`:  "reserve failover capacity for",
		`{"settings":{"lease_dead":"24h"}}`:   "at most",
		`{"settings":{"lease":"5s"}}`:         "lease",
		`{"settings":{"placement":"random"}}`: "want spread or pack",
	} {
		a.refused(http.StatusBadRequest, "badRequest", words, "PUT", "/settings", body)
	}
	if now := a.Local().Settings(); now != before {
		t.Errorf("what was refused changed them: %+v", now)
	}
}

// An operator's word is taken of a node that does not answer, and of no other.
func TestConfirmDead_OnlyOfASilentNode(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	a.refused(http.StatusConflict, "conflictingRequest", "Power it off first", "POST", "/nodes/node-1/confirm-dead", "")
	a.members[other] = clusterapi.Member{Up: true}
	a.refused(http.StatusConflict, "conflictingRequest", "Power it off first", "POST", "/nodes/node-0/confirm-dead", "")
	a.refused(http.StatusNotFound, "itemNotFound", "none", "POST", "/nodes/none/confirm-dead", "")
	a.members[other] = clusterapi.Member{SilentFor: time.Second}
	a.want(http.StatusNoContent, "POST", "/nodes/node-0/confirm-dead", "", nil)
	var one struct{ Node clusterapi.Node }
	a.want(http.StatusOK, "GET", "/nodes/node-0", "", &one)
	if n := one.Node; n.Status != "lost" || n.Lost == nil || !n.Lost.Confirmed {
		t.Errorf("the node is %+v", n)
	}
	a.refused(http.StatusConflict, "conflictingRequest", "already", "POST", "/nodes/node-0/confirm-dead", "")
}

// Root on a node needs no token for it.
func TestConfirmDead_OverTheLocalSocket(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	a.members[other] = clusterapi.Member{SilentFor: time.Second}
	w := httptest.NewRecorder()
	clusterapi.LocalRouter(a.config()).ServeHTTP(w, httptest.NewRequest("POST", "http://node/cluster/v1/nodes/node-0/confirm-dead", nil))
	n, _ := a.Local().Node(other)
	if w.Code != http.StatusNoContent || n.Lost == nil || !n.Lost.Confirmed {
		t.Errorf("%d %s: the node is %+v", w.Code, w.Body, n)
	}
}

// Without its only other node a cluster of two cannot agree, and an instance that asks to be started elsewhere is tied to its disk.
func TestCheck_SaysWhatALossWouldMean(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	a.members[a.Node.ID] = clusterapi.Member{Voter: true, Up: true}
	a.members[other] = clusterapi.Member{Voter: true, Up: true}
	a.instance("i1", a.Node.ID, nil)
	a.instance("i2", a.Node.ID, nil)
	wish := map[string]string{cluster.KeyHA: "true"}
	a.Must(&cluster.UpdateInstance{ID: "i2", Metadata: &wish})
	a.instance("i3", a.Node.ID, nil)
	a.fates = map[cluster.InstanceID]cluster.NodeID{}
	var got struct{ Nodes []clusterapi.Forecast }
	a.want(http.StatusOK, "GET", "/check", "", &got)
	if len(got.Nodes) != 2 || got.Nodes[1].Node != "node-1" {
		t.Fatalf("got %+v", got.Nodes)
	}
	f := got.Nodes[1]
	if f.Quorum || f.Waiting != 2 || f.Restarted != 0 || !slices.Equal(f.CannotFailOver.First, []string{"i2: its root disk is only on its node"}) {
		t.Errorf("without node-1: %+v", f)
	}
	a.Must(&cluster.ResetInstance{ID: "i2", State: cluster.VMError})
	a.want(http.StatusOK, "GET", "/check", "", &got)
	if f := got.Nodes[1]; !slices.Equal(f.CannotFailOver.First, []string{"i2: it is in error"}) {
		t.Errorf("with an instance in error: %+v", f)
	}
	a.instance("i4", a.Node.ID, nil)
	a.replicate("i3", other)
	a.replicate("i4", other)
	a.fates = map[cluster.InstanceID]cluster.NodeID{"i4": other, "i3": ""}
	a.want(http.StatusOK, "GET", "/check", "", &got)
	if f := got.Nodes[1]; f.Restarted != 1 || !slices.Equal(f.NoCapacity.First, []string{"i3"}) || f.Waiting != 1 {
		t.Errorf("with fates: %+v", f)
	}
}

// replicate gives an instance HA and a current replica.
func (a *api) replicate(id cluster.InstanceID, on cluster.NodeID) {
	a.t.Helper()
	if n, _ := a.Local().Node(on); !n.Host.Ready {
		ready := *n
		ready.Host = cluster.HostFacts{Type: "fake", Ready: true}
		a.Must(&cluster.UpdateNode{Node: ready})
	}
	a.reportRunning(id)
	a.Must(&cluster.UpdateInstance{ID: id, Metadata: &map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}})
	a.Must(&cluster.PlaceReplica{ID: id, Epoch: 1, Node: on})
	in, _ := a.Local().Instance(id)
	a.Must(&cluster.ReportReplica{Node: in.Node, ID: id, Epoch: 1, Replica: in.Replica.Epoch, Round: 1, State: cluster.ReplicaCurrent})
}

// All that would be lost are counted, also when they are too many to be named.
func TestCheck_CountsWhatItDoesNotName(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	a.members[other] = clusterapi.Member{Voter: true, Up: true}
	a.fates = map[cluster.InstanceID]cluster.NodeID{}
	wish := map[string]string{cluster.KeyHA: "true"}
	a.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: a.Projs["demo"], Limits: map[cluster.QuotaName]int64{cluster.QuotaInstances: -1, cluster.QuotaCores: -1, cluster.QuotaRAM: -1}}})
	const many = 60
	for i := range 2 * many {
		id := cluster.InstanceID(fmt.Sprintf("i%03d", i))
		a.instance(id, a.Node.ID, nil)
		a.Must(&cluster.UpdateInstance{ID: id, Metadata: &wish})
		if i < many {
			a.replicate(id, other)
			a.fates[id] = ""
		}
	}
	var got struct{ Nodes []clusterapi.Forecast }
	a.want(http.StatusOK, "GET", "/check", "", &got)
	f := got.Nodes[1]
	if f.NoCapacity.Count != many || f.CannotFailOver.Count != many || f.Waiting != 0 || len(f.NoCapacity.First) >= many || len(f.CannotFailOver.First) >= many {
		t.Errorf("without %s: %d without room, %d tied, %d waiting; %d and %d are named", f.Node, f.NoCapacity.Count, f.CannotFailOver.Count, f.Waiting, len(f.NoCapacity.First), len(f.CannotFailOver.First))
	}
}

// The setting shows which node the encryption waits for.
func TestSettings_ShowTheProgressOfEncryption(t *testing.T) {
	a := newAPI(t)
	var got struct{ Settings clusterapi.Settings }
	a.refused(http.StatusBadRequest, "badRequest", "want on or off", "PUT", "/settings", `{"settings":{"tunnel_encryption":"maybe"}}`)
	a.refused(http.StatusBadRequest, "badRequest", "at least 1m", "PUT", "/settings", `{"settings":{"tunnel_key_lifetime":"59s"}}`)
	node := a.Node
	node.Host.Network.Ready = true
	a.Must(&cluster.UpdateNode{Node: node})
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"tunnel_encryption":"On"}}`, nil)
	for step, want := range []string{"being turned on; waiting for node-1", "being turned on; waiting for node-1", "private networks are encrypted between nodes; waiting"} {
		a.Must(&cluster.AdvanceTunnelEncryption{After: uint64(step), Secret: make([]byte, cluster.TunnelSecretLength)})
		if a.want(http.StatusOK, "GET", "/settings", "", &got); !strings.HasPrefix(got.Settings.TunnelEncryptionStatus.Summary, want) {
			t.Errorf("step %d is shown as %+v", step+1, got.Settings.TunnelEncryptionStatus)
		}
		node.Host.Network.EncryptionStep++
		a.Must(&cluster.UpdateNode{Node: node})
	}
}

// The plain tunnels of an upgraded cluster are a problem that names what is missing, until somebody chooses.
func TestStatus_ReportsPendingEncryption(t *testing.T) {
	a := newAPI(t)
	node := a.Node
	node.Host.Network.Ready = true
	a.Must(&cluster.UpdateNode{Node: node})
	a.Must(&cluster.PutNetwork{Network: cluster.Network{ID: "private", Project: a.Projs["demo"], Type: cluster.NetworkVXLAN, MTU: 1450}})
	a.Must(&cluster.AdvanceTunnelEncryption{Secret: make([]byte, cluster.TunnelSecretLength)})
	a.saysAs("admin", 200, "GET /status", "", "40 bytes larger, or no private network has an MTU above 1410")
	node.Host.Network.MTU = 1540
	a.Must(&cluster.UpdateNode{Node: node})
	a.saysAs("admin", 200, "GET /status", "", "once the encrypted probes of node-1 are answered")
	a.want(http.StatusOK, "PUT", "/settings", `{"settings":{"tunnel_encryption":"off"}}`, nil)
	if text := a.as("admin", 200, "GET /status", ""); strings.Contains(text, "tunnels_not_encrypted") {
		t.Errorf("plain text was chosen, and the status is %s", text)
	}
}
