package clusterapi_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// While a node runs 0.4.0, Apply would start a second guest beside that of a silent host. The API
// refuses that, and names the protections that the old node keeps off.
func TestRecover_IsRefusedForASilentHostDuringAnUpgrade(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	path := "/instances/" + a.replicated(other)
	n, _ := a.Local().Node(other)
	old := n.Clone()
	old.Commands = cluster.ExitCommands - 1
	a.Must(&cluster.UpdateNode{Node: *old})
	a.Must(&cluster.BeginTerm{Term: "t1", Leader: other})
	a.Must(&cluster.LoseNode{Node: a.Node.ID, Term: "t1"})
	a.want(http.StatusConflict, "POST", path+"/recover", `{"copy":"replica"}`, nil)
	a.Must(&cluster.LoseNode{Node: a.Node.ID})
	a.want(http.StatusNoContent, "POST", path+"/recover", `{"copy":"replica"}`, nil)
	if got := a.warnings(other); !strings.Contains(got, "older release") || !strings.Contains(got, "templates") || strings.Contains(got, "freezing") {
		t.Errorf("the old node's warnings are %q", got)
	}
}

func (a *api) warnings(node cluster.NodeID) string {
	var got struct{ Node clusterapi.Node }
	a.want(http.StatusOK, "GET", "/nodes/"+string(node), "", &got)
	return strings.Join(got.Node.Warnings, "\n")
}

// A hardware watchdog is too slow for the short lease. A node says so until that lease is off.
func TestNode_WarnsOfAWatchdogThatIsTooSlow(t *testing.T) {
	a := newAPI(t)
	id := cluster.InstanceID(a.replicated(a.second()))
	n, _ := a.Local().Node(a.Node.ID)
	n = n.Clone()
	n.Host.Watchdog = true
	a.Must(&cluster.UpdateNode{Node: *n})
	a.Must(&cluster.ProtectInstances{Node: n.ID, Guards: []cluster.Protection{{ID: id, Epoch: 1, Freeze: true}}})
	for freeze, warns := range map[time.Duration]bool{5 * time.Second: true, 0: false} {
		settings := a.Local().Settings()
		settings.Lease.Freeze = freeze
		a.Must(&cluster.PutSettings{Settings: settings})
		if got := a.warnings(n.ID); strings.Contains(got, "--lease-freeze 12s") != warns {
			t.Errorf("with a short lease of %v, the warnings are %q", freeze, got)
		}
	}
}
