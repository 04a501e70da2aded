package harness

import (
	"fmt"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// ScratchFlavor is a flavor with an ephemeral disk and swap space beside the root disk.
const ScratchFlavor = "scratched"

// CreateScratchFlavor creates ScratchFlavor.
func (s *Cluster) CreateScratchFlavor() {
	s.T.Helper()
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: map[string]any{
		"flavor": map[string]any{"name": ScratchFlavor, "ram": 128, "vcpus": 1, "disk": 1, "OS-FLV-EXT-DATA:ephemeral": 1, "swap": 64},
	}}, nil, http.StatusOK))
}

// MigratesToReplica migrates the guest live to the node that holds its replica.
func (l *Guest) MigratesToReplica() { l.MigratesWithReplica(l.AwaitReplica("")) }

// MigratesWithReplica migrates the guest live. It checks that the guest has a current replica
// again afterwards.
func (l *Guest) MigratesWithReplica(to *cloud.Node) {
	l.T.Helper()
	from, before := l.Refresh().Host, l.Report()
	l.Via = l.Nodes[0]
	began := time.Now()
	l.Action("os-migrateLive", map[string]any{"host": to.Name(), "block_migration": "auto"})
	l.Eventually("it arrives", ActLimit, func() error {
		switch v := l.Refresh(); {
		case v.Host == to.Name() && v.Status == "ACTIVE" && v.TaskState == "":
			return nil
		case v.Host == from && v.Status == "ACTIVE" && v.TaskState == "":
			l.T.Fatalf("it is back on %s: %s", from, v.Fault.Message)
		default:
			return fmt.Errorf("it is %s (%s) on %s", v.Status, v.TaskState, v.Host)
		}
		return nil
	})
	l.LogDuration("the live migration", began)
	l.KeepsRunning(before)
	l.AwaitReplica(to.Name())
}

// ReplicaDeadAfter is the time after which replica tests declare a silent node dead. The replica's
// node may be the leader, so it leaves time for an election before the guest's lease expires.
const ReplicaDeadAfter = 17 * time.Second

// SetReplicaLease sets the lease times that go with ReplicaDeadAfter.
func (s *Cluster) SetReplicaLease() {
	s.T.Helper()
	s.Must(s.SetLease(s.Ctx, s.Nodes[0], 12*time.Second, 3*time.Second, ReplicaDeadAfter))
}

// Replica is the API's description of a server's replica.
type Replica struct {
	Node, State, Why, Since string
}

// ShowReplica reads the state of the guest's replica.
func (l *Guest) ShowReplica() (Replica, error) {
	var out struct{ Replica *Replica }
	err := l.Get(l.Ctx, l.Via, "/cluster/v1/instances/"+l.ID+"/replica", &out)
	if err != nil || out.Replica == nil {
		return Replica{}, err
	}
	return *out.Replica, nil
}

// AwaitReplica waits until the guest has a current replica on a node other than not, and returns
// that node.
func (l *Guest) AwaitReplica(not string) (on *cloud.Node) {
	l.T.Helper()
	began := time.Now()
	var r Replica
	l.Eventually("it has a current copy", ActLimit, func() (err error) {
		if r, err = l.ShowReplica(); err == nil && (r.State != "current" || r.Node == not) {
			err = fmt.Errorf("its copy is %+v", r)
		}
		return err
	})
	l.LogDuration("until it had a current copy", began)
	if r.Node == l.Refresh().Host {
		l.T.Fatalf("its copy is on its own node: %+v", r)
	}
	return l.Node(r.Node)
}

// AwaitThird waits until the guest has a current replica and a compared third copy, and returns their nodes.
func (l *Guest) AwaitThird() (replica, third *cloud.Node) {
	l.T.Helper()
	var out struct{ Replica, Third Replica }
	l.Eventually("it has three current copies", ActLimit, func() error {
		out.Replica, out.Third = Replica{}, Replica{}
		err := l.Get(l.Ctx, l.Via, "/cluster/v1/instances/"+l.ID+"/replica", &out)
		if err == nil && out.Third.State != "current" {
			err = fmt.Errorf("its copies are %+v", out)
		}
		var scrub struct{ State string }
		if err == nil {
			err = l.Get(l.Ctx, l.Via, "/cluster/v1/instances/"+l.ID+"/scrub", &scrub)
		}
		if err == nil && scrub.State != "idle" {
			err = fmt.Errorf("the comparison of its copies is %s", scrub.State)
		}
		return err
	})
	return l.Node(out.Replica.Node), l.Node(out.Third.Node)
}

// FailsOverToReplica cuts the power of the guest's host, and checks that the guest restarts from
// its replica.
func (l *Guest) FailsOverToReplica() {
	dead := l.Node(l.Refresh().Host)
	copied := l.AwaitReplica("")
	l.AwaitProtected() // its node says so a moment after the copy is current
	before := l.Report()
	began := time.Now()
	l.Must(dead.Host.PowerCut())
	l.AwaitFailover(dead, ReplicaDeadAfter, began)
	if on := l.Refresh().Host; on != copied.Name() {
		l.T.Fatalf("it is on %s, its copy was on %s", on, copied.Name())
	}
	l.Reboots(before)
	l.Must(dead.PowerOn(l.Ctx))
	l.Must(dead.WaitReady(l.Ctx))
	l.AwaitReplica(copied.Name())
	l.AwaitProtected()
}
