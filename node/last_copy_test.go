package node

import (
	"context"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// A host dies, and before anybody knows, its servers are asked for what gives up the other copy of their disks. That is all that is left of
// them, and it stays.
func TestStake_TheLastCopyOfADeadHostsDisksStays(t *testing.T) {
	short, err := os.MkdirTemp("/tmp", "kn") // the sockets of mirrors have long names
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(short) })
	l := newLAN(t)
	l.dirs = short
	n1, n2, n3 := l.trio()
	c := l.customer(n1)
	mirrored := c.server(`"availability_zone":"nova:n3","metadata":{"` + cluster.KeyReplicas + `":"2"}`)
	current := func() bool {
		var copies clusterapi.Copies
		return n2.ask(http.MethodGet, "/instances/"+mirrored+"/replica", nil, &copies) == nil && copies.Replica != nil && copies.Replica.State == cluster.ReplicaCurrent
	}
	moved := c.server(`"availability_zone":"nova:n3"`)
	c.act(moved, `{"migrate":null}`, 202)
	c.becomes(moved, "VERIFY_RESIZE")
	l.until("the copy is current", current)

	if err := n3.stop(); err != nil {
		t.Fatal(err)
	}
	for _, action := range []string{`{"suspend":null}`, `{"createImage":{"name":"i"}}`, `{"shelve":null}`} {
		c.act(mirrored, action, 503, 409)
	}
	c.act(moved, `{"revertResize":null}`, 503, 409)
	l.until("the copy is current all the same", current)
	c.act(moved, `{"confirmResize":null}`, 204) // which needs nothing of the dead
}

// The node with a server's copy is drained just after the server's host has died. The leader leaves the copy, and waits for that host once.
func TestLeadership_RetiresNoCopyOfASilentHost(t *testing.T) {
	h := memoryCluster{resttest.NewCloud(t)}
	home, second := h.enrol("home", "127.0.0.2"), h.enrol("second", "127.0.0.3")
	id := cluster.InstanceID(rest.NewUUID())
	h.Must(&cluster.CreateInstances{Request: "req", Project: h.Projs["demo"], User: h.Users["demo"],
		Spec:  cluster.Spec{Name: "vm", Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}},
		Items: []cluster.NewInstance{{ID: id, Name: "vm", Hostname: "vm", Node: home, Explanation: &cluster.Explanation{Node: home}}}})
	now := func() *cluster.Instance { in, _ := h.Local().Instance(id); return in }
	h.Must(&cluster.UpdateInstance{ID: id, Metadata: &map[string]string{cluster.KeyReplicas: "2"}})
	in := now()
	h.Must(&cluster.ReportInstances{Node: home, Reports: []cluster.InstanceReport{{ID: id, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: cluster.PowerRunning}}})
	h.Must(&cluster.PlaceReplica{ID: id, Epoch: in.Epoch, Node: second})
	r := now().Replica
	h.Must(&cluster.ReportReplica{Node: home, ID: id, Epoch: in.Epoch, Replica: r.Epoch, Round: r.Round, State: cluster.ReplicaCurrent})
	h.Must(&cluster.SetNodeService{ID: second, Service: cluster.ServiceState{Draining: true}})

	retire := cluster.Command{Time: cluster.At(time.Now()), Op: &cluster.RetireReplica{ID: id, Epoch: in.Epoch, Replica: r.Epoch}}
	for _, alive := range []bool{false, true} {
		asked := 0
		l := &leaderState{Cluster: h, prove: func(_ context.Context, _ *cluster.View, risk cluster.LastCopyRisk, _ time.Duration) error {
			asked++
			if !alive && risk.Keeper == home {
				return context.DeadlineExceeded
			}
			return nil
		}}
		for range 2 {
			if _, err := l.Propose(t.Context(), retire); (err == nil) != alive {
				t.Errorf("its host is alive: %v; %v", alive, err)
			}
		}
		if kept := now().CurrentReplica() != nil; kept == alive || asked != 1 {
			t.Errorf("its host is alive: %v, and was asked %d times; the copy is kept: %v", alive, asked, kept)
		}
	}
}

// memoryCluster is a replicated state in memory.
type memoryCluster struct{ *resttest.Cloud }

// Latest implements lead.Cluster. It announces no changes.
func (c memoryCluster) Latest() (*cluster.View, <-chan struct{}) { return c.Local(), nil }

// enrol adds the record of a node that does not run.
func (c memoryCluster) enrol(name, address string) cluster.NodeID {
	n := c.Node.Clone()
	n.ID, n.Name, n.Address = cluster.NodeID(rest.NewUUID()), name, address
	token := cluster.JoinToken{ID: cluster.TokenID("join-" + name), Hash: cluster.Hash{9}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}
	c.Must(&cluster.PutJoinToken{Token: token})
	c.Must(&cluster.EnrolNode{Token: token.ID, Secret: token.Hash, Node: *n})
	return n.ID
}
