package volume

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/schema"
)

func defaultTypeRoutes() []route {
	return []route{
		{"GET", "/default-types", (*call).listDefaultTypes},
		{"GET", "/default-types/{project}", (*call).showDefaultType},
		{"PUT", "/default-types/{project}", manager((*call).setDefaultType)},
		{"DELETE", "/default-types/{project}", manager((*call).unsetDefaultType)},
	}
}

func renderDefaultType(d *cluster.ProjectVolumeType) map[string]any {
	return map[string]any{"project_id": d.Project, "volume_type_id": d.Type}
}

func (c *call) listDefaultTypes() error {
	all := []any{}
	for d := range c.View.ProjectVolumeTypes() {
		if c.Caller.Sees(d.Project) {
			all = append(all, renderDefaultType(d))
		}
	}
	return c.reply(http.StatusOK, map[string]any{"default_types": all})
}

func (c *call) showDefaultType() error {
	d, ok := c.View.ProjectVolumeType(cluster.ProjectID(c.Param("project")))
	if !ok || !c.Caller.Sees(d.Project) {
		return missing("Default type for project", c.Param("project"))
	}
	return c.reply(http.StatusOK, map[string]any{"default_type": renderDefaultType(d)})
}

var defaultTypeSchema = schema.Wrap("default_type",
	schema.Record(map[string]*schema.Schema{"volume_type": schema.Text(1, maxText)}, "volume_type"))

func (c *call) setDefaultType() error {
	body, err := osapi.Decode[struct {
		Default struct {
			Type string `json:"volume_type"`
		} `json:"default_type"`
	}](c.R, defaultTypeSchema)
	if err != nil {
		return err
	}
	project := cluster.ProjectID(c.Param("project"))
	_, exists := c.View.Project(project)
	t, ok := c.View.VolumeType(body.Default.Type)
	switch {
	case !exists:
		return missing("Project", string(project))
	case !ok:
		return bad("Volume type %s could not be found.", clip(body.Default.Type))
	}
	set := &cluster.SetProjectVolumeType{Default: cluster.ProjectVolumeType{Project: project, Type: t.ID}}
	if _, err := c.Change(set); err != nil {
		return err
	}
	return c.showDefaultType()
}

func (c *call) unsetDefaultType() error {
	project := cluster.ProjectID(c.Param("project"))
	if _, ok := c.View.ProjectVolumeType(project); !ok {
		return c.done(http.StatusNoContent)
	}
	return c.then(&cluster.SetProjectVolumeType{Default: cluster.ProjectVolumeType{Project: project}}, http.StatusNoContent)
}
