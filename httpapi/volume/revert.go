package volume

import (
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// revertVolumes is the microversion that has the revert action.
const revertVolumes version = 40

var revertSchema = schema.Loose(map[string]*schema.Schema{"snapshot_id": schema.Text(1, maxText)}, "snapshot_id")

// revert gives a volume the content of its latest snapshot.
func (c *call) revert(v *cluster.Volume, raw json.RawMessage) error {
	if c.Version < revertVolumes {
		return bad("There is no such action: revert. It needs microversion 3.%d.", revertVolumes)
	}
	body, err := read[struct {
		Snapshot string `json:"snapshot_id"`
	}](raw, revertSchema)
	if err != nil {
		return err
	}
	id, ok := rest.CanonicalUUID(body.Snapshot)
	if !ok {
		return bad("Invalid input received: snapshot_id '%s' is not a UUID.", clip(body.Snapshot))
	}
	return c.then(&cluster.RevertVolume{ID: v.ID, Snapshot: cluster.SnapshotID(id)}, http.StatusAccepted)
}
