package clusterapi

import (
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// listedProject returns the project whose objects a list shows, or "" for all projects.
func (c *call) listedProject() (cluster.ProjectID, error) {
	all, err := c.flag("all_projects")
	switch text := c.r.URL.Query().Get("project_id"); {
	case err != nil:
		return "", err
	case text != "":
		return c.findProject(text)
	case all && c.admin:
		return "", nil
	}
	return c.project, nil
}

// findServer finds a server by its ID, or by its name in a project. An empty project means all.
// The request's event joins that server's history.
func (c *call) findServer(text string, project cluster.ProjectID) (*cluster.Instance, error) {
	in, err := c.lookUpServer(text, project)
	if err == nil {
		rest.AuditServer(c.r, c.view, in.ID)
	}
	return in, err
}

func (c *call) lookUpServer(text string, project cluster.ProjectID) (*cluster.Instance, error) {
	id, _ := rest.CanonicalUUID(text)
	if in, ok := c.view.Instance(cluster.InstanceID(id)); ok && c.sees(in.Project) {
		return in, nil
	}
	var found []*cluster.Instance
	for name, id := range c.view.InstanceNames(project, text) {
		if name != text { // Longer names with this prefix come last.
			break
		}
		if in, ok := c.view.Instance(id); ok && in.Wanted != cluster.WantDeleted && in.Mode.Reclaim == 0 {
			found = append(found, in)
		}
	}
	found = withoutTrials(c.view, found, func(in *cluster.Instance) cluster.ProjectID { return in.Project })
	if len(found) == 0 {
		found = withShortID(text, c.view.Instances(), func(in *cluster.Instance) string { return c.visibleID(string(in.ID), in.Project) })
	}
	return only("Server", text, found, func(in *cluster.Instance) string { return string(in.ID) })
}

// findVolume finds a volume by its ID, or by its name in the caller's project.
func (c *call) findVolume(text string) (*cluster.Volume, error) {
	return c.findVolumeIn(text, c.project)
}

// findVolumeIn finds a volume by its ID, or by its name in a project. An empty project means all.
func (c *call) findVolumeIn(text string, project cluster.ProjectID) (*cluster.Volume, error) {
	id, _ := rest.CanonicalUUID(text)
	if v, ok := c.view.Volume(cluster.VolumeID(id)); ok && c.sees(v.Project) {
		return v, nil
	}
	var found []*cluster.Volume
	for v := range c.view.VolumesIn(project) {
		if v.Name == text {
			found = append(found, v)
		}
	}
	found = withoutTrials(c.view, found, func(v *cluster.Volume) cluster.ProjectID { return v.Project })
	if len(found) == 0 {
		found = withShortID(text, c.view.Volumes(), func(v *cluster.Volume) string { return c.visibleID(string(v.ID), v.Project) })
	}
	return only("Volume", text, found, func(v *cluster.Volume) string { return string(v.ID) })
}

// maxListedIDs is how many IDs the error about an ambiguous name lists.
const maxListedIDs = 5

// only returns the one object that has a name.
func only[T any](what, name string, found []*T, id func(*T) string) (*T, error) {
	switch len(found) {
	case 0:
		return nil, notFound(what, name)
	case 1:
		return found[0], nil
	}
	var ids []string
	for _, x := range found[:min(len(found), maxListedIDs)] {
		ids = append(ids, id(x))
	}
	return nil, cluster.Errorf(cluster.Conflict, "%d %ss are named %.64q. Use an ID, such as %s.",
		len(found), strings.ToLower(what), name, strings.Join(ids, ", "))
}

func notFound(what, name string) error {
	return cluster.Errorf(cluster.NotFound, "%s %.64q could not be found.", what, name)
}

// optionalTime returns nil, which is null in JSON, for the zero time.
func optionalTime(t cluster.Time) *time.Time {
	if t == 0 {
		return nil
	}
	return new(t.Std())
}

// countTrue counts the conditions that hold.
func countTrue(conditions ...bool) (n int) {
	for _, holds := range conditions {
		if holds {
			n++
		}
	}
	return n
}
