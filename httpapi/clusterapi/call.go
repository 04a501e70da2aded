package clusterapi

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Ref names an object.
type Ref = rest.Ref

// call is one request. Its caller sees the objects of one project, or those of all projects if the
// caller is an administrator.
type call struct {
	*server
	endpoint *endpoint
	w        http.ResponseWriter
	r        *http.Request

	view    *cluster.View     // see spec.noBarrier
	admin   bool              // an administrator, or root on the local socket
	project cluster.ProjectID // empty on the local socket, and for a token of the whole system
	user    cluster.UserID
	only    map[cluster.InstanceID]bool // the granted servers of a caller who sees nothing else, or nil

	snapshots bool // the route is about schedules of snapshots, and not of backups
}

func (s *server) newCall(w http.ResponseWriter, r *http.Request, e *endpoint) *call {
	c := &call{server: s, endpoint: e, w: w, r: r, admin: true}
	if s.socket {
		return c
	}
	caller := rest.CallerFrom(r.Context())
	c.admin, c.project, c.user = caller.Admin(), caller.ProjectID(), caller.User.ID
	if caller.OnlyServers() {
		c.only = caller.Servers
	}
	return c
}

// by says who makes a change.
func (c *call) by() cluster.By {
	return cluster.By{Request: rest.RequestIDOf(c.r), User: c.user, Project: c.project}
}

// readView sets the call's view. The request's first view takes a read barrier, which needs a
// quorum.
func (c *call) readView() (err error) {
	c.view, err = rest.View(c.r, c.Backend)
	return err
}

// change commits a command and returns the ID of its object. The view then includes the change.
func (c *call) change(op cluster.Op) (string, error) {
	res, err := rest.Change(c.r, c.Backend, op)
	if err != nil {
		return "", err
	}
	c.view = c.Backend.Local()
	return res.IDs[0], nil
}

// unlessRepeated drops the error of a lookup if the request is a retry of the deletion that caused it.
func (c *call) unlessRepeated(err error) error {
	if cluster.CodeOf(err) == cluster.NotFound && rest.Repeats(c.r, c.view) {
		return nil
	}
	return err
}

func (c *call) requireAdmin() error {
	if c.admin {
		return nil
	}
	return rest.CallerFrom(c.r.Context()).RequireAdmin()
}

// requireUnrestrictedAdmin also refuses tokens that an administrator has delegated with limits. It
// guards what reveals a secret or decides where data goes.
func (c *call) requireUnrestrictedAdmin() error {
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

func (c *call) sees(p cluster.ProjectID) bool {
	return c.admin || p != "" && p == c.project && c.only == nil
}

func (c *call) seesServer(in *cluster.Instance) bool {
	return c.sees(in.Project) || c.only[in.ID]
}

// visibleProject is the argument for those lists of a view that take "" for all projects.
func (c *call) visibleProject() cluster.ProjectID {
	if c.admin {
		return ""
	}
	return c.project
}

// projectRef names a project, unless the caller may not see it.
func (c *call) projectRef(id cluster.ProjectID) Ref {
	if p, ok := c.view.Project(id); ok && (c.sees(id) || id == c.project) {
		return Ref{ID: string(id), Name: p.Name}
	}
	return Ref{}
}

// hostName names a node to administrators only.
func (c *call) hostName(id cluster.NodeID) string {
	if n, ok := c.view.Node(id); ok && c.admin {
		return n.Name
	}
	return ""
}

// number reads a query parameter from 0 to most.
func (c *call) number(name string, fallback, most int) (int, error) {
	n, err := strconv.Atoi(cmp.Or(c.r.URL.Query().Get(name), strconv.Itoa(fallback)))
	if err != nil || n < 0 || n > most {
		return 0, cluster.Errorf(cluster.Invalid, "The parameter %s must be a number from 0 to %d.", name, most)
	}
	return n, nil
}

// flag reads a boolean query parameter, which is false if it is absent.
func (c *call) flag(name string) (bool, error) {
	text := c.r.URL.Query().Get(name)
	value, err := usertext.Bool(text)
	if text != "" && err != nil {
		return false, cluster.Errorf(cluster.Invalid, "The parameter %s must be true or false.", name)
	}
	return value, nil
}
