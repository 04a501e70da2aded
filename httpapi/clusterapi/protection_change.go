package clusterapi

import (
	"cmp"
	"maps"
	"strconv"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/failover"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// ProtectionChange is the body of a request to change a server's protection, below the key "protection".
// What it leaves out stays.
type ProtectionChange struct {
	// HA turns on all that failover needs, including a replica. Turning it off keeps the replica.
	HA *bool `json:"ha,omitempty"`

	// Disposable marks the server as needing no protection, so that Status reports no gaps for it.
	Disposable *bool `json:"disposable,omitempty"`
}

// ProjectProtection is what a project's new servers get.
type ProjectProtection struct {
	HA bool `json:"ha"`

	// WithoutHA counts the project's servers that do not ask for HA and are not disposable. Only responses have it.
	WithoutHA int `json:"servers_without_ha,omitempty"`
}

var ChangeProtection = lateBodyRoute("PUT /instances/{instance}/protection", forMembers, classWrite, (*call).changeProtection,
	spec{body: "protection",
		summary: "Turn a server's HA on or off, or mark it as disposable", doc: "../operations/protect.md"})

func (c *call) changeProtection(read lateBody[ProtectionChange]) (Protection, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return Protection{}, err
	}
	req, err := read()
	if err != nil {
		return Protection{}, err
	}
	id := in.ID
	_, err = rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) {
		c.view = view
		in, err := c.findServer(string(id), c.project)
		if err != nil {
			return nil, err
		}
		metadata, err := c.protectedMetadata(in, req)
		if err != nil || maps.Equal(metadata, in.Spec.Metadata) {
			return nil, err
		}
		return &cluster.UpdateInstance{ID: id, Revision: in.Revision, Metadata: &metadata}, nil
	})
	if err != nil {
		return Protection{}, err
	}
	c.view = c.Backend.Local()
	if in, err = c.findServer(string(id), c.project); err != nil {
		return Protection{}, err
	}
	return c.protectionOf(c.judge(c.view), in, c.admin), nil
}

// protectedMetadata returns a server's metadata with a change.
func (c *call) protectedMetadata(in *cluster.Instance, change ProtectionChange) (map[string]string, error) {
	if in.Wanted == cluster.WantDeleted || in.Mode.Reclaim != 0 {
		return nil, cluster.Errorf(cluster.Conflict, "Server %s is deleted.", in.Spec.Name)
	}
	next := *in
	if mark := change.Disposable; mark != nil {
		if failover.Set(&next.Spec, cluster.KeyDisposable, ""); next.Spec.Disposable() != *mark {
			failover.Set(&next.Spec, cluster.KeyDisposable, strconv.FormatBool(*mark))
		}
	}
	switch {
	case change.HA == nil:
	case !*change.HA:
		failover.Disable(&next.Spec)
	default:
		var volumes []*cluster.Volume
		for v := range c.view.VolumesOf(in.ID) {
			volumes = append(volumes, v)
		}
		if err := cmp.Or(c.view.CheckFeature(in, cluster.FeatureHA), failover.Enable(c.view, &next.Spec, volumes)); err != nil {
			return nil, err
		}
		if in.Node != "" && in.Replica == nil && c.view.AsksReplica(&next) {
			if why := c.Placer.NoPlaceForCopy(&next); why != "" {
				return nil, cluster.Errorf(cluster.Conflict, "The server cannot have HA, because it needs a replica and %s.", rest.MessageFor(c.view, c.admin, why))
			}
		}
	}
	return next.Spec.Metadata, failover.CheckQuota(c.view, in.Project, c.user, in.Spec.Metadata, next.Spec.Metadata)
}

// protectClone gives a clone the HA that the request or its project asks for. Otherwise it has that of its original.
func (c *call) protectClone(as *cluster.RestoreServerBackup, asked *bool) error {
	var volumes []*cluster.Volume
	for _, v := range as.Server.Volumes {
		volumes = append(volumes, v.New)
	}
	if as.Root != nil {
		volumes = append(volumes, as.Root.New)
	}
	if asked != nil && !*asked {
		failover.Set(&as.Spec, cluster.KeyReplicas, "")
	}
	saved := as.Spec.Metadata
	if err := failover.ForNewServer(c.view, as.Project, asked, &as.Spec, volumes); err != nil {
		return err
	}
	return failover.CheckQuota(c.view, as.Project, c.user, saved, as.Spec.Metadata)
}

var ChangeProjectProtection = lateBodyRoute("PUT /projects/{project}/protection", forAdmins, classWrite, (*call).changeProjectProtection,
	spec{body: "protection", reply: "protection", summary: "Make HA the default of a project", doc: "../operations/protect.md"})

func (c *call) changeProjectProtection(read lateBody[ProjectProtection]) (ProjectProtection, error) {
	id, err := c.findProject(rest.Param(c.r, "project"))
	if err != nil {
		return ProjectProtection{}, err
	}
	req, err := read()
	if err != nil {
		return ProjectProtection{}, err
	}
	out := ProjectProtection{HA: req.HA}
	rest.AuditDetail(c.r, "HA for new servers: "+strconv.FormatBool(out.HA)+".")
	if _, err = rest.Update(c.r, c.Backend, func(view *cluster.View) (cluster.Op, error) { return withDefaultHA(view, id, out.HA) }); err != nil {
		return ProjectProtection{}, err
	}
	for in := range c.view.InstancesOf(id, nil) {
		if !in.HA() && !in.Spec.Disposable() && in.Wanted != cluster.WantDeleted && in.Mode.Reclaim == 0 {
			out.WithoutHA++
		}
	}
	return out, nil
}

func withDefaultHA(view *cluster.View, id cluster.ProjectID, on bool) (cluster.Op, error) {
	old, ok := view.Project(id)
	switch why := failover.TooFewHosts(view); {
	case !ok:
		return nil, notFound("Project", string(id))
	case on && why != "":
		return nil, cluster.Errorf(cluster.Conflict, "HA cannot be the project's default, because %s.", why)
	}
	p := *old
	p.Extra = map[string]string{}
	maps.Copy(p.Extra, old.Extra)
	if p.Extra[cluster.KeyHA] = "true"; !on {
		delete(p.Extra, cluster.KeyHA)
	}
	return &cluster.PutProject{Project: p}, nil
}
