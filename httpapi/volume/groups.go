package volume

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// The microversions that added fields to groups.
const (
	groupSourcesVersion     version = 14
	groupVolumesVersion     version = 25
	groupReplicationVersion version = 38
	groupProjectVersion     version = 58
)

// maxGroupVolumeTypes bounds the list of volume types in a request.
const maxGroupVolumeTypes = 256

func groupRoutes() []route {
	return []route{
		{"GET", "/groups", listGroups(false)},
		{"POST", "/groups", (*call).createGroup},
		{"GET", "/groups/detail", listGroups(true)},
		{"POST", "/groups/action", (*call).createGroupFromSource},
		{"GET", "/groups/{id}", (*call).showGroup},
		{"PUT", "/groups/{id}", (*call).updateGroup},
		{"POST", "/groups/{id}/action", (*call).actOnGroup},
		{"GET", "/group_snapshots", listGroupSnapshots(false)},
		{"POST", "/group_snapshots", (*call).createGroupSnapshot},
		{"GET", "/group_snapshots/detail", listGroupSnapshots(true)},
		{"GET", "/group_snapshots/{id}", (*call).showGroupSnapshot},
		{"DELETE", "/group_snapshots/{id}", (*call).deleteGroupSnapshot},
		{"POST", "/group_snapshots/{id}/action", (*call).actOnGroupSnapshot},
	}
}

// group finds a group that the caller may see.
func (c *call) group(text string) (*cluster.VolumeGroup, error) {
	id, ok := rest.CanonicalUUID(text)
	g, found := c.View.VolumeGroup(cluster.VolumeGroupID(id))
	if !ok || !found || !c.Caller.Sees(g.Project) {
		return nil, missing("Group", text)
	}
	return g, nil
}

// joinGroup puts a volume that is being created in a group, if the request names one.
func (c *call) joinGroup(v *cluster.Volume, text string) error {
	if text == "" {
		return nil
	}
	g, err := c.group(text)
	if err == nil {
		v.Group, v.Traits.Zone = g.ID, cmp.Or(v.Traits.Zone, g.Zone)
	}
	return err
}

func (c *call) renderGroup(g *cluster.VolumeGroup, detailed bool) map[string]any {
	out := map[string]any{"id": g.ID, "name": orNull(g.Name)}
	if !detailed {
		return out
	}
	types := []string{}
	for _, name := range g.VolumeTypes {
		if t, ok := c.View.VolumeType(name); ok {
			types = append(types, t.ID)
		}
	}
	out["status"], out["description"], out["created_at"] = g.Status, orNull(g.Description), stamp(g.Times.Created)
	out["availability_zone"], out["group_type"], out["volume_types"] = cmp.Or(g.Zone, defaultZone), g.Type, types
	if c.Version >= groupSourcesVersion {
		out["group_snapshot_id"], out["source_group_id"] = orNull(string(g.SourceSnapshot)), orNull(string(g.SourceGroup))
	}
	if asked, _ := schema.Truth(c.R.URL.Query().Get("list_volume")); asked && c.Version >= groupVolumesVersion {
		volumes := []cluster.VolumeID{}
		for _, v := range c.View.GroupVolumes(g.ID) {
			volumes = append(volumes, v.ID)
		}
		out["volumes"] = volumes
	}
	if c.Version >= groupReplicationVersion {
		out["replication_status"] = "disabled"
	}
	if c.Version >= groupProjectVersion && c.Caller.Admin() {
		out["project_id"] = g.Project
	}
	return out
}

func listGroups(detailed bool) func(*call) error {
	return func(c *call) error {
		from, _ := c.View.VolumeGroup(cluster.VolumeGroupID(c.indexMarker()))
		return listPage(c, "groups", c.View.VolumeGroupsIn(c.scope(), from), func(g *cluster.VolumeGroup) item {
			return item{id: string(g.ID), born: g.Times.Created, updated: g.Times.Updated,
				show: func() any { return c.renderGroup(g, detailed) },
				values: map[string]string{
					"id": string(g.ID), "name": g.Name, "description": g.Description, "status": string(g.Status),
					"availability_zone": cmp.Or(g.Zone, defaultZone), "group_type_id": g.Type, "user_id": string(g.User),
					"project_id": string(g.Project), "group_snapshot_id": string(g.SourceSnapshot), "source_group_id": string(g.SourceGroup),
				}}
		})
	}
}

