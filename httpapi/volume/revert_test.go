package volume_test

import (
	"testing"
)

// The revert action needs microversion 3.40, upgraded nodes and the volume's latest snapshot.
func TestRevert_ChecksTheRequest(t *testing.T) {
	s := newSite(t)
	s.get(202, "demo", "POST /volumes", `{"volume": {"size": 1}}`)
	path := "POST /volumes/" + s.id + "/action"
	const body = `{"revert": {"snapshot_id": "ID"}}`
	s.says(400, "demo", path, body, "no snapshots", "3.40")
	s.get(202, "demo", "POST /snapshots", `{"snapshot": {"volume_id": "ID"}}`)
	s.says(400, "demo", path, body, "3.40", "3.39")
	s.says(400, "demo", path, `{"revert": {}}`, "snapshot_id", "3.40")
	s.says(400, "demo", path, `{"revert": {"snapshot_id": "latest"}}`, "not a UUID", "3.40")

	s.get(202, "demo", path, body, "3.40")
}
