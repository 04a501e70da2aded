package volume

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/failover"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
	"github.com/kilonova/kilonova/internal/guestid"
)

// action is one of the things that POST /volumes/{id}/action does. raw is the value under its name.
type action func(c *call, v *cluster.Volume, raw json.RawMessage) error

var actions = map[string]action{
	"os-extend":                (*call).extend,
	"os-set_bootable":          (*call).setBootable,
	"os-update_readonly_flag":  (*call).setReadOnly,
	"os-reset_status":          (*call).resetStatus,
	"os-force_delete":          (*call).forceDelete,
	"os-volume_upload_image":   (*call).upload,
	"os-set_image_metadata":    (*call).setImageMetadata,
	"os-unset_image_metadata":  (*call).unsetImageMetadata,
	"os-show_image_metadata":   (*call).showImageMetadata,
	"os-reserve":               moves(cluster.VolumeAttaching, cluster.VolumeAvailable),
	"os-unreserve":             (*call).unreserve,
	"os-begin_detaching":       (*call).beginDetaching,
	"os-roll_detaching":        (*call).rollDetaching,
	"os-attach":                (*call).attach,
	"os-detach":                (*call).detach,
	"os-force_detach":          (*call).forceDetach,
	"os-retype":                (*call).retype,
	"os-migrate_volume":        (*call).migrate,
	"revert":                   (*call).revert,
	"os-unmanage":              refused("unmanaging a volume"),
	"os-reimage":               (*call).reimage,
	"os-initialize_connection": refused("connections from outside the cluster"),
	"os-terminate_connection":  refused("connections from outside the cluster"),
}

func refused(what string) action {
	return func(*call, *cluster.Volume, json.RawMessage) error { return unsupported(what) }
}

// oneAction reads a body that names one action.
func (c *call) oneAction() (name string, raw json.RawMessage, err error) {
	body, err := rest.Decode[map[string]json.RawMessage](c.R)
	if err != nil {
		return "", nil, err
	}
	if len(body) != 1 {
		return "", nil, bad("There is no such action: %s", clip(strings.Join(slices.Sorted(maps.Keys(body)), ", ")))
	}
	for name, raw = range body {
	}
	return name, raw, nil
}

func (c *call) actOnVolume() error {
	v, err := c.find()
	if err != nil {
		return err
	}
	name, raw, err := c.oneAction()
	if err != nil {
		return err
	}
	do, ok := actions[name]
	if !ok {
		return bad("There is no such action: %s", clip(name))
	}
	return do(c, v, raw)
}

// read checks the value of an action and reads it.
func read[T any](raw json.RawMessage, s *schema.Schema) (T, error) {
	var v T
	tree, err := schema.Parse(raw)
	if err != nil {
		return v, bad("Malformed request body")
	}
	if e := s.Check(tree); e != nil {
		return v, e.Refusal()
	}
	if err := json.Unmarshal(raw, &v); err != nil {
		return v, bad("Malformed request body")
	}
	return v, nil
}

// then proposes an op and replies without a body.
func (c *call) then(op cluster.Op, status int) error {
	if _, err := c.Change(op); err != nil {
		return err
	}
	return c.done(status)
}

func (c *call) extend(v *cluster.Volume, raw json.RawMessage) error {
	body, err := read[struct {
		Size osapi.FlexInt `json:"new_size"`
	}](raw, schema.Record(map[string]*schema.Schema{"new_size": schemaSize}, "new_size"))
	if err != nil {
		return err
	}
	return c.then(&cluster.ExtendVolume{ID: v.ID, SizeGiB: int64(body.Size), InUse: c.Version >= 42, By: c.by()}, http.StatusAccepted)
}

func (c *call) setBootable(v *cluster.Volume, raw json.RawMessage) error {
	body, err := read[struct {
		Bootable osapi.FlexBool `json:"bootable"`
	}](raw, schema.Record(map[string]*schema.Schema{"bootable": schema.Boolean()}, "bootable"))
	if err != nil {
		return err
	}
	yes := bool(body.Bootable)
	return c.then(&cluster.UpdateVolume{ID: v.ID, Bootable: &yes}, http.StatusOK)
}

