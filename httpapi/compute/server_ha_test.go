package compute_test

import (
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A server gets HA and its replica on request or from its project, and is refused if that cannot work.
func TestServers_GetHAOnRequestOrFromTheirProject(t *testing.T) {
	l := newLab(t)
	const protected = "map[kilonova:ha:true kilonova:replicas:2]"
	gets := func(want string, more object) {
		t.Helper()
		id := l.create("demo", "x", more)
		if in, _ := l.Local().Instance(id); fmt.Sprint(in.Spec.Metadata) != want {
			t.Errorf("with %v the metadata is %v, want %s", more, in.Spec.Metadata, want)
		}
	}
	refused := func(words string, more object) {
		t.Helper()
		l.do("demo", "2.90", "POST", "/servers", l.request("x", more)).fails(409, words)
	}
	multiattach := []object{{"source_type": "blank", "destination_type": "volume", "volume_size": 1, "volume_type": "local-multiattach", "boot_index": -1}}
	l.addNode("node-2", "192.0.2.12")
	refused("three hosts, or two and a witness", object{"kilonova:ha": true})
	l.addNode("node-3", "192.0.2.13")
	gets("map[]", nil)
	gets(protected, object{"kilonova:ha": true})
	refused("is a multiattach volume", object{"kilonova:ha": true, "block_device_mapping_v2": multiattach})

	old, _ := l.Local().Project(l.Projs["demo"])
	project := *old
	project.Extra = map[string]string{cluster.KeyHA: "true"}
	l.Must(&cluster.PutProject{Project: project})
	gets(protected, nil)
	gets("map[]", object{"kilonova:ha": false})
	gets("map[kilonova:ha:false]", object{"metadata": object{"kilonova:ha": "false"}})
	gets("map[kilonova:disposable:true]", object{"metadata": object{"kilonova:disposable": "true"}})
	refused("--ha=false", object{"block_device_mapping_v2": multiattach})
	l.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: project.ID, Limits: map[cluster.QuotaName]int64{cluster.QuotaMetadataItems: 1}}})
	l.do("demo", "2.90", "POST", "/servers", l.request("x", nil)).fails(403, "metadata items")
}
