package clusterapi_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A host's libvirt-guests would start guests that have failed over. The status reports that once,
// as a problem, until the operator has turned it off.
func TestStatus_CallsGuestsThatStartAtBootAProblem(t *testing.T) {
	a := newAPI(t)
	findingsWith := func(traits ...string) (found []string) {
		n := a.Node.Clone()
		n.Host.Type, n.Host.Traits = "QEMU", traits
		a.Must(&cluster.UpdateNode{Node: *n})
		var res struct{ Status clusterapi.Status }
		a.want(http.StatusOK, "GET", "/status", "", &res)
		for _, c := range res.Status.Checks {
			if strings.Contains(c.Text, "ON_BOOT=ignore") {
				found = append(found, c.Level+":"+c.Code)
			}
		}
		return found
	}
	if got := findingsWith(cluster.TraitGuestsAtBoot); !slices.Equal(got, []string{"problem:guests_start_at_boot"}) {
		t.Errorf("with ON_BOOT=start, the findings are %q", got)
	}
	if got := findingsWith(); got != nil {
		t.Errorf("with ON_BOOT=ignore, the findings are %q", got)
	}
}
