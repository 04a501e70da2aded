package compute

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/failover"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// attachable are the states in which a server gets and loses volumes, and shelved those that volumesWhileShelved added (OpenStack
// Compute API reference, volume attachments).
var (
	attachable = []cluster.VMState{cluster.VMActive, cluster.VMPaused, cluster.VMStopped, cluster.VMResized, cluster.VMSoftDeleted}
	shelved    = []cluster.VMState{cluster.VMShelved, cluster.VMOffloaded}
)

// volumesWhileShelved is the microversion from which a server gets and loses volumes while it is shelved.
const volumesWhileShelved version = 20

// volumesChange refuses to give a server volumes, or take them, in a state that Nova does not do it in.
func (c *call) volumesChange(in *cluster.Instance, action string) error {
	states := attachable
	if c.Version >= volumesWhileShelved {
		states = slices.Concat(attachable, shelved)
	}
	return c.allowedIn(in, action, states)
}

// writeAttachment shows that a server has a volume. Later microversions leave out what says nothing new, and name the attachment.
func (c *call) writeAttachment(j *writer, v *cluster.Volume, a *cluster.Attachment, made bool) {
	j.open('{')
	if c.Version < 89 || made {
		j.field("id", string(v.ID))
	}
	j.field("serverId", string(a.Instance)).field("volumeId", string(v.ID)).fieldOrNull("device", a.Device)
	if c.Version >= 70 {
		j.fieldOrNull("tag", a.Tag)
	}
	if c.Version >= 79 {
		j.fieldTruth("delete_on_termination", a.DeleteOnTermination)
	}
	if c.Version >= 89 && !made {
		j.field("attachment_id", string(a.ID)).field("bdm_uuid", string(a.ID))
	}
	j.close('}')
}

func (c *call) listAttachments() error {
	in, err := c.server()
	if err != nil {
		return err
	}
	page, err := rest.ParsePage(c.R, false)
	if err != nil {
		return err
	}
	offset := 0
	if text := c.R.URL.Query().Get("offset"); text != "" {
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return bad("offset param must be an integer")
		}
		offset = int(n)
	}
	var j writer
	j.open('{').key("volumeAttachments").open('[')
	n := 0
	for v, a := range c.View.VolumesOf(in.ID) {
		if n >= offset && n < offset+page.Limit { // one that the guest is still to let go of, too: then it is the server's
			c.writeAttachment(&j, v, a, false)
		}
		n++
	}
	j.close(']').close('}')
	return c.send(http.StatusOK, &j)
}

// attachment finds the volume of the path among those of the server of the path.
func (c *call) attachment() (*cluster.Instance, *cluster.Volume, *cluster.Attachment, error) {
	in, err := c.server()
	if err != nil {
		return nil, nil, nil, err
	}
	id := c.Param("volume")
	for v, a := range c.View.VolumesOf(in.ID) {
		if string(v.ID) == id {
			return in, v, a, nil
		}
	}
	return nil, nil, nil, notFound("Instance %s is not attached to volume %s", in.ID, id)
}

func (c *call) showAttachment() error {
	_, v, a, err := c.attachment()
	if err != nil {
		return err
	}
	return c.sendAttachment(v, a, false)
}

func (c *call) sendAttachment(v *cluster.Volume, a *cluster.Attachment, made bool) error {
	var j writer
	j.open('{').key("volumeAttachment")
	c.writeAttachment(&j, v, a, made)
	j.close('}')
	return c.send(http.StatusOK, &j)
}

func attachSchema(v version) *schema.Schema {
	known := map[string]*schema.Schema{"volumeId": schemaUUID, "device": schema.Text(0, 255).OrNull()}
	if v >= 49 {
		known["tag"] = schemaTag
	}
	if v >= 79 {
		known["delete_on_termination"] = schema.Boolean()
	}
	known["kilonova:disk_bus"] = schema.Text(1, 255)
	known[fieldNewVolume] = schema.Record(map[string]*schema.Schema{
		"name": schema.Text(0, 255), "size": schemaCount, "volume_type": schema.Text(0, 255),
	}, "size")
	return schema.Wrap("volumeAttachment", schema.Record(known))
}

