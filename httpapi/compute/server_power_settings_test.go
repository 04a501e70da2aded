package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A member sets how a server shuts down, but not its start order, and nobody sets a bad value.
func TestPowerSettings_AreChecked(t *testing.T) {
	l := newLab(t)
	flavor := l.do("admin", "", "POST", "/flavors", object{"flavor": object{"name": "f", "ram": 64, "vcpus": 1, "disk": 1}}).want(200).text("flavor", "id")
	create := func(key, value string) *answer {
		return l.do("demo", "2.92", "POST", "/servers", object{"server": object{"name": "x", "flavorRef": flavor, "imageRef": l.image,
			"networks": "none", "metadata": object{key: value}}})
	}
	create(cluster.KeyStartDelay, "60").fails(403, "Only administrators")
	create(cluster.KeyShutdownTimeout, "5m").fails(400, "number of seconds")
	id := create(cluster.KeyShutdownTimeout, "300").want(202).text("server", "id")
	l.boot(cluster.InstanceID(id))
	set := func(user, key, value string) *answer {
		return l.do(user, "", "POST", "/servers/"+id+"/metadata", object{"metadata": object{key: value}})
	}
	set("demo", cluster.KeyStartOrder, "1").fails(403, "Only administrators")
	set("admin", cluster.KeyStartOrder, "1000").fails(400, "0 to 999")
	set("admin", cluster.KeyStartOrder, "1").want(200)
	set("demo", cluster.KeyOnShutdownTimeout, "wait").fails(400, "power-off or fail")
	set("demo", cluster.KeyOnShutdownTimeout, "fail").want(200)
	l.do("demo", "", "DELETE", "/servers/"+id+"/metadata/"+cluster.KeyStartOrder+"?kilonova:explicit=true", nil).fails(403, "Only administrators")
	if l.do("demo", "", "PUT", "/servers/"+id+"/metadata", object{"metadata": object{}}).want(200).text("metadata", cluster.KeyStartOrder) != "1" {
		t.Error("replacing the metadata has removed the start order")
	}
}
