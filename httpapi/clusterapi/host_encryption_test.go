package clusterapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func TestEncryption_StatusNamesWhatIsPlainAndOnlyRootReadsKeys(t *testing.T) {
	a := newAPI(t)
	a.threeHosts()
	encrypt := func(id cluster.NodeID, plain string) {
		n, _ := a.Local().Node(id)
		n = n.Clone()
		n.Host.Encrypted, n.Host.Plain = true, plain
		a.Must(&cluster.UpdateNode{Node: *n})
	}
	if text := a.as("admin", 200, "GET /status", ""); strings.Contains(text, "encrypt") {
		t.Errorf("no node is encrypted, and the status is %s", text)
	}
	encrypt("host2", "swap")
	for _, words := range []string{"plain text on the disks of " + a.Node.Name + ", node-3.", "node-2 does not encrypt swap.", "no recovery key, for node-2."} {
		a.saysAs("admin", 200, "GET /status", "", words)
	}
	for _, id := range []cluster.NodeID{a.Node.ID, "host2", "host3"} {
		encrypt(id, "")
		a.Must(&cluster.PutRecoveryKey{Node: id, Key: "key-of-" + string(id)})
	}
	a.saysAs("admin", 200, "GET /status", "", "The disks of every node are encrypted.")
	locked, _ := a.Local().Node("host2")
	locked = locked.Clone()
	locked.Host.UnlockProblem = "/dev/sda3 needs a passphrase"
	a.Must(&cluster.UpdateNode{Node: *locked})
	a.saysAs("admin", 200, "GET /status", "", "node-2 may not boot unattended: /dev/sda3 needs a passphrase.")
	a.as("admin", 404, "GET /recovery-keys/node-2", "")
	if text := a.as("admin", 200, "GET /nodes", "") + a.as("admin", 200, "GET /events", ""); strings.Contains(text, "key-of") {
		t.Errorf("an administrator can read a key in %s", text)
	}
	a.Must(&cluster.RemoveNode{ID: "host3"})
	for name, want := range map[string]string{"node-2": `"key":"key-of-host2"`, "node-3": `"removed":true,"key":"key-of-host3"`, "node-4": "no recovery key"} {
		w := httptest.NewRecorder()
		clusterapi.LocalRouter(a.config()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://node/cluster/v1/recovery-keys/"+name, nil))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("root gets %s for %s", w.Body, name)
		}
	}
}

// An encrypted volume from before the upgrade lies beside its key until every host is encrypted.
func TestEncryption_StatusReportsVolumesBesideTheirKeys(t *testing.T) {
	a := newAPI(t)
	a.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: "v", Name: "payroll", Project: a.Projs["demo"], User: a.Users["demo"],
		SizeGiB: 1, Type: "local-encrypted", Secret: []byte("key")}})
	reported := func(want bool) {
		t.Helper()
		if text := a.as("admin", 200, "GET /status", ""); strings.Contains(text, "the key of payroll") != want {
			t.Errorf("the status is %s", text)
		}
	}
	reported(true)
	a.as("admin", 400, "PUT /settings", `{"settings":{"plain_volume_keys":"maybe"}}`)
	a.as("admin", 200, "PUT /settings", `{"settings":{"plain_volume_keys":"allow"}}`)
	reported(false)
	a.as("admin", 200, "PUT /settings", `{"settings":{"plain_volume_keys":"refuse"}}`)
	reported(true)
	node := a.Node
	node.Host.Encrypted = true
	a.Must(&cluster.UpdateNode{Node: node})
	reported(false)
}