// attachBuses are the buses that an attachment can choose in place of its server's.
var attachBuses = []string{cluster.BusVirtio, cluster.BusSCSI, cluster.BusSATA, cluster.BusUSB}

// fieldNewVolume describes an empty volume to create and attach, in place of volumeId.
const fieldNewVolume = "kilonova:volume"

type newDisk struct {
	Name string            `json:"name"`
	Size osapi.OptionalInt `json:"size"`
	Type string            `json:"volume_type"`
}

// volumeToAttach finds the volume that a request names, or describes the new one in the server's project.
func (c *call) volumeToAttach(in *cluster.Instance, ref string, disk *newDisk) (*cluster.Volume, error) {
	switch {
	case disk == nil && ref == "":
		return nil, bad("Invalid input for field/attribute volumeAttachment. 'volumeId' is a required property")
	case disk == nil:
		id, _ := rest.CanonicalUUID(ref)
		if v, ok := c.View.Volume(cluster.VolumeID(id)); ok && c.Caller.Sees(v.Project) {
			return v, nil
		}
		return nil, notFound("Volume %s could not be found.", ref)
	case ref != "":
		return nil, bad("Give either volumeId or %s.", fieldNewVolume)
	}
	name := cmp.Or(disk.Type, c.View.DefaultVolumeTypeOf(in.Project))
	t, ok := c.View.VolumeType(name)
	if !ok || !c.Caller.Admin() && !t.OpenTo(in.Project) {
		return nil, bad("The volume type %s could not be found.", name)
	}
	v := &cluster.Volume{
		ID: cluster.VolumeID(rest.NewUUID()), Project: in.Project, User: c.Caller.User.ID, Name: disk.Name, SizeGiB: int64(disk.Size), Type: t.ID,
		Traits: cluster.VolumeTraits{Multiattach: t.Multiattach()},
	}
	if v.SetBackend(t.Backend()); t.Encrypted() {
		v.Secret = osapi.NewPassphrase()
	}
	return v, c.View.CheckVolumeKeys(t.ID)
}

// attachVolume gives a server a volume. The answer goes out before the guest has it.
func (c *call) attachVolume() error {
	in, err := c.server()
	if err != nil {
		return err
	}
	body, err := osapi.Decode[struct {
		Want struct {
			Volume string         `json:"volumeId"`
			New    *newDisk       `json:"kilonova:volume"`
			Device string         `json:"device"`
			Bus    string         `json:"kilonova:disk_bus"`
			Tag    string         `json:"tag"`
			Delete osapi.FlexBool `json:"delete_on_termination"`
		} `json:"volumeAttachment"`
	}](c.R, attachSchema(c.Version))
	if err != nil {
		return err
	}
	if err := c.volumesChange(in, "attach_volume"); err != nil {
		return err
	}
	w := &body.Want
	if w.Bus != "" && (!slices.Contains(attachBuses, w.Bus) || in.Spec.HostBus() != "") {
		return bad("The disk bus must be virtio, scsi, sata or usb, and cannot be chosen for a server on Xen.")
	}
	v, err := c.volumeToAttach(in, w.Volume, w.New)
	if err != nil {
		return err
	}
	if v.Traits.Multiattach && c.Version < 60 {
		return bad("Multiattach volumes are only supported starting with compute API version 2.60.")
	}
	if err := failover.CheckAttachment(c.View, in, v); err != nil && c.first() {
		return err
	}
	if err := refuseBadSectors(v.ImageMetadata, cmp.Or(w.Bus, in.Spec.DeviceModels().DiskBus)); err != nil {
		return err
	}
	op := &cluster.AttachVolume{Volume: v.ID, By: c.by(), Attachment: cluster.Attachment{
		ID: cluster.AttachmentID(rest.NewUUID()), Instance: in.ID, Device: w.Device, Tag: w.Tag, DeleteOnTermination: bool(w.Delete),
		Bus: w.Bus,
	}}
	if w.New != nil {
		op.New = v
	}
	res, err := c.Change(op)
	if err != nil {
		return err
	}
	if v, ok := c.View.Volume(cluster.VolumeID(res.IDs[0])); ok { // A repeated request gets the volume of the first.
		if a, ok := v.AttachmentTo(in.ID); ok {
			return c.sendAttachment(v, a, true)
		}
	}
	return notFound("Volume %s could not be found.", res.IDs[0])
}

