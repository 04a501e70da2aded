package clusterapi_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// WithoutNodes implements health.ZonePlacer.
func (a *api) WithoutNodes(lost []cluster.NodeID) map[cluster.InstanceID]cluster.NodeID {
	fates := maps.Clone(a.fates)
	maps.DeleteFunc(fates, func(_ cluster.InstanceID, to cluster.NodeID) bool { return slices.Contains(lost, to) })
	return fates
}

// NoPlaceInOtherZone implements health.ZonePlacer.
func (a *api) NoPlaceInOtherZone(*cluster.Instance) string { return a.crowded }

func (a *api) enrolIn(id cluster.NodeID, address, zone string, witness bool) {
	token := cluster.JoinToken{ID: cluster.TokenID(id), Hash: cluster.Hash{2}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}
	a.Must(&cluster.PutJoinToken{Token: token})
	n := cluster.Node{ID: id, Name: string(id), Address: address, Zone: zone, Voter: cluster.VoterAuto, Commands: cluster.CommandVersion, Witness: witness}
	if !witness {
		n.Capacity, n.Host = a.Node.Capacity, cluster.HostFacts{Type: "fake", Ready: true}
	}
	a.Must(&cluster.EnrolNode{Token: token.ID, Secret: token.Hash, Node: n})
	a.members[id] = clusterapi.Member{Voter: true, InRaft: true, Up: true}
}

// replicateTo gives the server a current replica on a node, and confirms its protection.
func (a *api) replicateTo(node cluster.NodeID) {
	web := func() *cluster.Instance { in, _ := a.Local().Instance(webID); return in }
	op := &cluster.PlaceReplica{ID: webID, Epoch: web().Epoch, Node: node, Whole: true}
	if r := web().Replica; r != nil {
		op.Was = r.Epoch
		a.Must(&cluster.ReportReplica{Node: a.Node.ID, ID: webID, Epoch: op.Epoch, Replica: r.Epoch, State: cluster.ReplicaStale})
	}
	a.Must(op)
	a.Must(&cluster.ReportReplica{Node: a.Node.ID, ID: webID, Epoch: op.Epoch, Replica: web().Replica.Epoch, Round: web().Replica.Round, State: cluster.ReplicaCurrent})
	a.Must(&cluster.ProtectInstances{Node: a.Node.ID, Guards: []cluster.Protection{{ID: webID, Epoch: op.Epoch}}})
	a.fates = map[cluster.InstanceID]cluster.NodeID{webID: node}
}

// zoneFindings checks the server's outcome and the codes of the checks of zones, and returns their texts.
func (a *api) zoneFindings(token, outcome, want string) (s clusterapi.Status, texts string) {
	a.t.Helper()
	var res struct{ Status clusterapi.Status }
	if err := json.Unmarshal([]byte(a.as(token, 200, "GET /status", "")), &res); err != nil {
		a.t.Fatal(err)
	}
	var got []string
	for _, c := range res.Status.Checks {
		if c.Name == "zones" {
			got, texts = append(got, strings.TrimSuffix(c.Level+":"+c.Code, ":")), texts+c.Text+c.Cure
		}
	}
	if s = res.Status; strings.Join(got, " ") != want || s.Servers[0].ZoneLoss.Outcome != outcome {
		a.t.Fatalf("the findings are %q, want %q and the outcome %q: %+v", got, want, outcome, s)
	}
	return s, texts
}

func TestStatus_SaysWhatTheLossOfEachZoneWouldCost(t *testing.T) {
	a := newAPI(t)
	a.enrolIn("a2", "192.0.2.22", a.Local().ZoneOf(&a.Node), false)
	a.enrolIn("w", "192.0.2.23", "c", true)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	a.as("demo", 200, "PUT /instances/web/protection", `{"protection":{"ha":true}}`)
	a.replicateTo("a2")
	if s, _ := a.zoneFindings("admin", "", ""); s.Zones != nil {
		t.Errorf("the hosts are in one zone, and the status has %+v", s.Zones)
	}
	if text, _ := a.protect("root", 409, `"dir":"/nas","survive":"zone"`); !strings.Contains(text, "All hosts are in one") {
		t.Errorf("protect says %s", text)
	}

	a.enrolIn("b1", "192.0.2.24", "b", false)
	a.enrolIn("b2", "192.0.2.25", "b", false)
	s, texts := a.zoneFindings("admin", "lost", "gap:still_one_zone")
	if home := s.Zones[2]; len(s.Zones) != 3 || !home.Quorum || home.Servers["lost"] != 1 || len(home.Nodes) != 2 ||
		home.Loss != "1 server would stay down, with no backup to restore." {
		t.Errorf("the zones are %+v, and the checks say %s", s.Zones, texts)
	}
	a.saysAs("admin", 200, "PUT /settings", `{"settings":{"survive":"host"}}`, `"survive":"host"`)
	a.zoneFindings("admin", "lost", "")
	if steps, _ := a.protect("root", 200, `"dir":"/nas"`); !strings.Contains(steps, "zones:keep") {
		t.Errorf("the steps are %s", steps)
	}
	if steps, _ := a.protect("root", 200, `"survive":"zone"`); !strings.Contains(steps, "zones:add") {
		t.Errorf("the steps are %s", steps)
	}
	a.saysAs("admin", 200, "GET /settings", "", `"survive":"zone"`)
	a.saysAs("admin", 400, "PUT /settings", `{"settings":{"survive":"rack"}}`, "want auto, host or zone")

	a.crowded = "b1 short of 1 vCPU"
	if _, texts = a.zoneFindings("admin", "lost", "gap:still_one_zone"); !strings.Contains(texts, a.crowded) {
		t.Errorf("an administrator is told %s", texts)
	}
	if s, texts = a.zoneFindings("demo", "lost", "gap:still_one_zone"); strings.Contains(texts, "b1") || s.Zones[0].Nodes != nil {
		t.Errorf("a member is told %s and %+v", texts, s.Zones)
	}

	a.saysAs("admin", 200, "GET /status", "", "reserved for the loss of 1 host.")

	a.replicateTo("b1")
	a.zoneFindings("admin", "failover", "ok")
	a.saysAs("admin", 200, "GET /status", "", "reserved for the loss of 1 host or of a zone.")
	a.saysAs("admin", 200, "GET /check", "", "1 server would restart in another zone")
	a.fates[webID] = "a2"
	a.zoneFindings("admin", "intact", "gap:zone_full")

	a.fates[webID], a.members["w"] = "b1", clusterapi.Member{Voter: true}
	if s, texts = a.zoneFindings("admin", "intact", "gap:zone_quorum gap:zone_quorum"); s.Zones[0].Quorum || !strings.Contains(texts, "The witness w is down") {
		t.Errorf("without the witness, the zones are %+v, and the checks say %s", s.Zones, texts)
	}
}
