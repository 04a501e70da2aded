package compute_test

import (
	"maps"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// No call that leaves out or deletes one of Kilonova's keys removes it, unless it is explicit.
func TestOwnKeys_StayUnlessTheRequestIsExplicit(t *testing.T) {
	l := newLab(t)
	own := map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2", cluster.KeyStartOrder: "3", cluster.KeyHAPriority: "9"}
	id := l.server("demo", "db", nil)
	path := "/servers/" + string(id)
	stays := func() {
		t.Helper()
		if got := l.instance(id).Spec.Metadata; !maps.Equal(got, own) {
			t.Fatalf("the metadata is %v, want %v", got, own)
		}
	}
	l.do("admin", "", "POST", path+"/metadata", object{"metadata": own}).want(200)
	l.do("demo", "", "POST", path+"/metadata", object{"metadata": object{"role": "db"}}).want(200)
	for _, user := range []string{"demo", "admin"} {
		l.do(user, "", "PUT", path+"/metadata", object{"metadata": object{}}).want(200)
		for key := range own {
			l.do(user, "", "DELETE", path+"/metadata/"+key, nil).want(204)
		}
		stays()
	}
	l.do("demo", "", "DELETE", path+"/metadata/kilonova:start_order?kilonova:explicit=true", nil).fails(403, "Only administrators")
	l.do("demo", "", "DELETE", path+"/metadata/kilonova:ha_priority?kilonova:explicit=true", nil).want(204)
	l.do("demo", "", "POST", path+"/metadata", object{"metadata": object{cluster.KeyHA: "false"}}).want(200)
	delete(own, cluster.KeyHAPriority)
	own[cluster.KeyHA] = "false"
	stays()
	delete(own, cluster.KeyHA) // It declines a protection, so it goes like any other key.
	l.act("admin", "", id, object{"rebuild": object{"imageRef": l.image, "metadata": object{}}}).want(202)
	stays()
}

func TestOwnKeys_AMistypedOneIsRefusedUnlessItIsStored(t *testing.T) {
	l := newLab(t)
	typo := object{"metadata": object{"kilonova:replica": "2"}}
	l.do("demo", "2.90", "POST", "/servers", l.request("x", object{"metadata": object{"Kilonova:HA": "true"}})).fails(400, "kilonova:ha,")
	id := l.server("demo", "db", nil)
	path := "/servers/" + string(id) + "/metadata"
	l.do("demo", "", "POST", path, typo).fails(400, "kilonova:replicas")
	l.Must(&cluster.UpdateInstance{ID: id, Metadata: &map[string]string{"kilonova:replica": "1"}})
	l.do("demo", "", "POST", path, typo).want(200)
	l.do("demo", "", "DELETE", path+"/kilonova:replica", nil).want(204)
	if got := l.instance(id).Spec.Metadata; len(got) != 0 {
		t.Errorf("the metadata is %v", got)
	}
}

// A server has HA and a replica from its flavor, and is resized to a flavor that does not mention them.
func TestOwnKeys_OfAFlavorOutlastAResize(t *testing.T) {
	l := newLab(t)
	safe := cluster.Flavor{ID: "safe", Name: "safe", VCPUs: 1, MemoryMiB: 512, DiskGiB: 1}
	plain := safe
	plain.ID, plain.Name, plain.VCPUs = "plain", "plain", 2
	safe.ExtraSpecs = map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}
	l.Must(&cluster.PutFlavor{Flavor: safe})
	l.Must(&cluster.PutFlavor{Flavor: plain})
	id := l.server("demo", "db", object{"flavorRef": "safe"})
	l.act("demo", "", id, object{"resize": object{"flavorRef": "plain"}}).want(202)
	if got := l.instance(id).Op.Move.Flavor; got.ID != "plain" || !maps.Equal(got.ExtraSpecs, safe.ExtraSpecs) {
		t.Errorf("the new flavor is %+v", got)
	}
}
