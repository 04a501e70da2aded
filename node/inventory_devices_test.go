package node

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A boot display that is offered stays usable, and any other does not.
func TestReportedDevices_KeepAnOfferedBootDisplay(t *testing.T) {
	found := []cluster.HostDevice{{Address: "a", Problem: cluster.ProblemBootDisplay}, {Address: "b", Problem: cluster.ProblemBootDisplay}}
	if got := reportedDevices(found, []cluster.DeviceOffer{{Address: "a"}}); got[0].Problem != "" || got[1].Problem == "" {
		t.Errorf("it reports %+v", got)
	}
}
