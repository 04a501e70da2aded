package clusterapi

import (
	"net/http"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// backupRoutes adds the routes of targets, backups and schedules. Their handlers check the caller.
func (s *server) backupRoutes(r chi.Router) {
	r.Get("/backup-targets", s.forBackups(http.StatusOK, (*backupCall).listTargets))
	withCA := r.With(rest.WithBodyLimit(rest.MaxBodyWithCA))
	withCA.Post("/backup-targets", s.forBackups(http.StatusCreated, (*backupCall).createTarget))
	withCA.Post("/protect", s.forBackups(http.StatusOK, (*backupCall).protectCluster))
	r.Get("/backup-targets/{target}", s.forBackups(http.StatusOK, (*backupCall).showTarget))
	withCA.Patch("/backup-targets/{target}", s.forBackups(http.StatusOK, (*backupCall).updateTarget))
	r.Delete("/backup-targets/{target}", s.forBackups(http.StatusOK, (*backupCall).deleteTarget))
	r.Get("/backup-targets/{target}/recovery-key", func(w http.ResponseWriter, r *http.Request) {
		rest.AuditRead(r)
		w.Header().Set("Cache-Control", "no-store")
		s.forBackups(http.StatusOK, (*backupCall).showRecoveryKey)(w, r)
	})
	r.Post("/backup-targets/{target}/verify", s.forBackups(http.StatusAccepted, (*backupCall).verifyTarget))
	r.Post("/backup-targets/{target}/collect", s.forBackups(http.StatusAccepted, (*backupCall).collectTarget))
	r.Post("/backup-targets/{target}/restore-project", s.forBackups(http.StatusAccepted, (*backupCall).restoreProjectFrom))

	r.Get("/backups", s.forBackups(http.StatusOK, (*backupCall).listBackups))
	r.Post("/backups", s.forBackups(http.StatusAccepted, (*backupCall).createBackup))
	r.Get("/backups/{backup}", s.forBackups(http.StatusOK, (*backupCall).showBackup))
	r.Delete("/backups/{backup}", s.forBackups(http.StatusOK, (*backupCall).deleteBackup))
	r.Post("/backups/{backup}/verify", s.forBackups(http.StatusAccepted, (*backupCall).verifyBackup))
	r.Post("/backups/{backup}/restore", s.forBackups(http.StatusAccepted, (*backupCall).restoreBackup))
	r.Post("/backups/{backup}/protect", s.forBackups(http.StatusOK, (*backupCall).protectBackup))
	r.Post("/backups/{backup}/recover", s.forBackups(http.StatusOK, (*backupCall).recoverBackup))
	r.Post("/backups/{backup}/test", s.forBackups(http.StatusAccepted, (*backupCall).testBackup))
	r.Get("/backups/{backup}/files", s.forBackups(http.StatusOK, (*backupCall).listFiles))
	r.Get("/backups/{backup}/download", s.downloadFile)
	r.Post("/backups/{backup}/download-link", s.forBackups(http.StatusCreated, (*backupCall).createDownloadLink))
	r.Get("/instances/{instance}/restore", s.forBackups(http.StatusOK, (*backupCall).showRestore))
	r.Post("/instances/{instance}/cancel-restore", s.forBackups(http.StatusOK, (*backupCall).cancelRestore))
	r.Post("/projects/{project}/end-drill", s.forBackups(http.StatusOK, (*backupCall).endDrill))
	s.standbyRoutes(r)
	r.Get("/backup-coverage", s.forBackups(http.StatusOK, (*backupCall).showCoverage))

	r.Get("/backup-schedules", s.forBackups(http.StatusOK, (*backupCall).listSchedules))
	r.Post("/backup-schedules", s.forBackups(http.StatusCreated, (*backupCall).createSchedule))
	r.Get("/backup-schedules/{schedule}", s.forBackups(http.StatusOK, (*backupCall).showSchedule))
	r.Patch("/backup-schedules/{schedule}", s.forBackups(http.StatusOK, (*backupCall).updateSchedule))
	r.Delete("/backup-schedules/{schedule}", s.forBackups(http.StatusOK, (*backupCall).deleteSchedule))
	r.Post("/backup-schedules/{schedule}/run", s.forBackups(http.StatusAccepted, (*backupCall).runSchedule))
}

// backupCall is one request about backups.
type backupCall struct {
	*server
	r       *http.Request
	view    *cluster.View
	admin   bool              // an administrator, or root on the local socket
	project cluster.ProjectID // of the caller's token; empty on the local socket
	user    cluster.UserID

	snapshots bool // the route is about schedules of snapshots, and not of backups
}

// forBackups serves a route for readers if it reads, and for members if it writes.
func (s *server) forBackups(status int, do func(*backupCall) (any, error)) http.HandlerFunc {
	return reply(status, func(r *http.Request) (any, error) {
		c, err := s.newBackupCall(r)
		if err != nil {
			return nil, err
		}
		return do(c)
	})
}

func (s *server) newBackupCall(r *http.Request) (_ *backupCall, err error) {
	c := &backupCall{server: s, r: r, user: s.by(r).User}
	if c.admin, c.project, err = s.scope(r); err != nil {
		return nil, err
	}
	writes := r.Method != http.MethodGet
	if writes && !c.admin {
		if err := rest.CallerFrom(r.Context()).RequireMember(); err != nil {
			return nil, err
		}
	}
	if c.view, err = rest.View(r, s.Backend); err != nil {
		return nil, err
	}
	return c, nil
}

// change commits a command and returns the ID of its object. The view then includes the change.
func (c *backupCall) change(op cluster.Op) (string, error) {
	res, err := rest.Change(c.r, c.Backend, op)
	if err != nil {
		return "", err
	}
	c.view = c.Backend.Local()
	return res.IDs[0], nil
}

// unlessRepeated drops the error of a lookup if the request is a retry of the deletion that caused it.
func (c *backupCall) unlessRepeated(err error) error {
	if cluster.CodeOf(err) == cluster.NotFound && rest.Repeats(c.r, c.view) {
		return nil
	}
	return err
}

func (c *backupCall) sees(p cluster.ProjectID) bool { return c.admin || p != "" && p == c.project }

func (c *backupCall) requireAdmin() error {
	if c.admin {
		return nil
	}
	return rest.CallerFrom(c.r.Context()).RequireAdmin()
}

// requireUnrestrictedAdmin also refuses tokens that an administrator has delegated with limits. It
// guards what reveals a secret or decides where data goes.
func (c *backupCall) requireUnrestrictedAdmin() error {
	if err := c.requireAdmin(); err != nil || c.socket {
		return err
	}
	caller := rest.CallerFrom(c.r.Context())
	credential, ok := c.view.Credential(caller.Credential)
	if caller.Trust != "" || caller.Credential != "" && (!ok || !credential.Unrestricted) {
		return cluster.Errorf(cluster.Forbidden, "A trust or a restricted application credential cannot be used for this request.")
	}
	return nil
}

// flag reads a boolean query parameter, which is false if it is absent.
func (c *backupCall) flag(name string) (bool, error) {
	text := c.r.URL.Query().Get(name)
	value, err := usertext.Bool(text)
	if text != "" && err != nil {
		return false, cluster.Errorf(cluster.Invalid, "The parameter %s must be true or false.", name)
	}
	return value, nil
}

// findProject finds a project that the caller sees by its ID or its name.
func (c *backupCall) findProject(text string) (cluster.ProjectID, error) {
	if p, ok := c.view.Project(cluster.ProjectID(text)); ok && c.sees(p.ID) {
		return p.ID, nil
	}
	if p, ok := c.view.Project(c.project); ok && p.Name == text {
		return p.ID, nil
	}
	if p, ok := c.view.ProjectNamed(text); ok && c.sees(p.ID) {
		return p.ID, nil
	}
	if found := withShortID(text, c.view.Projects(), func(p *cluster.Project) string { return c.visibleID(string(p.ID), p.ID) }); len(found) == 1 {
		return found[0].ID, nil
	}
	return "", notFound("Project", text)
}

// listedProject returns the project whose objects a list shows, or "" for all projects.
func (c *backupCall) listedProject() (cluster.ProjectID, error) {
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
func (c *backupCall) findServer(text string, project cluster.ProjectID) (*cluster.Instance, error) {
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
func (c *backupCall) findVolume(text string) (*cluster.Volume, error) {
	return c.findVolumeIn(text, c.project)
}

// findVolumeIn finds a volume by its ID, or by its name in a project. An empty project means all.
func (c *backupCall) findVolumeIn(text string, project cluster.ProjectID) (*cluster.Volume, error) {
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
