package audit

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// A tap device stays on a host that its server has left, and a namespace outlives its router.
func TestLook_FindsTapsAndNamespacesThatAreLeft(t *testing.T) {
	account, a, b := twoHosts(t)
	account.Ports = []Port{{ID: "port", Network: "net", Device: oneID}, {ID: "interface", Network: "net", Device: "router"}}
	tap := "../sys/class/net/" + spec.TapName("port")
	a.has(t, tap, "../run/netns/kn-net-net", "../run/netns/kn-router-router", "../run/netns/somebody-elses")
	b.has(t, tap, "../run/netns/kn-router-deleted")
	for name, h := range map[string]Host{"a": a, "b": b} {
		if err := account.Look(t.Context(), name, h); err != nil {
			t.Fatal(err)
		}
	}
	got := account.Violations()
	if len(got) != 2 || !strings.HasPrefix(got[0], "b has knt") || !strings.HasPrefix(got[1], "b has kn-router-deleted") {
		t.Errorf("the violations are %q", got)
	}
}
