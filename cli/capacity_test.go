package cli

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func TestCapacityTable_SaysWhatIsUnknown(t *testing.T) {
	var out strings.Builder
	err := capacityTable(&out, clusterapi.Capacity{Resources: []clusterapi.CapacityResource{
		{Name: "servers", Unit: "count", Used: new(4.0), Limit: new(10.0), Values: []*float64{new(0.0), new(4.0)},
			Trend: clusterapi.Trend{State: "filling", PerDay: 0.1, FullOn: "2027-03-01"}},
		{Name: "disk", Unit: "bytes", Values: []*float64{nil}, Trend: clusterapi.Trend{State: "too_little_history", Days: 2}},
	}})
	want := "RESOURCE NOW LIMIT PEAK TREND HISTORY Servers 4 10 4 +3 a month, full about 2027-03-01 ▁█ Disk used - - - too little history (2 of 7 days)"
	if got := strings.Join(strings.Fields(out.String()), " "); err != nil || got != want {
		t.Errorf("got %v and\n%s", err, &out)
	}
}

func TestServerStatus_IsPlainOnlyAtATerminal(t *testing.T) {
	status := serverStatus("SHUTOFF")
	if terminal, pipe := (printer{width: 80}).cell(status), (printer{}).cell(status); terminal != "stopped" || pipe != "SHUTOFF" {
		t.Errorf("a terminal gets %q, and a pipe %q", terminal, pipe)
	}
}
