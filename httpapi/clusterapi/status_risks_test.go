package clusterapi_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// finding returns the text of the administrator's finding with a code, or "".
func (a *api) finding(code string) string {
	for _, c := range read[struct{ Status clusterapi.Status }](a, "admin", "/status").Status.Checks {
		if c.Code == code {
			return c.Text
		}
	}
	return ""
}

// A host has a server with a replica and one without. Then another host goes down.
func TestHostLoss_NamesEachOutcomeAndTheQuorum(t *testing.T) {
	a := newAPI(t)
	a.threeHosts()
	a.fates = map[cluster.InstanceID]cluster.NodeID{webID: "host2"}
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	const cache = "7d1f0c52-5a0e-4b55-9a57-0d0c5d1f6a02"
	a.instance(cache, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(cache)
	a.Must(&cluster.UpdateInstance{ID: cache, Name: new("cache")})
	a.as("demo", 200, "PUT /instances/cache/protection", `{"protection":{"disposable":true}}`)
	a.as("demo", 200, "PUT /instances/web/protection", `{"protection":{"ha":true}}`)
	a.Must(&cluster.PlaceReplica{ID: webID, Epoch: 1, Node: "host2"})
	in, _ := a.Local().Instance(webID)
	a.Must(&cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: 1, Replica: in.Replica.Epoch, Round: 1, State: cluster.ReplicaCurrent})
	a.Must(&cluster.ProtectInstances{Node: a.Node.ID, Guards: []cluster.Protection{{ID: webID, Epoch: 1}}})
	lossOf := func(node string) (clusterapi.HostLoss, string) {
		loss := read[struct{ Loss clusterapi.HostLoss }](a, "admin", "/nodes/"+node+"/loss").Loss
		var rows []string
		for _, s := range loss.Servers {
			rows = append(rows, s.Name+":"+s.Outcome+":"+s.RestartsOn)
		}
		return loss, strings.Join(rows, " ")
	}

	if loss, rows := lossOf("node-1"); rows != "cache:lost: web:failover:node-2" || !loss.Quorum || loss.Outcomes["lost"] != 1 {
		t.Errorf("the loss of node-1 is %+v", loss)
	}
	if loss, _ := lossOf("node-3"); loss.Text != "No server would go down." || a.finding("quorum_at_risk") != "" {
		t.Errorf("the loss of node-3 is %+v, and the risk %q", loss, a.finding("quorum_at_risk"))
	}
	a.as("demo", 403, "GET /nodes/node-1/loss", "")

	a.members["host3"] = clusterapi.Member{Voter: true, InRaft: true}
	if loss, rows := lossOf("node-1"); rows != "cache:lost: web:intact:" || loss.Quorum || !strings.Contains(loss.Text, "lose its quorum") {
		t.Errorf("without node-3, the loss of node-1 is %+v", loss)
	}
	if got := a.finding("quorum_at_risk"); got != "The cluster would lose its quorum with any of node-1, node-2." {
		t.Errorf("without node-3, the risk is %q", got)
	}
}

func TestStatus_WarnsAMonthBeforeTheClusterIsFull(t *testing.T) {
	a := newAPI(t)
	vcpus := float64(a.Node.Capacity.Limit().VCPUs)
	for days, warns := range map[float64]bool{20: true, 40: false} {
		history := growingCapacity{30, func(day float64) float64 { return day * vcpus / days }}
		a.reconfigure(func(c *clusterapi.Config) { c.Capacities, c.Usage = onlyVCPUs{history}, echoUsage{} })
		if got := a.finding("filling_up"); strings.HasPrefix(got, "The cluster will run out of vCPUs to allocate around 2") != warns {
			t.Errorf("%v days before it is full, the finding is %q", days, got)
		}
	}
}

// onlyVCPUs has no history of other resources.
type onlyVCPUs struct{ growingCapacity }

func (c onlyVCPUs) CapacityHistory(ctx context.Context, s clusterapi.CapacitySubject, span string) (_, _ clusterapi.Usage, _ error) {
	s.Gauges = []clusterapi.Gauge{{Name: "promised_vcpus"}}
	return c.growingCapacity.CapacityHistory(ctx, s, span)
}
