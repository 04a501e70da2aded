package volume

import (
	"maps"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

func groupTypeRoutes() []route {
	return []route{
		{"GET", "/group_types", (*call).listGroupTypes},
		{"POST", "/group_types", manager((*call).createGroupType)},
		{"GET", "/group_types/{id}", (*call).showGroupType},
		{"PUT", "/group_types/{id}", manager((*call).updateGroupType)},
		{"DELETE", "/group_types/{id}", manager((*call).deleteGroupType)},
		{"GET", "/group_types/{id}/group_specs", manager((*call).listGroupSpecs)},
		{"POST", "/group_types/{id}/group_specs", manager((*call).setGroupSpecs)},
		{"GET", "/group_types/{id}/group_specs/{key}", manager((*call).showGroupSpec)},
		{"PUT", "/group_types/{id}/group_specs/{key}", manager((*call).setGroupSpec)},
		{"DELETE", "/group_types/{id}/group_specs/{key}", manager((*call).deleteGroupSpec)},
	}
}

var (
	schemaGroupSpecs = schema.Map(`^[a-zA-Z0-9\-_:. /]{1,255}$`, schemaText)

	createGroupTypeSchema = schema.Wrap("group_type", schema.Record(map[string]*schema.Schema{
		"name": schema.Text(1, maxText), "description": schemaText, "is_public": schema.Boolean(),
		"group_specs": schemaGroupSpecs.OrNull()}, "name"))
	updateGroupTypeSchema = schema.Wrap("group_type", schema.Record(map[string]*schema.Schema{
		"name": schema.Text(1, maxText).OrNull(), "description": schemaText, "is_public": schema.Boolean()}))
)

type groupTypeBody struct {
	Type struct {
		Name        *string           `json:"name"`
		Description *string           `json:"description"`
		Public      *osapi.FlexBool   `json:"is_public"`
		Specs       map[string]string `json:"group_specs"`
	} `json:"group_type"`
}

// applyTo changes a group type as far as the body says.
func (b *groupTypeBody) applyTo(t *cluster.VolumeGroupType) error {
	w := &b.Type
	if w.Name == nil && w.Description == nil && w.Public == nil {
		return bad("Specify the name, the description or is_public of the group type.")
	}
	if w.Name != nil {
		t.Name = strings.TrimSpace(*w.Name)
	}
	if w.Description != nil {
		t.Description = *w.Description
	}
	if w.Public != nil {
		t.Private = !bool(*w.Public)
	}
	return nil
}

func (c *call) renderGroupType(t *cluster.VolumeGroupType) map[string]any {
	out := map[string]any{"id": t.ID, "name": t.Name, "description": orNull(t.Description), "is_public": !t.Private}
	if c.Caller.Admin() {
		out["group_specs"] = orObject(t.Specs)
	}
	return out
}

// groupType finds the group type that the path names. There is no default group type.
func (c *call) groupType(view *cluster.View) (*cluster.VolumeGroupType, error) {
	t, ok := view.VolumeGroupType(c.Param("id"))
	if !ok || t.Private && !c.Caller.Admin() {
		return nil, missing("Group type", c.Param("id"))
	}
	return t, nil
}

func (c *call) listGroupTypes() error {
	listed, err := c.visibilityFilter()
	if err != nil {
		return err
	}
	var items []item
	for t := range c.View.VolumeGroupTypes() {
		if listed(t.Private) && (!t.Private || c.Caller.Admin()) {
			items = append(items, item{id: t.ID, born: t.Created, show: func() any { return c.renderGroupType(t) },
				values: map[string]string{"id": t.ID, "name": t.Name}})
		}
	}
	return c.list("group_types", items)
}

func (c *call) showGroupType() error {
	t, err := c.groupType(c.View)
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"group_type": c.renderGroupType(t)})
}

func (c *call) createGroupType() error {
	body, err := osapi.Decode[groupTypeBody](c.R, createGroupTypeSchema)
	if err != nil {
		return err
	}
	t := cluster.VolumeGroupType{ID: rest.NewUUID(), Specs: body.Type.Specs}
	if err := body.applyTo(&t); err != nil {
		return err
	}
	res, err := c.Change(&cluster.PutVolumeGroupType{Type: t})
	if err != nil {
		return err
	}
	made, ok := c.View.VolumeGroupType(res.IDs[0])
	if !ok {
		return missing("Group type", res.IDs[0])
	}
	return c.reply(http.StatusAccepted, map[string]any{"group_type": c.renderGroupType(made)})
}

// changeGroupType changes a copy of the group type that the path names, and stores it.
func (c *call) changeGroupType(change func(*cluster.VolumeGroupType) error) error {
	return c.Update(func(view *cluster.View) (cluster.Op, error) {
		old, err := c.groupType(view)
		if err != nil {
			return nil, err
		}
		t := old.Clone()
		t.Specs = orObject(t.Specs)
		if err := change(t); err != nil {
			return nil, err
		}
		return &cluster.PutVolumeGroupType{Type: *t}, nil
	})
}

func (c *call) updateGroupType() error {
	body, err := osapi.Decode[groupTypeBody](c.R, updateGroupTypeSchema)
	if err != nil {
		return err
	}
	if err := c.changeGroupType(body.applyTo); err != nil {
		return err
	}
	return c.showGroupType()
}

func (c *call) deleteGroupType() error {
	if _, err := c.groupType(c.View); err != nil && !rest.Repeats(c.R, c.View) {
		return err
	}
	return c.then(&cluster.DeleteVolumeGroupType{ID: c.Param("id")}, http.StatusAccepted)
}

func (c *call) listGroupSpecs() error {
	t, err := c.groupType(c.View)
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"group_specs": orObject(t.Specs)})
}

func (c *call) showGroupSpec() error {
	t, err := c.groupType(c.View)
	if err != nil {
		return err
	}
	key := c.Param("key")
	value, ok := t.Specs[key]
	if !ok {
		return missing("Group spec", key)
	}
	return c.reply(http.StatusOK, map[string]string{key: value})
}

func (c *call) addGroupSpecs(specs map[string]string) error {
	return c.changeGroupType(func(t *cluster.VolumeGroupType) error {
		maps.Copy(t.Specs, specs)
		return nil
	})
}

func (c *call) setGroupSpecs() error {
	body, err := osapi.Decode[struct {
		Specs map[string]string `json:"group_specs"`
	}](c.R, schema.Wrap("group_specs", schemaGroupSpecs))
	if err != nil {
		return err
	}
	if err := c.addGroupSpecs(body.Specs); err != nil {
		return err
	}
	return c.reply(http.StatusAccepted, map[string]any{"group_specs": body.Specs})
}

func (c *call) setGroupSpec() error {
	spec, err := osapi.Decode[map[string]string](c.R, schemaGroupSpecs)
	if err != nil {
		return err
	}
	if _, ok := spec[c.Param("key")]; !ok || len(spec) > 1 {
		return bad("Request body and URI mismatch")
	}
	if err := c.addGroupSpecs(spec); err != nil {
		return err
	}
	return c.reply(http.StatusOK, spec)
}

func (c *call) deleteGroupSpec() error {
	key := c.Param("key")
	err := c.changeGroupType(func(t *cluster.VolumeGroupType) error {
		if _, ok := t.Specs[key]; !ok && !rest.Repeats(c.R, c.View) {
			return missing("Group spec", key)
		}
		delete(t.Specs, key)
		return nil
	})
	if err != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}