func (c *call) setReadOnly(v *cluster.Volume, raw json.RawMessage) error {
	body, err := read[struct {
		ReadOnly osapi.FlexBool `json:"readonly"`
	}](raw, schema.Record(map[string]*schema.Schema{"readonly": schema.Boolean()}, "readonly"))
	if err != nil {
		return err
	}
	yes := bool(body.ReadOnly)
	return c.then(&cluster.UpdateVolume{ID: v.ID, ReadOnly: &yes}, http.StatusAccepted)
}

func (c *call) forceDelete(v *cluster.Volume, _ json.RawMessage) error {
	if err := c.admin("volume_extension:volume_admin_actions:force_delete"); err != nil {
		return err
	}
	return c.then(&cluster.DeleteVolume{ID: v.ID, Force: true}, http.StatusAccepted)
}

// moves is an action that only changes the status.
func moves(to cluster.VolumeStatus, from ...cluster.VolumeStatus) action {
	return func(c *call, v *cluster.Volume, _ json.RawMessage) error {
		return c.then(&cluster.UpdateVolume{ID: v.ID, Status: to, From: from}, http.StatusAccepted)
	}
}

// unreserve takes a reservation back. A volume that a server is getting by now is no longer reserved.
func (c *call) unreserve(v *cluster.Volume, raw json.RawMessage) error {
	if len(v.Attachments) > 0 {
		return c.done(http.StatusAccepted)
	}
	return moves(cluster.VolumeAvailable, cluster.VolumeReserved, cluster.VolumeAttaching, cluster.VolumeAvailable)(c, v, raw)
}

// beginDetaching and rollDetaching are Nova's to say of itself; here a detachment is one step, so they only look.
func (c *call) beginDetaching(v *cluster.Volume, _ json.RawMessage) error {
	return c.then(&cluster.UpdateVolume{ID: v.ID, Status: cluster.VolumeDetaching, From: []cluster.VolumeStatus{cluster.VolumeInUse}}, http.StatusAccepted)
}

func (c *call) rollDetaching(v *cluster.Volume, _ json.RawMessage) error {
	return c.then(&cluster.UpdateVolume{ID: v.ID, Status: cluster.VolumeInUse, From: []cluster.VolumeStatus{cluster.VolumeDetaching}}, http.StatusAccepted)
}

func (c *call) attach(v *cluster.Volume, raw json.RawMessage) error {
	body, err := read[struct {
		Instance *string `json:"instance_uuid"`
		Device   *string `json:"mountpoint"`
		Mode     string  `json:"mode"`
	}](raw, schema.Loose(map[string]*schema.Schema{"instance_uuid": schemaID, "mountpoint": schemaText, "mode": schemaMode}))
	if err != nil {
		return err
	}
	if err := checkMode(v, body.Mode); err != nil {
		return err
	}
	in, err := c.instance(orEmpty(body.Instance))
	if err == nil {
		err = failover.CheckAttachment(c.View, in, v)
	}
	if err != nil {
		return err
	}
	return c.then(&cluster.AttachVolume{Volume: v.ID, By: c.by(),
		Attachment: cluster.Attachment{ID: cluster.AttachmentID(rest.NewUUID()), Instance: in.ID, Device: orEmpty(body.Device)}}, http.StatusAccepted)
}

// instance finds a server that the caller may give volumes to.
func (c *call) instance(text string) (*cluster.Instance, error) {
	id, ok := rest.CanonicalUUID(text)
	if !ok {
		return nil, bad("Invalid input received: volumes can be attached only to servers of this cluster, and '%s' is not one.", clip(text))
	}
	in, found := c.View.Instance(cluster.InstanceID(id))
	if !found || !c.Caller.Sees(in.Project) {
		return nil, cluster.Errorf(cluster.NotFound, "Instance %s could not be found.", id)
	}
	return in, c.changeable(in.ID)
}