func (c *call) showGroup() error {
	g, err := c.group(c.Param("id"))
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"group": c.renderGroup(g, true)})
}

var (
	createGroupSchema = schema.Wrap("group", schema.Loose(namedSchema(map[string]*schema.Schema{
		"group_type": schema.Text(1, maxText), "availability_zone": schemaText,
		"volume_types": schema.ArrayOf(schema.Text(1, maxText), maxGroupVolumeTypes),
	}), "group_type", "volume_types"))
	groupFromSourceSchema = schema.Wrap("create-from-src", schema.Loose(namedSchema(map[string]*schema.Schema{
		"source_group_id": schemaRef, "group_snapshot_id": schemaRef,
	})))
	updateGroupSchema = schema.Wrap("group", schema.Loose(namedSchema(map[string]*schema.Schema{
		"add_volumes": schemaVolumeList, "remove_volumes": schemaVolumeList,
	})))
	resetGroupSchema = schema.Record(map[string]*schema.Schema{"status": schema.Text(1, maxText)}, "status")

	// schemaVolumeList is UUIDs with commas between them.
	schemaVolumeList = schema.Text(0, 40*cluster.MaxGroupVolumes).OrNull()
)

func (c *call) createGroup() error {
	body, err := osapi.Decode[struct {
		Group struct {
			named
			Type        string   `json:"group_type"`
			VolumeTypes []string `json:"volume_types"`
			Zone        string   `json:"availability_zone"`
		} `json:"group"`
	}](c.R, createGroupSchema)
	if err != nil {
		return err
	}
	w := &body.Group
	op := &cluster.CreateVolumeGroup{Group: cluster.VolumeGroup{Zone: w.Zone}}
	if w.Zone != "" && !c.hasZone(w.Zone) {
		return bad("Availability zone '%s' is invalid.", clip(w.Zone))
	}
	for t := range c.View.VolumeGroupTypes() {
		if (t.ID == w.Type || t.Name == w.Type && op.Group.Type == "") && (!t.Private || c.Caller.Admin()) {
			op.Group.Type = t.ID
		}
	}
	if op.Group.Type == "" {
		return missing("Group type", w.Type)
	}
	for _, name := range w.VolumeTypes {
		t, ok := c.typeNamed(name)
		if !ok {
			return missing("Volume type", name)
		}
		op.Group.VolumeTypes = append(op.Group.VolumeTypes, t.ID)
	}
	return c.proposeGroup(op, &w.named)
}

func (c *call) createGroupFromSource() error {
	body, err := osapi.Decode[struct {
		From struct {
			named
			Group    string `json:"source_group_id"`
			Snapshot string `json:"group_snapshot_id"`
		} `json:"create-from-src"`
	}](c.R, groupFromSourceSchema)
	if err != nil {
		return err
	}
	w, op, volumes := &body.From, &cluster.CreateVolumeGroup{}, 0
	switch {
	case (w.Group == "") == (w.Snapshot == ""):
		return bad("Exactly one of group_snapshot_id and source_group_id must be given.")
	case w.Group != "":
		g, err := c.group(w.Group)
		if err != nil {
			return err
		}
		op.Group.SourceGroup, volumes = g.ID, len(c.View.GroupVolumes(g.ID))
	default:
		g, err := c.groupSnapshot(w.Snapshot)
		if err != nil {
			return err
		}
		op.Group.SourceSnapshot, volumes = g.ID, g.Snapshots
	}
	for range volumes {
		op.Volumes = append(op.Volumes, cluster.VolumeID(rest.NewUUID()))
	}
	return c.proposeGroup(op, &w.named)
}

