package volume

import (
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// onDemand is the migration policy that allows a retype to copy the volume's data.
const onDemand = "on-demand"

var retypeSchema = schema.Loose(map[string]*schema.Schema{
	"new_type": schema.Text(1, maxText), "migration_policy": schema.OneOf(onDemand, "never", nil),
}, "new_type")

// movesToPool reports whether a retype must be a disk move: only the pool changes, and the volume's
// server may be running or has a replica.
func (c *call) movesToPool(v *cluster.Volume, t *cluster.VolumeType) bool {
	if len(v.Attachments) != 1 {
		return false
	}
	in, ok := c.View.Instance(v.Attachments[0].Instance)
	if !ok || !in.MayWrite() && in.Replica == nil {
		return false
	}
	return t.Backend() != v.Backend() && t.Trouble() == "" && t.Encrypted() == v.Traits.Encrypted &&
		t.Multiattach() == v.Traits.Multiattach
}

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
	if !v.Traits.Encrypted || v.Backend().ClusterWide() {
		if err := c.View.CheckVolumeKeys(t.ID); err != nil {
			return err
		}
	}
	if c.movesToPool(v, t) {
		return c.then(&cluster.MoveDisks{
			ID: rest.NewUUID(), Disks: []string{string(v.ID)}, Pool: t.Backend().Name(), Type: t.ID, User: c.Caller.User.ID,
		}, http.StatusAccepted)
	}
	for n := range c.View.SnapshotsOf(v.ID) {
		if t.Encrypted() && !v.Traits.Encrypted {
			return bad("Invalid volume: its snapshot %s would keep its data in plain text. Delete its snapshots first.", n.ID)
		}
	}
	op := &cluster.RetypeVolume{ID: v.ID, Type: t.ID}
	if t.Encrypted() {
		op.Secret = osapi.NewPassphrase()
	}
	return c.then(op, http.StatusAccepted)
}
