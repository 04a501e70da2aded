package volume

import (
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/internal/osapi"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// onDemand is the migration policy that allows a retype to copy the volume's data.
const onDemand = "on-demand"

var retypeSchema = schema.Loose(map[string]*schema.Schema{
	"new_type": schema.Text(1, maxText), "migration_policy": schema.OneOf(onDemand, "never", nil),
}, "new_type")

// retype gives a volume another type. A type with another backend or another encryption needs the
// policy on-demand.
func (c *call) retype(v *cluster.Volume, raw json.RawMessage) error {
	body, err := read[struct {
		Type   string `json:"new_type"`
		Policy string `json:"migration_policy"`
	}](raw, retypeSchema)
	if err != nil {
		return err
	}
	t, ok := c.typeNamed(body.Type)
	if !ok {
		return cluster.Errorf(cluster.NotFound, "Volume type with name %s could not be found.", clip(body.Type))
	}
	if body.Policy != onDemand || t.Backend() == v.Backend() && !t.Encrypted() && !v.Traits.Encrypted {
		return c.then(&cluster.UpdateVolume{ID: v.ID, Type: t.ID}, http.StatusAccepted)
	}
	if !c.View.AllKnow(cluster.VolumeRetypeCommands) {
		return bad("Invalid volume: Retype needs volume migration, which is not available until all nodes are upgraded.")
	}
	op := &cluster.RetypeVolume{ID: v.ID, Type: t.ID}
	if t.Encrypted() {
		op.Secret = osapi.NewPassphrase()
	}
	return c.then(op, http.StatusAccepted)
}
