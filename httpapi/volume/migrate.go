package volume

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// migrate has a free volume's file go to another node. The node is named as Cinder names a volume's host: node@backend#pool, of which only the first
// is needed. What Cinder may be told about how to copy it changes nothing: there is one way.
func (c *call) migrate(v *cluster.Volume, raw json.RawMessage) error {
	if err := c.admin("volume_extension:volume_admin_actions:migrate_volume"); err != nil {
		return err
	}
	body, err := read[struct {
		Host    string         `json:"host"`
		Cluster string         `json:"cluster"`
		Lock    osapi.FlexBool `json:"lock_volume"`
	}](raw, schema.Loose(map[string]*schema.Schema{"host": schema.Text(1, maxText), "cluster": schemaText,
		"lock_volume": schema.Boolean(), "force_host_copy": schema.Boolean()}, "host"))
	if err != nil {
		return err
	}
	service, _, _ := strings.Cut(body.Host, "#")
	name, backend, _ := strings.Cut(service, "@")
	n, ok := c.View.NodeNamed(name)
	switch {
	case !ok:
		return bad("Invalid host: No available service named '%s'", clip(body.Host))
	case body.Cluster != "":
		return bad("Invalid input received: cluster cannot be used, because there are no clusters of volume services.")
	case bool(body.Lock):
		return bad("Invalid input received: lock_volume is not supported. Attaching or deleting a volume ends its migration.")
	case backend != "" && backend != v.Backend().Name():
		return bad("Invalid host: volume %s is on the backend %s, not %s. Retype it to change the backend.", v.ID, v.Backend().Name(), clip(backend))
	case v.Backend().ClusterWide(), v.File.Node == "", v.File.Node == n.ID:
		return bad("Invalid volume: Volume %s is not on a node's local storage, or is already on %s.", v.ID, n.Name)
	}
	return c.then(&cluster.MoveVolume{ID: v.ID, Node: n.ID}, http.StatusAccepted)
}
