package clusterapi_test

import (
	"net/http"
	"strings"
	"testing"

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
