package cluster

import (
	"slices"
	"testing"
)

// fillTrafficTables adds a QoS policy, a trunk, a network log and a tunnel key.
func (w *testCluster) fillTrafficTables() {
	w.do(&PutQoSPolicy{Policy: QoSPolicy{ID: "slow", Project: home, Rules: []QoSRule{{ID: "r", Type: BandwidthLimit, Direction: Egress, MaxKbps: 1000}}}})
	w.addPorts("parent", "sub")
	w.do(trunkOp("trunk", "parent", Subport{"sub", 7}))
	w.do(&PutNetworkLog{Log: NetworkLog{ID: "log", Project: home, Port: "sub"}})
	sub, _ := w.s.View().Port("sub")
	w.do(&PutPort{Port: *sub, Grants: GrantChanges{GrantReachHosts: true}})
	w.setEncryption(true)
	w.do(w.nextEncryptionStep())
}

func (w *testCluster) addPorts(ids ...string) {
	for _, id := range ids {
		w.do(&PutPort{Port: *somePort(id, id)})
	}
}

func (w *testCluster) portCopy(id PortID) *Port {
	p, _ := lookup(&w.s.t.ports, id)
	return p.Clone()
}

func trunkOp(id TrunkID, parent PortID, subports ...Subport) *PutTrunk {
	return &PutTrunk{Trunk: Trunk{ID: id, Project: home, Parent: parent, Subports: subports}}
}

// A port is in at most one trunk, once, and nothing else can take or delete it meanwhile.
func TestTrunk_HasItsPortsToItself(t *testing.T) {
	w := newTestCluster(t)
	w.addPorts("parent", "sub", "other", "spare")
	w.active("web")
	w.do(trunkOp("t", "parent", Subport{"sub", 7}))
	w.refuse(trunkOp("u", "parent"), Conflict, "belongs to trunk t")
	w.refuse(trunkOp("u", "sub"), Conflict, "belongs to trunk t")
	w.refuse(trunkOp("u", "other", Subport{"parent", 7}), Conflict, "belongs to trunk t")
	w.refuse(trunkOp("u", "other", Subport{"port-web", 7}), Conflict, "in use by a device")
	w.refuse(trunkOp("u", "other", Subport{"other", 7}), Conflict, "in the trunk already")
	w.refuse(trunkOp("u", "other", Subport{"spare", MaxVLAN + 1}), Invalid, "from 1 through 4094")
	w.refuse(&DeletePort{ID: "parent"}, Conflict, "parent port of trunk t")
	w.refuse(&DeletePort{ID: "sub"}, Conflict, "subport of trunk t")
	freed := w.portCopy("sub")
	freed.Device = ""
	w.refuse(&PutPort{Port: *freed}, Conflict, "subport of trunk t")

	// Its tag can change in one command, and it is free after the trunk is gone.
	x, _ := w.s.View().Trunk("t")
	retagged := *x
	retagged.Subports = []Subport{{"sub", 8}}
	w.do(&PutTrunk{Trunk: retagged})
	w.refuse(&DeletePort{ID: "sub"}, Conflict, "subport of trunk t")
	w.do(&DeleteTrunk{ID: "t"})
	if p := w.portCopy("sub"); p.Device != "" || p.DeviceOwner != "" {
		t.Errorf("the former subport is %+v", p)
	}
	w.do(trunkOp("u", "sub", Subport{"parent", 7}))
}

// A port that was made for a server becomes a parent. Its subports are behind that server, and the
// trunk outlives it.
func TestTrunk_OutlivesItsServer(t *testing.T) {
	w := newTestCluster(t)
	w.setCommands(CommandVersion)
	w.addPorts("sub")
	w.active("web")
	w.do(trunkOp("t", "port-web", Subport{"sub", 7}))
	if in, ok := w.s.View().InstanceBehind(w.portCopy("sub")); !ok || in.ID != "web" {
		t.Errorf("the subport is behind %v", in)
	}
	before := w.index
	w.do(&DeleteInstance{ID: "web"})
	w.reports("web", func(r *InstanceReport) { r.Gone = true })
	if _, ok := w.s.View().InstanceBehind(w.portCopy("sub")); ok || len(w.s.View().Subports("port-web")) != 1 {
		t.Errorf("the subport is behind a server: %t; the subports are %v", ok, w.s.View().Subports("port-web"))
	}
	if changed, _ := w.s.View().NetworksChanged(before); !slices.Contains(slices.Collect(changed), lan) {
		t.Error("the subport's network has not changed")
	}
}
