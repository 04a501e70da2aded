package volume

import (
	"cmp"
	"iter"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/failover"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// The attachments API (since 3.27) shows who has which volume. Nova of old made attachments through it; here making one gives a server
// the volume, and removing one takes it.
func (c *call) since(v version) error {
	if c.Version < v {
		return cluster.Errorf(cluster.NotFound, "The resource could not be found.")
	}
	return nil
}

func attachStatus(a *cluster.Attachment) string { return string(a.Shown()) }

func (c *call) renderAttachment(v *cluster.Volume, a *cluster.Attachment, detailed bool) map[string]any {
	out := map[string]any{"id": a.ID, "status": attachStatus(a), "instance": a.Instance, "volume_id": v.ID}
	if detailed {
		mode := "rw"
		if v.Traits.ReadOnly {
			mode = "ro"
		}
		out["attached_at"], out["detached_at"], out["attach_mode"] = stamp(a.At), nil, mode
		out["connection_info"] = map[string]any{}
	}
	return out
}

func listAttachments(detailed bool) func(*call) error {
	return func(c *call) error {
		if err := c.since(27); err != nil {
			return err
		}
		return listPage(c, "attachments", c.attachmentCandidates(), func(x cluster.VolumeAttachment) item {
			v, a := x.Volume, x.Attachment
			return item{id: string(a.ID), born: a.At, show: func() any { return c.renderAttachment(v, a, detailed) },
				values: map[string]string{"id": string(a.ID), "volume_id": string(v.ID), "instance_id": string(a.Instance),
					"status": attachStatus(a), "attach_status": attachStatus(a)}}
		})
	}
}

// attachmentCandidates yields, newest first, attachments that include the marker and all that the
// query asks for.
func (c *call) attachmentCandidates() iter.Seq[cluster.VolumeAttachment] {
	q, scope := c.listQuery(), c.scope()
	marker, hasMarker := c.View.Attachment(scope, cluster.AttachmentID(q.Get("marker")))
	volumes := map[cluster.VolumeID]*cluster.Volume{}
	switch {
	case q.Get("volume_id") != "":
		if v, ok := c.View.Volume(cluster.VolumeID(q.Get("volume_id"))); ok {
			volumes[v.ID] = v
		}
	case q.Get("instance_id") != "":
		for v := range c.View.VolumesOf(cluster.InstanceID(q.Get("instance_id"))) {
			volumes[v.ID] = v
		}
	case c.indexMarker() != "":
		return c.View.AttachmentsIn(scope, marker.Attachment)
	default:
		return c.View.AttachmentsIn(scope, nil)
	}
	if hasMarker {
		volumes[marker.Volume.ID] = marker.Volume
	}
	var all []cluster.VolumeAttachment
	for _, v := range volumes {
		if scope != "" && scope != v.Project {
			continue
		}
		for i := range v.Attachments {
			all = append(all, cluster.VolumeAttachment{Volume: v, Attachment: &v.Attachments[i]})
		}
	}
	slices.SortFunc(all, func(x, y cluster.VolumeAttachment) int {
		return cmp.Or(cmp.Compare(y.Attachment.At, x.Attachment.At), cmp.Compare(y.Attachment.ID, x.Attachment.ID))
	})
	return slices.Values(all)
}

// attachment finds the one that the path names.
func (c *call) attachment() (*cluster.Volume, *cluster.Attachment, error) {
	if err := c.since(27); err != nil {
		return nil, nil, err
	}
	id := c.Param("id")
	project := c.Caller.ProjectID()
	if c.Caller.Admin() {
		project = ""
	}
	if x, ok := c.View.Attachment(project, cluster.AttachmentID(id)); ok {
		return x.Volume, x.Attachment, nil
	}
	return nil, nil, missing("Volume attachment", id)
}

func (c *call) showAttachment() error {
	v, a, err := c.attachment()
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"attachment": c.renderAttachment(v, a, true)})
}

