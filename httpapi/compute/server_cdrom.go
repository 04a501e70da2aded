package compute

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// mediumActions are Kilonova's own actions for CD-ROM drives. Nova has none.
var mediumActions = map[string]serverAction{
	"insertMedium": {rule: "servers:change_medium", who: member, guards: unlessLocked, do: changeMedium("insertMedium",
		schema.Record(map[string]*schema.Schema{"imageRef": schemaUUID, "drive": schemaDrive}, "imageRef"))},
	"ejectMedium": {rule: "servers:change_medium", who: member, guards: unlessLocked, do: changeMedium("ejectMedium",
		schema.Record(map[string]*schema.Schema{"drive": schemaDrive}).OrNull())},
}

var schemaDrive = schema.Int(1, cluster.MaxDrives)

func changeMedium(action string, of *schema.Schema) func(*call, *cluster.Instance, json.RawMessage) error {
	return func(c *call, in *cluster.Instance, raw json.RawMessage) error {
		body, err := decodeAction[struct {
			Image string      `json:"imageRef"`
			Drive json.Number `json:"drive"`
		}](action, raw, of)
		if err != nil {
			return err
		}
		if err := c.allowedIn(in, action, []cluster.VMState{cluster.VMActive, cluster.VMStopped}); err != nil {
			return err
		}
		if err := c.nodeAnswers(in); err != nil {
			return err
		}
		drive, _ := body.Drive.Int64() // It fails only if the request names none.
		op := &cluster.ChangeMedium{ID: in.ID, By: c.by(), Drive: int(drive)}
		if body.Image != "" {
			image, _, err := c.bootImage(body.Image)
			if err != nil {
				return err
			}
			op.Image = image.ID
		}
		return c.accept(op)
	}
}

// listDrives shows a server's CD-ROM drives and their media.
func (c *call) listDrives() error {
	in, err := c.server()
	if err != nil {
		return err
	}
	disks := c.View.DisksOf(in)
	var j writer
	j.open('{').key("cdrom_drives").open('[')
	for n, d := range in.Drives() {
		disk := disks[slices.IndexFunc(disks, func(disk cluster.GuestDisk) bool { return disk.ID == d.ID })]
		j.open('{').fieldNum("drive", int64(n+1)).field("device", disk.Device).field("bus", disk.Bus).
			fieldOrNull("image_id", string(d.Medium.Image)).close('}')
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
}
