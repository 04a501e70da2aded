package dryrun_test

import (
	"errors"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// oneServer is a Placer whose only node has the capacity for one server.
type oneServer cluster.NodeID

func (p oneServer) DryRunPlace(view *cluster.View, _ *cluster.Instance) (cluster.NodeID, cluster.Explanation) {
	for in := range view.InstancesFrom("") {
		if in.Node != "" {
			return "", cluster.Explanation{Reasons: []string{"it has " + string(in.ID)}}
		}
	}
	return cluster.NodeID(p), cluster.Explanation{Node: cluster.NodeID(p)}
}

func (p oneServer) DryRun(view *cluster.View, op *cluster.CreateInstances) {
	node, why := p.DryRunPlace(view, nil)
	op.Items[0].Node, op.Items[0].Explanation = node, &why
}

func create(c *resttest.Cloud, id cluster.InstanceID) *cluster.CreateInstances {
	return &cluster.CreateInstances{
		Request: "req-1", Project: c.Projs["demo"], User: c.Users["demo"],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 2, MemoryMiB: 512, DiskGiB: 3}},
		Items: []cluster.NewInstance{{ID: id, Name: "web", Hostname: "web"}},
	}
}

// The first server takes the only host. The second finds none, and uses up nothing. The cluster has neither.
func TestRun_PlacesEachServerAfterThoseBefore(t *testing.T) {
	c := resttest.NewCloud(t)
	run := dryrun.New(c.Local(), oneServer(c.Node.ID))
	if err := run.Try(create(c, "a")); err != nil {
		t.Fatal(err)
	}
	err := run.Try(create(c, "b"))
	if noHost, ok := errors.AsType[*dryrun.NoHostError](err); !ok || noHost.Reasons() != "it has a" {
		t.Errorf("the second server gets %v", err)
	}
	if n := run.Local().Usage(c.Projs["demo"]).Instances; n != 1 || run.Accepted() != 1 {
		t.Errorf("the dry run has %d servers after %d commands", n, run.Accepted())
	}
	if _, ok := c.Local().Instance("a"); ok {
		t.Error("the cluster has the server of the dry run")
	}
}

// A server waits for a host. It would find one until another server of the dry run takes that.
func TestRun_ChecksTheHostOfAWaitingServer(t *testing.T) {
	c := resttest.NewCloud(t)
	c.Must(create(c, "waiting"))
	waiting, _ := c.Local().Instance("waiting")
	run := dryrun.New(c.Local(), oneServer(c.Node.ID))
	if err := errors.Join(run.CheckHost(waiting), run.Try(create(c, "a"))); err != nil {
		t.Fatal(err)
	}
	if _, ok := errors.AsType[*dryrun.NoHostError](run.CheckHost(waiting)); !ok {
		t.Error("the waiting server still finds a host")
	}
}
