package clusterapi_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// firstHostLeaves plans that the server and a copy of it leave the first host, which uses half of its disks.
type firstHostLeaves struct {
	clusterapi.DrainPlanner
	clusterapi.UsageReader
	*api
}

func (p firstHostLeaves) PlanDrain(_ *cluster.View, n *cluster.Node, _ cluster.DrainOptions) ([]cluster.DrainStep, error) {
	if n.ID != p.Node.ID {
		return nil, nil
	}
	return []cluster.DrainStep{
		{Kind: cluster.DrainServer, ID: webID, To: "host2"},
		{Kind: cluster.DrainReplica, ID: webID, To: "host3"},
		{Kind: "third_copy", ID: webID, Note: "it stays"},
	}, nil
}

func (p firstHostLeaves) Latest(context.Context) []clusterapi.NodeUsage {
	return []clusterapi.NodeUsage{{ID: p.Node.ID, DiskUsed: p.Local().Allocated(p.Node.ID).DiskGiB << 29, DiskTotal: 1 << 40}}
}

func TestEstimate_CountsTheCopiesAndNamesTheLimit(t *testing.T) {
	a, mbit := newServerOnThreeHosts(t), 0
	a.reconfigure(func(c *clusterapi.Config) {
		p := firstHostLeaves{api: a}
		c.Drains, c.Usage, c.LinkMbit = p, p, func() int { return mbit }
	})
	drain := func() clusterapi.CopyEstimate {
		type reply struct {
			Plan clusterapi.DrainPlan `json:"drain_plan"`
		}
		return read[reply](a, "admin", "/nodes/node-1/drain-plan").Plan.Estimate
	}
	in, _ := a.Local().Instance(webID)
	memory, data := in.Spec.Flavor.MemoryMiB<<20, in.Spec.Flavor.DiskGiB<<29
	if e := drain(); e.Bytes != memory+2*data || data == 0 || e.Seconds != 0 || !strings.Contains(e.Text, "not known") {
		t.Errorf("without a speed, the estimate is %+v", e)
	}
	mbit = 8
	if e := drain(); e.Limit != "link" || e.Seconds != (memory+2*data)/1e6+1 {
		t.Errorf("with a slow link, the estimate is %+v", e)
	}
	mbit = 25_000
	a.as("admin", 200, "PUT /settings", `{"settings":{"replica_build_mibps":1}}`)
	if e := drain(); e.Limit != "replica_build_mibps" || e.Seconds != data>>20 || !strings.Contains(e.Text, "1 MiB/s") {
		t.Errorf("with a limit for builds, the estimate is %+v", e)
	}
	roll := read[struct{ Estimate clusterapi.CopyEstimate }](a, "admin", "/roll/estimate").Estimate
	if roll.Bytes != 2*memory+3*data {
		t.Errorf("a roll, after which the server returns, has the estimate %+v", roll)
	}
	a.as("admin", 404, "GET /roll/estimate?node=absent", "")
}
