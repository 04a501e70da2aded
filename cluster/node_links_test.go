package cluster

import (
	"slices"
	"testing"
)

// A link fails towards one node and then towards all. That is one fault, with one event at each end.
func TestReportLinks_AnnouncesAFaultOnce(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3")
	start := w.s.View().LastEventID()
	report := func(data LinkStatus, want ...string) {
		t.Helper()
		w.do(&ReportLinks{NodeLinks{Node: first, DataAddress: "198.51.100.1", Data: data}})
		if got := w.s.View().LinkFaults(first); !slices.Equal(got, want) {
			t.Errorf("the faults are %q, want %q", got, want)
		}
	}
	report(LinkStatus{})
	report(LinkStatus{Unreached: []NodeID{"n2"}}, "the data link does not reach host-n2, so the node uses its other link for that traffic")
	report(LinkStatus{Unreached: []NodeID{"n2", "n3"}, Down: true}, "the data link is down, so the node uses its other link")
	report(LinkStatus{})
	w.wantEvents(start, "node.link_down failed host-n1", "node.link_up succeeded host-n1")

	w.refuse(&ReportLinks{NodeLinks{Node: first, DataAddress: "eth1"}}, Invalid, "not an IP address")
	w.do(&ReportLinks{NodeLinks{Node: first}})
	if left := slices.Collect(w.s.View().Links()); len(left) > 0 {
		t.Errorf("a node without a data address has the record %+v", left[0])
	}
}