// changeable refuses to give volumes to a server, or to take them, as the compute service does: while
// something else is done to it.
func (c *call) changeable(id cluster.InstanceID) error {
	in, ok := c.View.Instance(id)
	switch {
	case !ok || rest.Repeats(c.R, c.View):
		return nil
	case in.Status.Task != cluster.TaskNone:
		return cluster.Errorf(cluster.Conflict, "The volumes of instance %s cannot be changed while it is in task_state %s", id, in.Status.Task)
	}
	return nil
}

func (c *call) by() cluster.By {
	return cluster.By{Request: c.Caller.RequestID, User: c.Caller.User.ID, Project: c.Caller.ProjectID()}
}

func (c *call) detach(v *cluster.Volume, raw json.RawMessage) error {
	return c.detachFrom(v, raw, c.changeable)
}

// detachFrom has a server let go of a volume that may says it may.
func (c *call) detachFrom(v *cluster.Volume, raw json.RawMessage, may func(cluster.InstanceID) error) error {
	body, err := read[struct {
		Attachment *string `json:"attachment_id"`
	}](raw, schema.Loose(map[string]*schema.Schema{"attachment_id": schemaRef}).OrNull())
	if err != nil {
		return err
	}
	if len(v.Attachments) == 0 && orEmpty(body.Attachment) == "" {
		return c.done(http.StatusAccepted) // it is as it shall be
	}
	a, err := oneAttachment(v, orEmpty(body.Attachment))
	if err == nil {
		err = may(a.Instance)
	}
	if err != nil {
		return err
	}
	return c.then(&cluster.DetachVolume{Volume: v.ID, Instance: a.Instance, By: c.by()}, http.StatusAccepted)
}

func oneAttachment(v *cluster.Volume, id string) (*cluster.Attachment, error) {
	for i := range v.Attachments {
		if id == string(v.Attachments[i].ID) || id == "" && len(v.Attachments) == 1 {
			return &v.Attachments[i], nil
		}
	}
	if id == "" && len(v.Attachments) > 1 {
		return nil, bad("Invalid volume: Detach volume failed: More than one attachment, but no attachment_id provided.")
	}
	return nil, bad("Invalid volume: Unable to detach volume. Volume status must be 'in-use' and attach_status must be 'attached' to detach.")
}

func (c *call) forceDetach(v *cluster.Volume, raw json.RawMessage) error {
	if err := c.admin("volume_extension:volume_admin_actions:force_detach"); err != nil {
		return err
	}
	return c.detachFrom(v, raw, func(cluster.InstanceID) error { return nil }) // it is for servers that hang in something
}

func (c *call) setImageMetadata(v *cluster.Volume, raw json.RawMessage) error {
	body, err := read[struct {
		Metadata map[string]string `json:"metadata"`
	}](raw, schema.Record(map[string]*schema.Schema{"metadata": schema.Map(`^[\s\S]{1,255}$`, schema.Text(0, maxImageMetadata)).OrNull()}, "metadata"))
	if err != nil {
		return err
	}
	if err := guestid.Check(body.Metadata); err != nil {
		return cluster.Errorf(cluster.Invalid, "The image property %v.", err)
	}
	meta := changeMetadata(v.ImageMetadata, body.Metadata, false)
	if _, err := c.Change(&cluster.UpdateVolume{ID: v.ID, Revision: v.Revision, ImageMetadata: &meta}); err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"metadata": meta})
}

func (c *call) unsetImageMetadata(v *cluster.Volume, raw json.RawMessage) error {
	body, err := read[struct {
		Key string `json:"key"`
	}](raw, schema.Record(map[string]*schema.Schema{"key": schema.Text(1, maxText)}, "key"))
	if err != nil {
		return err
	}
	if _, ok := v.ImageMetadata[body.Key]; !ok {
		return cluster.Errorf(cluster.NotFound, "Metadata item was not found")
	}
	meta := maps.Clone(v.ImageMetadata)
	delete(meta, body.Key)
	return c.then(&cluster.UpdateVolume{ID: v.ID, Revision: v.Revision, ImageMetadata: &meta}, http.StatusOK)
}

func (c *call) showImageMetadata(v *cluster.Volume, _ json.RawMessage) error {
	return c.reply(http.StatusOK, map[string]any{"metadata": orObject(v.ImageMetadata)})
}