func (c *call) createAttachment() error {
	if err := c.since(27); err != nil {
		return err
	}
	body, err := osapi.Decode[struct {
		Attachment struct {
			Volume    string         `json:"volume_uuid"`
			Instance  *string        `json:"instance_uuid"`
			Mode      string         `json:"mode"`
			Connector map[string]any `json:"connector"`
		} `json:"attachment"`
	}](c.R, schema.Loose(map[string]*schema.Schema{"attachment": schema.Loose(map[string]*schema.Schema{
		"volume_uuid": schema.Text(1, maxText), "instance_uuid": schemaID, "mode": schemaMode}, "volume_uuid")}, "attachment"))
	if err != nil {
		return err
	}
	v, err := c.volume(c.View, body.Attachment.Volume)
	if err != nil {
		return err
	}
	if len(body.Attachment.Connector) > 0 {
		return errConnector
	}
	if err := checkMode(v, body.Attachment.Mode); err != nil {
		return err
	}
	in, err := c.instance(orEmpty(body.Attachment.Instance))
	if err == nil {
		err = failover.CheckAttachment(c.View, in, v)
	}
	if err != nil {
		return err
	}
	id := cluster.AttachmentID(rest.NewUUID())
	res, err := c.Change(&cluster.AttachVolume{Volume: v.ID, By: c.by(), Attachment: cluster.Attachment{ID: id, Instance: in.ID}})
	if err != nil {
		return err
	}
	made, err := c.volume(c.View, string(v.ID))
	if err != nil {
		return err
	}
	for i := range made.Attachments {
		if a := &made.Attachments[i]; string(a.ID) == res.IDs[1] {
			return c.reply(http.StatusOK, map[string]any{"attachment": c.renderAttachment(made, a, true)})
		}
	}
	return missing("Volume attachment", res.IDs[1])
}

var (
	schemaMode = schema.OneOf("rw", "ro", nil)

	errConnector = unsupported("a connector. Volumes are attached only to servers of this cluster, so there is no connection info")
)

// checkMode refuses an attach mode that the server would not get: the mode belongs to the volume.
func checkMode(v *cluster.Volume, mode string) error {
	if mode == "" || v.Traits.ReadOnly == (mode == "ro") {
		return nil
	}
	return bad("Invalid attaching mode '%s' for volume %s: the mode follows the volume's read-only flag. Change that flag first.", mode, v.ID)
}

// updateAttachment refuses a connector, which is all that an update can bring.
func (c *call) updateAttachment() error {
	if _, _, err := c.attachment(); err != nil {
		return err
	}
	body, err := rest.Decode[struct {
		Attachment struct {
			Connector map[string]any `json:"connector"`
		} `json:"attachment"`
	}](c.R)
	if err != nil {
		return err
	}
	if len(body.Attachment.Connector) > 0 {
		return errConnector
	}
	return c.showAttachment()
}

func (c *call) deleteAttachment() error {
	v, a, err := c.attachment()
	if err == nil {
		err = c.changeable(a.Instance)
	}
	if err != nil {
		return err
	}
	if _, err := c.Change(&cluster.DetachVolume{Volume: v.ID, Instance: a.Instance, By: c.by()}); err != nil {
		return err
	}
	left := []any{}
	if now, ok := c.View.Volume(v.ID); ok {
		for i := range now.Attachments {
			if now.Attachments[i].ID != a.ID {
				left = append(left, c.renderAttachment(now, &now.Attachments[i], false))
			}
		}
	}
	return c.reply(http.StatusOK, map[string]any{"attachments": left})
}

// completeAttachment is Nova's word that a guest has a volume (since 3.44); here the guest's node says it.
func (c *call) completeAttachment() error {
	if err := c.since(44); err != nil {
		return err
	}
	if _, _, err := c.attachment(); err != nil {
		return err
	}
	return c.done(http.StatusNoContent)
}
