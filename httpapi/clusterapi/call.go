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
type Ref struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// call is one request. Its caller sees the objects of one project, or those of all projects if the
// caller is an administrator.
type call struct {
	*server
	r       *http.Request
	view    *cluster.View
	admin   bool              // an administrator, or root on the local socket
	project cluster.ProjectID // empty on the local socket, and for a token of the whole system
	user    cluster.UserID
	only    map[cluster.InstanceID]bool // see onlyServers

	snapshots bool // the route is about schedules of snapshots, and not of backups
}

// withCall serves a route for readers if it reads, and for members if it writes.
func (s *server) withCall(status int, do func(*call) (any, error)) http.HandlerFunc {
	return reply(status, func(r *http.Request) (any, error) {
		c, err := s.newCall(r)
		if err != nil {
			return nil, err
		}
		return do(c)
	})
}

func (s *server) newCall(r *http.Request) (_ *call, err error) {
	c := &call{server: s, r: r, user: s.by(r).User, only: s.onlyServers(r)}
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

// onlyServers returns the granted servers of a caller who sees nothing else, and otherwise nil.
func (s *server) onlyServers(r *http.Request) map[cluster.InstanceID]bool {
	if s.socket || !rest.CallerFrom(r.Context()).OnlyServers() {
		return nil
	}
	return rest.CallerFrom(r.Context()).Servers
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
		return Ref{string(id), p.Name}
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