// proposeGroup creates a group in the caller's project.
func (c *call) proposeGroup(op *cluster.CreateVolumeGroup, w *named) error {
	if c.Caller.Project == nil {
		return cluster.Errorf(cluster.Forbidden, "Policy doesn't allow group:create to be performed.")
	}
	g := &op.Group
	g.ID, g.Project, g.User = cluster.VolumeGroupID(rest.NewUUID()), c.Caller.ProjectID(), c.Caller.User.ID
	g.Name, g.Description = orEmpty(w.name()), orEmpty(w.about())
	res, err := c.Change(op)
	if err != nil {
		return err
	}
	if g, err = c.group(res.IDs[0]); err != nil { // not what was proposed, when the client repeats itself
		return err
	}
	return c.reply(http.StatusAccepted, map[string]any{"group": c.renderGroup(g, false)})
}

func (c *call) updateGroup() error {
	g, err := c.group(c.Param("id"))
	if err != nil {
		return err
	}
	body, err := osapi.Decode[struct {
		Group struct {
			Name        *string `json:"name"`
			Description *string `json:"description"`
			Add         string  `json:"add_volumes"`
			Remove      string  `json:"remove_volumes"`
		} `json:"group"`
	}](c.R, updateGroupSchema)
	if err != nil {
		return err
	}
	w := &body.Group // Clients send null for what stays.
	op := &cluster.UpdateVolumeGroup{ID: g.ID, Name: stripped(w.Name), Description: w.Description}
	if op.Add, err = c.volumeList(w.Add); err != nil {
		return err
	}
	if op.Remove, err = c.volumeList(w.Remove); err != nil {
		return err
	}
	if op.Name == nil && op.Description == nil && len(op.Add)+len(op.Remove) == 0 {
		return bad("Specify the name, the description, add_volumes or remove_volumes of the group.")
	}
	return c.then(op, http.StatusAccepted)
}

// volumeList finds the volumes in a comma-separated list of IDs.
func (c *call) volumeList(text string) (all []cluster.VolumeID, _ error) {
	for ref := range strings.SplitSeq(text, ",") {
		if ref = strings.TrimSpace(ref); ref == "" {
			continue
		}
		v, err := c.volume(c.View, ref)
		if err != nil {
			return nil, bad("Invalid volume: Volume %s could not be found.", clip(ref))
		}
		all = append(all, v.ID)
	}
	return all, nil
}

func (c *call) actOnGroup() error {
	g, err := c.group(c.Param("id"))
	if err != nil {
		return err
	}
	name, raw, err := c.oneAction()
	if err != nil {
		return err
	}
	switch name {
	case "delete":
		body, err := read[struct {
			Volumes osapi.FlexBool `json:"delete-volumes"`
		}](raw, schema.Record(map[string]*schema.Schema{"delete-volumes": schema.Boolean()}))
		if err != nil {
			return err
		}
		return c.then(&cluster.DeleteVolumeGroup{ID: g.ID, Volumes: bool(body.Volumes)}, http.StatusAccepted)
	case "reset_status":
		status, err := c.groupStatus("group:reset_status", raw)
		if err != nil {
			return err
		}
		return c.then(&cluster.UpdateVolumeGroup{ID: g.ID, Status: status}, http.StatusAccepted)
	case "enable_replication", "disable_replication", "failover_replication", "list_replication_targets":
		return unsupported("replication of volume groups")
	}
	return bad("There is no such action: %s", clip(name))
}

// groupStatus reads the status that an administrator sets for a group or a group snapshot.
func (c *call) groupStatus(policy string, raw json.RawMessage) (cluster.VolumeGroupStatus, error) {
	if err := c.admin(policy); err != nil {
		return "", err
	}
	body, err := read[struct {
		Status string `json:"status"`
	}](raw, resetGroupSchema)
	return cluster.VolumeGroupStatus(strings.ToLower(body.Status)), err
}
