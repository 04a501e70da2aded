package cluster

import "testing"

func (w *testCluster) tunnelOp(t TunnelSettings) *PutSettings {
	s := w.s.View().Settings()
	s.Tunnel = t
	return &PutSettings{Settings: s}
}

// Networks and routers get their VNIs from the range, until it is used up. The port changes only while
// there are none.
func TestTunnelSettings_BoundNewVNIs(t *testing.T) {
	w := newTestCluster(t)
	network := func(id NetworkID) *PutNetwork {
		return &PutNetwork{Network: Network{ID: id, Project: home, Type: NetworkVXLAN, MTU: 1450}}
	}
	w.refuse(w.tunnelOp(TunnelSettings{FirstVNI: 9, LastVNI: 8}), Invalid, "VNI range")
	w.refuse(w.tunnelOp(TunnelSettings{LastVNI: LastVNI + 1}), Invalid, "VNI range")
	w.do(w.tunnelOp(TunnelSettings{Port: 8472, FirstVNI: 5000, LastVNI: 5001}))
	w.do(network("a"))
	w.do(&PutRouter{Router: Router{ID: "r", Project: home}})
	if v := w.s.View(); !v.UsesVNI(5000) || !v.UsesVNI(5001) || v.UsesVNI(1) {
		t.Error("the network and the router do not have the VNIs 5000 and 5001")
	}
	w.refuse(network("b"), Conflict, "vni-range")
	w.refuse(&PutRouter{Router: Router{ID: "s", Project: home}}, Conflict, "vni-range")
	w.refuse(w.tunnelOp(TunnelSettings{}), Conflict, "tunnel port cannot be changed")
	w.do(w.tunnelOp(TunnelSettings{Port: 8472, FirstVNI: 10, LastVNI: 20}))
	if w.do(network("b")); !w.s.View().UsesVNI(10) {
		t.Error("the new range is not used")
	}
}

func TestTunnelSettings_WaitForTheUpgrade(t *testing.T) {
	w := newTestCluster(t)
	w.reportNetwork(first, func(n *Node) { n.Commands = commandSet15 - 1 })
	if w.do(w.tunnelOp(TunnelSettings{Port: 8472})); w.s.View().Settings().Tunnel != (TunnelSettings{}) {
		t.Error("the settings hold a field that an older node would not store")
	}
}
