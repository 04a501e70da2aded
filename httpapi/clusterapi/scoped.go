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

// scopedRead is a request that reads the objects of the caller's project, or those of all projects
// if the caller is an administrator.
type scopedRead struct {
	*http.Request
	view  *cluster.View
	admin bool
	own   cluster.ProjectID           // empty on the local socket, and for a token of the whole system
	only  map[cluster.InstanceID]bool // see onlyServers
}

// onlyServers returns the granted servers of a caller who sees nothing else, and otherwise nil.
func (s *server) onlyServers(r *http.Request) map[cluster.InstanceID]bool {
	if s.socket || !rest.CallerFrom(r.Context()).OnlyServers() {
		return nil
	}
	return rest.CallerFrom(r.Context()).Servers
}

// scoped serves a route for readers.
func (s *server) scoped(f func(*scopedRead) (any, error)) http.HandlerFunc {
	return handle(func(r *http.Request) (any, error) {
		admin, own, err := s.scope(r)
		if err != nil {
			return nil, err
		}
		view, err := rest.View(r, s.Backend)
		if err != nil {
			return nil, err
		}
		return f(&scopedRead{Request: r, view: view, admin: admin, own: own, only: s.onlyServers(r)})
	})
}

func (r *scopedRead) sees(p cluster.ProjectID) bool {
	return r.admin || p != "" && p == r.own && r.only == nil
}

func (r *scopedRead) seesServer(in *cluster.Instance) bool {
	return r.sees(in.Project) || r.only[in.ID]
}

// visibleProject is the argument for those lists of a view that take "" for all projects.
func (r *scopedRead) visibleProject() cluster.ProjectID {
	if r.admin {
		return ""
	}
	return r.own
}

// projectRef names a project, unless the caller may not see it.
func (r *scopedRead) projectRef(id cluster.ProjectID) Ref {
	if p, ok := r.view.Project(id); ok && (r.sees(id) || id == r.own) {
		return Ref{string(id), p.Name}
	}
	return Ref{}
}

// hostName names a node to administrators only.
func (r *scopedRead) hostName(id cluster.NodeID) string {
	if n, ok := r.view.Node(id); ok && r.admin {
		return n.Name
	}
	return ""
}

// number reads a query parameter from 0 to most.
func (r *scopedRead) number(name string, fallback, most int) (int, error) {
	n, err := strconv.Atoi(cmp.Or(r.URL.Query().Get(name), strconv.Itoa(fallback)))
	if err != nil || n < 0 || n > most {
		return 0, cluster.Errorf(cluster.Invalid, "The parameter %s must be a number from 0 to %d.", name, most)
	}
	return n, nil
}

// flag reads a query parameter that is false by default.
func (r *scopedRead) flag(name string) (bool, error) {
	on, err := usertext.Bool(cmp.Or(r.URL.Query().Get(name), "false"))
	if err != nil {
		return false, cluster.Errorf(cluster.Invalid, "The parameter %s must be true or false.", name)
	}
	return on, nil
}
