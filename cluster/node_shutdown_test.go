package cluster

import "testing"

// A shutdown stops one server, and another was off before. It holds failover and refuses starts. It
// ends when most hosts have returned, and only the first server starts.
func TestShutdown_EndsWhenMostHostsHaveReturned(t *testing.T) {
	w := newTestCluster(t)
	ran, off := w.active("ran"), w.active("off")
	w.do(&SetPower{ID: off.ID, Wanted: WantOff})
	w.says(off.ID, PowerShutdown)
	w.do(&ShutDownCluster{ID: "s1"})
	w.do(&ShutDownCluster{ID: "repeated"})
	report := ReportShutdown{ID: "repeated", Progress: NodeShutdown{Node: ran.Node, Done: true}, Stopped: []InstanceID{ran.ID, off.ID}}
	w.do(&report)
	w.wantState("ran", VMActive, TaskNone, PowerRunning)
	report.ID = "s1"
	w.do(&report)
	w.refuse(&SetPower{ID: off.ID, Wanted: WantOn}, Conflict, "cluster start")
	nodes := collect(values(&w.s.t.nodes))
	for _, n := range nodes[:len(nodes)/2+1] {
		if w.wantState("ran", VMStopped, TaskNone, PowerShutdown); !w.s.t.failoverHeld(ran.Node) {
			t.Error("failover is not held")
		}
		w.do(&ReportShutdown{ID: "s1", Progress: NodeShutdown{Node: n.ID, Done: true, Returned: true}})
	}
	w.wantState("ran", VMStopped, TaskPoweringOn, PowerShutdown)
	if w.wantState("off", VMStopped, TaskNone, PowerShutdown); w.s.t.meta.Shutdown != nil || !w.s.t.meta.ColdStart.Awaits(nodes[len(nodes)-1].ID) {
		t.Error("the shutdown has not given way to the wait for the other hosts")
	}
}
