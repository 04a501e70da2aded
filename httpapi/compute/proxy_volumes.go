package compute

import (
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

func (c *call) listOldVolumes() error {
	return sendPage(c, "volumes", c.View.VolumesIn(c.Caller.ProjectID()), c.writeOldVolume)
}

// writeOldVolume writes a volume in the words of the time when Nova had them.
func (c *call) writeOldVolume(j *writer, v *cluster.Volume) {
	j.open('{').field("id", string(v.ID)).field("status", string(v.Status)).fieldNum("size", v.SizeGiB)
	j.field("availabilityZone", c.View.ZoneOfVolume(v)).key("createdAt").micros(v.Times.Created)
	j.fieldOrNull("displayName", v.Name).fieldOrNull("displayDescription", v.Description).field("volumeType", c.View.VolumeTypeName(v.Type))
	j.key("snapshotId")
	if v.Source != nil {
		j.nullable(string(v.Source.Snapshot))
	} else {
		j.null()
	}
	j.key("metadata").texts(v.Metadata).key("attachments").open('[').open('{') // an empty object where there is none
	if len(v.Attachments) > 0 && v.Attachments[0].Shown() != cluster.Attaching {
		a := &v.Attachments[0]
		j.field("id", string(v.ID)).field("volumeId", string(v.ID)).field("serverId", string(a.Instance)).field("device", a.Device)
	}
	j.close('}').close(']').close('}')
}

// oldVolume finds the volume that the path names.
func (c *call) oldVolume(id string) (*cluster.Volume, error) {
	v, ok := c.View.Volume(cluster.VolumeID(id))
	if !ok || !c.Caller.Sees(v.Project) {
		return nil, notFound("Volume %s could not be found.", id)
	}
	return v, nil
}

func (c *call) showOldVolume() error {
	v, err := c.oldVolume(c.Param("volume"))
	if err != nil {
		return err
	}
	return sendOne(c, "volume", v, c.writeOldVolume)
}

func (c *call) deleteOldVolume() error {
	id := cluster.VolumeID(c.Param("volume"))
	if _, err := c.oldVolume(string(id)); err != nil && c.first() {
		return err
	}
	if _, err := c.Change(&cluster.DeleteVolume{ID: id}); err != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}

var oldVolumeSchema = schema.Wrap("volume", schema.Record(map[string]*schema.Schema{
	"size": schemaCount, "volume_type": schema.Text(0, 255), "metadata": schemaMetadata, "snapshot_id": schema.Text(1, 255),
	"availability_zone": schema.Text(1, 255), "display_name": schema.Text(0, 255), "display_description": schema.Text(0, 255),
}, "size"))

func (c *call) createOldVolume() error {
	body, err := osapi.Decode[struct {
		Volume struct {
			Size        osapi.OptionalInt `json:"size"`
			Type        string            `json:"volume_type"`
			Metadata    map[string]string `json:"metadata"`
			Snapshot    string            `json:"snapshot_id"`
			Zone        string            `json:"availability_zone"`
			Name        string            `json:"display_name"`
			Description string            `json:"display_description"`
		} `json:"volume"`
	}](c.R, oldVolumeSchema)
	if err != nil {
		return err
	}
	w := &body.Volume
	switch {
	case c.Caller.Project == nil:
		return cluster.Errorf(cluster.Forbidden, "Policy doesn't allow os_compute_api:os-volumes:create to be performed.")
	case w.Zone != "" && !slices.Contains(c.zones(), w.Zone):
		return bad("Invalid input received: Availability zone '%s' is invalid.", w.Zone)
	}
	d := &blockDevice{Source: "blank", Destination: "volume", Size: w.Size, Type: w.Type}
	if w.Snapshot != "" {
		d.Source, d.UUID = "snapshot", w.Snapshot
		if _, err := c.oldSnapshot(w.Snapshot); err != nil {
			return err
		}
	}
	o := &order{call: c}
	if err := o.checkDevice(d); err != nil {
		return err
	}
	if err := o.checkVolumeKeys(d); err != nil {
		return err
	}
	v := o.newVolume(d, "")
	v.Name, v.Description, v.Metadata, v.Traits.Zone = w.Name, w.Description, w.Metadata, w.Zone
	res, err := c.Change(&cluster.CreateVolume{Volume: *v})
	if err != nil {
		return err
	}
	made, err := c.oldVolume(res.IDs[0])
	if err != nil {
		return err
	}
	c.W.Header().Set("Location", c.links.self+"/os-volumes/"+string(made.ID))
	return sendOne(c, "volume", made, c.writeOldVolume)
}

func (c *call) listOldSnapshots() error {
	return sendPage(c, "snapshots", c.View.SnapshotsIn(c.Caller.ProjectID()), (*writer).oldSnapshot)
}

func (j *writer) oldSnapshot(n *cluster.VolumeSnapshot) {
	j.open('{').field("id", string(n.ID)).field("volumeId", string(n.Volume)).field("status", string(n.Status)).fieldNum("size", n.SizeGiB)
	j.key("createdAt").micros(n.Times.Created).fieldOrNull("displayName", n.Name).fieldOrNull("displayDescription", n.Description).close('}')
}

// oldSnapshot finds a volume's snapshot.
func (c *call) oldSnapshot(id string) (*cluster.VolumeSnapshot, error) {
	n, ok := c.View.Snapshot(cluster.SnapshotID(id))
	if !ok || !c.Caller.Sees(n.Project) {
		return nil, notFound("Snapshot %s could not be found.", id)
	}
	return n, nil
}

func (c *call) showOldSnapshot() error {
	n, err := c.oldSnapshot(c.Param("snapshot"))
	if err != nil {
		return err
	}
	return sendOne(c, "snapshot", n, (*writer).oldSnapshot)
}

func (c *call) deleteOldSnapshot() error {
	id := cluster.SnapshotID(c.Param("snapshot"))
	if _, err := c.oldSnapshot(string(id)); err != nil && c.first() {
		return err
	}
	if _, err := c.Change(&cluster.DeleteVolumeSnapshot{ID: id}); err != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}

var oldSnapshotSchema = schema.Wrap("snapshot", schema.Record(map[string]*schema.Schema{
	"volume_id": schema.Text(0, 255), "force": schema.Boolean(), "display_name": schema.Text(0, 255), "display_description": schema.Text(0, 255),
}, "volume_id"))

func (c *call) createOldSnapshot() error {
	body, err := osapi.Decode[struct {
		Snapshot struct {
			Volume      string         `json:"volume_id"`
			Force       osapi.FlexBool `json:"force"`
			Name        string         `json:"display_name"`
			Description string         `json:"display_description"`
		} `json:"snapshot"`
	}](c.R, oldSnapshotSchema)
	if err != nil {
		return err
	}
	w := &body.Snapshot
	v, err := c.oldVolume(w.Volume)
	if err != nil {
		return err
	}
	res, err := c.Change(&cluster.CreateVolumeSnapshot{Force: bool(w.Force), Encrypted: true,
		Snapshot: cluster.VolumeSnapshot{ID: cluster.SnapshotID(rest.NewUUID()), Project: v.Project, User: c.Caller.User.ID, Volume: v.ID,
			Name: w.Name, Description: w.Description}})
	if err != nil {
		return err
	}
	n, err := c.oldSnapshot(res.IDs[0])
	if err != nil {
		return err
	}
	return sendOne(c, "snapshot", n, (*writer).oldSnapshot)
}
