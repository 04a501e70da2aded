package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

// testCluster is the cluster of local processes that most measurements use.
type testCluster struct {
	*localcluster.Cluster
	dir       string
	admin     *nodeClient // logs in at the first node
	resources *resources  // what servers need; made when it is first needed
}

// quietLog keeps the nodes' logging out of the measurements.
const quietLog = "--log-level=warn"

// newTestCluster makes a cluster and waits until every node votes and accepts servers.
func newTestCluster(ctx context.Context, o options, flags ...string) (_ *testCluster, err error) {
	dir, err := os.MkdirTemp(o.dir, "kn-") // The path of a simulated replica's socket must fit.
	if err != nil {
		return nil, err
	}
	c, err := localcluster.New(localcluster.Options{Binary: o.binary, Dir: dir, Name: "bench", Loopback: o.loopback, Flags: append([]string{
		"--bridge", "lan=br0", "--sim-boot-delay", "1ms", quietLog,
		// Every node stores the cores of every host, so a large ratio stands in for thousands of CPUs.
		"--sim-vcpus", "400", "--cpu-ratio", "1000", "--sim-memory-mib", "100000000", "--sim-disk-gib", "10000000",
	}, flags...)})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	t := &testCluster{Cluster: c, dir: dir}
	defer func() {
		if err != nil {
			err = c.WithLogs(err)
			t.close()
		}
	}()
	if err := c.Form(ctx); err != nil {
		return nil, err
	}
	if err := t.logIn(ctx); err != nil {
		return nil, err
	}
	for _, n := range t.Nodes {
		if err := t.leaseInMemory(n); err != nil {
			return nil, err
		}
	}
	return t, t.waitComplete(ctx)
}

// restartNode starts the daemon of a node that has stopped.
func restartNode(n *localcluster.Node) error {
	_, err := n.Start("run", quietLog)
	return err
}

func (t *testCluster) pids() []int {
	var out []int
	for _, p := range t.Nodes {
		out = append(out, p.Process().Pid)
	}
	return out
}

func (t *testCluster) urls() []string {
	var out []string
	for _, p := range t.Nodes {
		out = append(out, p.URL())
	}
	return out
}

// logIn waits for the first node and its credentials.
func (t *testCluster) logIn(ctx context.Context) error {
	first := t.Nodes[0]
	return poll(ctx, first, func() (err error) {
		t.admin, err = newClient(ctx, t.CloudsFile(), first.URL())
		return err
	})
}

// member is a node as the cluster lists it.
type member struct {
	Name   string `json:"name"`
	Raft   string `json:"raft"`
	Status string `json:"status"`
}

func (t *testCluster) members(ctx context.Context) ([]member, error) {
	var answer struct {
		Nodes []member `json:"nodes"`
	}
	err := t.admin.get(ctx, "/cluster/v1/nodes", &answer)
	return answer.Nodes, err
}

// waitComplete waits until every node votes and takes instances.
func (t *testCluster) waitComplete(ctx context.Context) error {
	return poll(ctx, t.Nodes[0], func() error {
		members, err := t.members(ctx)
		if err != nil {
			return err
		}
		ready := 0
		for _, m := range members {
			if (m.Raft == "leader" || m.Raft == "voter") && m.Status == "enabled" {
				ready++
			}
		}
		if ready < localcluster.Size {
			return fmt.Errorf("%d of %d nodes are enabled voters: %v", ready, localcluster.Size, members)
		}
		return nil
	})
}

// leader finds the node that leads.
func (t *testCluster) leader(ctx context.Context) (*localcluster.Node, error) {
	members, err := t.members(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		for _, p := range t.Nodes {
			if m.Raft == "leader" && m.Name == p.Name {
				return p, nil
			}
		}
	}
	return nil, errors.New("there is no leader")
}

// follower finds a node that does not lead and is not the first, where the administrator is logged in.
func (t *testCluster) follower(ctx context.Context) (*localcluster.Node, error) {
	leader, err := t.leader(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range t.Nodes[1:] {
		if p != leader {
			return p, nil
		}
	}
	return nil, errors.New("there is no follower")
}

// poll calls try until it succeeds, the node exits, or a timeout passes.
func poll(ctx context.Context, n *localcluster.Node, try func() error) error {
	return localcluster.Poll(ctx, try, n)
}

// close ends the nodes and removes what they kept.
func (t *testCluster) close() {
	if t.admin != nil {
		t.admin.close()
	}
	if err := errors.Join(t.Close(), os.RemoveAll(t.dir), os.RemoveAll(t.leaseDirs())); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
	}
}
