package volume_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// offered makes a volume of the project demo and offers it. It gives the transfer as its maker sees it, and its path.
func (s *site) offered(version ...string) (transfer map[string]any, path string) {
	s.t.Helper()
	s.get(202, "demo", "POST /volumes", `{"volume": {"size": 1}}`)
	transfer = s.get(202, "demo", "POST /os-volume-transfer", `{"transfer": {"volume_id": "ID", "name": " gift "}}`, version...)["transfer"].(map[string]any)
	return transfer, "/os-volume-transfer/" + transfer["id"].(string)
}

// A volume is offered as openstackclient does it, and taken by another project that was told the key. Only the key's hash is kept.
func TestTransfers_GiveAVolumeToAnotherProject(t *testing.T) {
	s := newSite(t)
	x, path := s.offered()
	key := x["auth_key"].(string)
	if x["name"] != "gift" || x["volume_id"] != s.id || len(key) != 32 || x["created_at"] == nil || x["links"] == nil || len(x) != 6 {
		t.Errorf("the transfer is %v", x)
	}
	if v, _ := s.Local().Volume(cluster.VolumeID(s.id)); strings.Contains(fmt.Sprintf("%+v %s", *v.Transfer, v.Transfer.Key), key) {
		t.Error("the key is in the state")
	}
	shown := s.get(200, "demo", "GET "+path, "", "3.57")["transfer"].(map[string]any)
	if shown["auth_key"] != nil || shown["no_snapshots"] != false || shown["accepted"] != false || shown["source_project_id"] != string(s.Projs["demo"]) {
		t.Errorf("it is shown as %v", shown)
	}
	if got := s.get(200, "demo", "GET /volumes/ID", "")["volume"].(map[string]any)["status"]; got != "awaiting-transfer" {
		t.Errorf("the volume is %v", got)
	}
	s.get(404, "other", "GET "+path, "")
	s.get(404, "other", "DELETE "+path, "")
	s.says(400, "other", "POST "+path+"/accept", `{"accept": {"auth_key": "guess"}}`, "with invalid auth key")
	taken := s.get(202, "other", "POST "+path+"/accept", `{"accept": {"auth_key": "`+key+`"}}`)["transfer"].(map[string]any)
	if taken["volume_id"] != s.id || taken["name"] != "gift" || len(taken) != 4 {
		t.Errorf("who takes it is told %v", taken)
	}
	v := s.get(200, "other", "GET /volumes/ID", "")["volume"].(map[string]any)
	if v["status"] != "available" || v["os-vol-tenant-attr:tenant_id"] != string(s.Projs["other"]) || v["user_id"] != string(s.Users["other"]) {
		t.Errorf("the volume is %v", v)
	}
	s.get(404, "demo", "GET /volumes/ID", "")
	s.get(404, "other", "POST "+path+"/accept", `{"accept": {"auth_key": "`+key+`"}}`)
}

// Transfers are listed for the project that offers, and for administrators who ask for all.
func TestTransfers_AreListedAndDeleted(t *testing.T) {
	s := newSite(t)
	_, path := s.offered("3.55")
	s.offered()
	for _, c := range []struct {
		token, query string
		want         int
	}{{"demo", "", 2}, {"demo", "/detail", 2}, {"other", "", 0}, {"admin", "", 0}, {"admin", "/detail?all_tenants=1", 2}, {"demo", "?limit=1", 1}} {
		for _, resource := range []string{"/os-volume-transfer", "/volume-transfers"} {
			if got := s.get(200, c.token, "GET "+resource+c.query, "")["transfers"].([]any); len(got) != c.want {
				t.Errorf("%s%s lists %v for %s", resource, c.query, got, c.token)
			}
		}
	}
	if res := s.ask("demo", "DELETE "+path, ""); res.StatusCode != 202 {
		t.Errorf("deleted: %d", res.StatusCode)
	}
	s.get(404, "demo", "GET "+path, "")
}

func TestTransfers_BadInputIsRefused(t *testing.T) {
	s := newSite(t)
	s.AllowPlainVolumeKeys()
	_, path := s.offered()
	s.says(400, "demo", "POST /os-volume-transfer", `{"transfer": {"volume_id": "ID"}}`, "Invalid volume: status must be available")
	s.get(404, "other", "POST /os-volume-transfer", `{"transfer": {"volume_id": "ID"}}`)
	s.get(400, "demo", "POST /os-volume-transfer", `{"transfer": {}}`)
	s.get(400, "demo", "POST /os-volume-transfer", `{"transfer": {"volume_id": "ID", "no_snapshots": true}}`) // since 3.55
	s.get(400, "other", "POST "+path+"/accept", `{"accept": {}}`)
	s.get(404, "other", "POST /os-volume-transfer/none/accept", `{"accept": {"auth_key": 5}}`)
	s.get(202, "demo", "POST /volumes", `{"volume": {"size": 1, "volume_type": "local-encrypted"}}`)
	s.says(400, "demo", "POST /volume-transfers", `{"transfer": {"volume_id": "ID"}}`, "encrypted", "3.69")
	s.get(202, "demo", "POST /volume-transfers", `{"transfer": {"volume_id": "ID", "no_snapshots": true}}`, "3.70")
}
