package backups

import (
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

func (n *testNode) enrol(id cluster.NodeID) {
	node := n.Node
	node.ID, node.Name, node.Address = id, string(id), "127.0.0.2"
	n.do(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "token", Hash: cluster.Hash{9}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	n.do(&cluster.EnrolNode{Token: "token", Secret: cluster.Hash{9}, Node: node})
}

// The collector falls silent. Its target and the backup of the state go to another node, and the backup
// of its server fails. That node cannot use the target, so the first one gets it back on its return.
func TestSupervisor_TakesWorkFromASilentNode(t *testing.T) {
	n := newTestNode(t)
	n.enrol("second")
	n.do(&cluster.CreateBackup{ID: "state", Cluster: true})
	n.do(&cluster.CreateBackup{ID: "server", Server: server})
	s, now := newSupervisor(), time.Now()
	alive := map[cluster.NodeID]bool{n.Node.ID: false, "second": true}
	after := func(d time.Duration, collector cluster.NodeID) {
		t.Helper()
		now = now.Add(d)
		for _, op := range s.decide(n.Local(), func() map[cluster.NodeID]bool { return alive }, now) {
			n.do(op)
		}
		if got := n.target().Collector; got != collector {
			t.Fatalf("the collector is %q, want %q", got, collector)
		}
	}
	after(0, n.Node.ID)
	after(silentCollector, "second")
	after(silentNode, "second")
	n.finished("server", cluster.BackupError, "node "+string(n.Node.ID)+" does not answer")
	if b, _ := n.Local().Backup("state"); b.Run.Node != "second" {
		t.Errorf("the backup of the state has %+v", b.Run)
	}

	alive[n.Node.ID] = true
	after(time.Minute, "second")
	n.do(&cluster.ReportBackupTarget{ID: "t", Node: "second", Checked: true, Fault: "not mounted"})
	after(0, "second")
	after(faultyCollector, n.Node.ID)
}

func TestSupervisor_FailsABackupWhoseSourceStaysBusy(t *testing.T) {
	n := newTestNode(t)
	n.addVolume("data")
	n.do(&cluster.DetachVolume{Volume: "data", Instance: server})
	n.do(&cluster.CreateBackup{ID: "b", Server: server})
	decide := func(after time.Duration) []cluster.Op {
		return newSupervisor().decide(n.Local(), func() map[cluster.NodeID]bool { return nil }, time.Now().Add(after))
	}
	if ops := decide(busySource / 2); len(ops) > 0 {
		t.Fatalf("it was decided too early: %+v", ops[0])
	}
	n.do(decide(busySource)[0])
	n.finished("b", cluster.BackupError, "volume data is being attached or detached")
}
