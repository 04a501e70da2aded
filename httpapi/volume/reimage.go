package volume

import (
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// reimageVolumes is the microversion that has os-reimage.
const reimageVolumes version = 68

var reimageSchema = schema.Record(map[string]*schema.Schema{
	"image_id": schema.Text(1, maxText), "reimage_reserved": schema.Boolean(),
}, "image_id")

// reimage makes a volume anew from an image. Its ID and its size stay.
func (c *call) reimage(v *cluster.Volume, raw json.RawMessage) error {
	if c.Version < reimageVolumes {
		return bad("There is no such action: os-reimage")
	}
	body, err := read[struct {
		Image    string         `json:"image_id"`
		Reserved osapi.FlexBool `json:"reimage_reserved"`
	}](raw, reimageSchema)
	if err != nil {
		return err
	}
	var as cluster.Volume
	if err := c.fromImage(&as, body.Image); err != nil {
		return err
	}
	return c.then(&cluster.ReimageVolume{ID: v.ID, Image: as.Source.Image, Reserved: bool(body.Reserved)}, http.StatusAccepted)
}
