package volume

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// groupSnapshot finds a group snapshot that the caller may see.
func (c *call) groupSnapshot(text string) (*cluster.GroupSnapshot, error) {
	id, ok := rest.CanonicalUUID(text)
	g, found := c.View.GroupSnapshot(cluster.GroupSnapshotID(id))
	if !ok || !found || !c.Caller.Sees(g.Project) {
		return nil, missing("GroupSnapshot", text)
	}
	return g, nil
}

// groupTypeOf returns the ID of the type of a snapshot's group. The group outlives its snapshots.
func (c *call) groupTypeOf(g *cluster.GroupSnapshot) string {
	group, _ := c.View.VolumeGroup(g.Group)
	return group.Type
}

func (c *call) renderGroupSnapshot(g *cluster.GroupSnapshot, detailed bool) map[string]any {
	out := map[string]any{"id": g.ID, "name": orNull(g.Name)}
	if !detailed {
		return out
	}
	out["status"], out["description"], out["created_at"] = g.Status, orNull(g.Description), stamp(g.Times.Created)
	out["group_id"], out["group_type_id"] = g.Group, c.groupTypeOf(g)
	if c.Version >= groupProjectVersion && c.Caller.Admin() {
		out["project_id"] = g.Project
	}
	return out
}

func listGroupSnapshots(detailed bool) func(*call) error {
	return func(c *call) error {
		from, _ := c.View.GroupSnapshot(cluster.GroupSnapshotID(c.indexMarker()))
		return listPage(c, "group_snapshots", c.View.GroupSnapshotsIn(c.scope(), from), func(g *cluster.GroupSnapshot) item {
			return item{id: string(g.ID), born: g.Times.Created, updated: g.Times.Updated,
				show: func() any { return c.renderGroupSnapshot(g, detailed) },
				values: map[string]string{
					"id": string(g.ID), "name": g.Name, "description": g.Description, "status": string(g.Status),
					"group_id": string(g.Group), "group_type_id": c.groupTypeOf(g), "user_id": string(g.User), "project_id": string(g.Project),
				}}
		})
	}
}

func (c *call) showGroupSnapshot() error {
	g, err := c.groupSnapshot(c.Param("id"))
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"group_snapshot": c.renderGroupSnapshot(g, true)})
}

var createGroupSnapshotSchema = schema.Wrap("group_snapshot",
	schema.Loose(namedSchema(map[string]*schema.Schema{"group_id": schema.Text(1, maxText)}), "group_id"))

func (c *call) createGroupSnapshot() error {
	body, err := osapi.Decode[struct {
		Snapshot struct {
			named
			Group string `json:"group_id"`
		} `json:"group_snapshot"`
	}](c.R, createGroupSnapshotSchema)
	if err != nil {
		return err
	}
	w := &body.Snapshot
	group, err := c.group(w.Group)
	if err != nil {
		return err
	}
	op := &cluster.CreateGroupSnapshot{Snapshot: cluster.GroupSnapshot{
		ID: cluster.GroupSnapshotID(rest.NewUUID()), User: c.Caller.User.ID, Group: group.ID,
		Name: orEmpty(w.name()), Description: orEmpty(w.about()),
	}}
	for range c.View.GroupVolumes(group.ID) {
		op.Snapshots = append(op.Snapshots, cluster.SnapshotID(rest.NewUUID()))
	}
	res, err := c.Change(op)
	if err != nil {
		return err
	}
	g, err := c.groupSnapshot(res.IDs[0])
	if err != nil {
		return err
	}
	out := c.renderGroupSnapshot(g, false)
	out["group_type_id"] = group.Type
	return c.reply(http.StatusAccepted, map[string]any{"group_snapshot": out})
}

func (c *call) deleteGroupSnapshot() error {
	g, err := c.groupSnapshot(c.Param("id"))
	if err != nil {
		return err
	}
	return c.then(&cluster.DeleteGroupSnapshot{ID: g.ID}, http.StatusAccepted)
}

func (c *call) actOnGroupSnapshot() error {
	g, err := c.groupSnapshot(c.Param("id"))
	if err != nil {
		return err
	}
	name, raw, err := c.oneAction()
	if err != nil {
		return err
	}
	if name != "reset_status" {
		return bad("There is no such action: %s", clip(name))
	}
	status, err := c.groupStatus("group:reset_group_snapshot_status", raw)
	if err != nil {
		return err
	}
	return c.then(&cluster.ResetGroupSnapshot{ID: g.ID, Status: status}, http.StatusAccepted)
}
