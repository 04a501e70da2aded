package volume_test

import (
	"fmt"
	"strings"
	"testing"
)

// A volume that has no file yet gets another backend and encryption at once, but only with the policy
// on-demand and when all nodes are upgraded.
func TestRetype_WithMigration(t *testing.T) {
	s := newSite(t)
	v := s.get(202, "demo", "POST /volumes", `{"volume": {"size": 1}}`)["volume"].(map[string]any)["id"].(string)
	show := func() map[string]any { return s.get(200, "admin", "GET /volumes/"+v, "")["volume"].(map[string]any) }
	path, body := "POST /volumes/"+v+"/action", `{"os-retype": {"new_type": "shared-encrypted", "migration_policy": "on-demand"}}`
	before := show()
	s.get(400, "demo", path, `{"os-retype": {"new_type": "shared-encrypted", "migration_policy": "never"}}`)

	if res := s.ask("demo", path, body); res.StatusCode != 202 {
		t.Fatalf("status %d", res.StatusCode)
	}
	const host = "os-vol-host-attr:host"
	got := show()
	if got["volume_type"] != "shared-encrypted" || got["encrypted"] != true || got["migration_status"] != "success" || got[host] == before[host] {
		t.Errorf("the volume was %v and is %v", before, got)
	}
}

// A snapshot would keep the data of a volume that is being encrypted readable.
func TestRetype_EncryptsNoVolumeWithSnapshots(t *testing.T) {
	s := newSite(t)
	v := s.get(202, "demo", "POST /volumes", `{"volume": {"size": 1}}`)["volume"].(map[string]any)["id"].(string)
	s.get(202, "demo", "POST /snapshots", `{"snapshot": {"volume_id": "`+v+`"}}`)
	got := s.get(400, "demo", "POST /volumes/"+v+"/action", `{"os-retype": {"new_type": "shared-encrypted", "migration_policy": "on-demand"}}`)
	if !strings.Contains(fmt.Sprint(got), "plain text") {
		t.Errorf("the refusal is %v", got)
	}
}