func (c *call) detachVolume() error {
	op := &cluster.DetachVolume{Volume: cluster.VolumeID(c.Param("volume")), Instance: cluster.InstanceID(c.Param("server")), By: c.by()}
	if c.first() { // a repetition may find it detached
		in, v, err := c.detachable()
		if err != nil {
			return err
		}
		op.Volume, op.Instance = v.ID, in.ID
	}
	return c.accept(op)
}

// detachable finds the volume of the path, and refuses to take it from a server that cannot let go of it now.
func (c *call) detachable() (*cluster.Instance, *cluster.Volume, error) {
	in, v, a, err := c.attachment()
	if err != nil {
		return nil, nil, err
	}
	if a.Boot {
		return nil, nil, bad("Cannot detach a root device volume")
	}
	if err := c.volumesChange(in, "detach_volume"); err != nil {
		return nil, nil, err
	}
	return in, v, c.nodeAnswers(in)
}

// updateAttachment changes whether a volume goes with its server (since 2.85). To put another volume in its place is for Cinder alone, as in Nova since 2025, and only
// while Cinder moves the first one to another back end: a volume here goes along with its server, and never moves that way.
func (c *call) updateAttachment() error {
	in, v, a, err := c.attachment()
	if err != nil {
		return err
	}
	known := map[string]*schema.Schema{"volumeId": schemaUUID}
	if c.Version >= 85 {
		known["id"], known["serverId"], known["device"] = schemaUUID, schemaUUID, schema.Text(0, 255).OrNull()
		known["tag"], known["delete_on_termination"] = schemaTag.OrNull(), schema.Boolean()
	}
	body, err := osapi.Decode[struct {
		Want updatedAttachment `json:"volumeAttachment"`
	}](c.R, schema.Wrap("volumeAttachment", schema.Record(known, "volumeId")))
	if err != nil {
		return err
	}
	if id, _ := rest.CanonicalUUID(body.Want.Volume); c.Version < 85 || id != string(v.ID) {
		if err := c.allow("os-volumes-attachments:swap", admin); err != nil {
			return err
		}
		return conflict("volume %s is not migrating; this API should only be called by Cinder", v.ID)
	}
	if name := body.Want.fixed(a, v.ID); name != "" {
		return bad("The %s property is not mutable", name)
	}
	goes := a.DeleteOnTermination
	if body.Want.Delete != nil {
		goes = bool(*body.Want.Delete)
	}
	return c.accept(&cluster.UpdateAttachment{Volume: v.ID, Instance: in.ID, DeleteOnTermination: goes})
}

// updatedAttachment is an attachment as a client wants it. What is left out stays.
type updatedAttachment struct {
	ID     *string         `json:"id"`
	Server *string         `json:"serverId"`
	Volume string          `json:"volumeId"`
	Device *string         `json:"device"`
	Tag    *string         `json:"tag"`
	Delete *osapi.FlexBool `json:"delete_on_termination"`
}

// fixed names a property that the client wants otherwise, and that no one can change.
func (u *updatedAttachment) fixed(a *cluster.Attachment, volume cluster.VolumeID) string {
	switch differs := func(want *string, is string) bool { return want != nil && *want != is }; {
	case differs(u.ID, string(volume)):
		return "id"
	case differs(u.Server, string(a.Instance)):
		return "serverId"
	case differs(u.Device, a.Device):
		return "device"
	case differs(u.Tag, a.Tag):
		return "tag"
	}
	return ""
}

// writeVolumes lists a server's volumes in its own record.
func (p *renderer) writeVolumes(j *writer, in *cluster.Instance) {
	j.key("os-extended-volumes:volumes_attached").open('[')
	for v, a := range p.c.View.VolumesOf(in.ID) {
		j.open('{').field("id", string(v.ID))
		if p.c.Version >= 3 {
			j.fieldTruth("delete_on_termination", a.DeleteOnTermination)
		}
		j.close('}')
	}
	j.close(']')
}
