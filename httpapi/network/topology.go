package network

import (
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func (s *server) topologyRoutes(r chi.Router) {
	r.Get("/auto-allocated-topology/{project}", handle(http.StatusOK, s.allocateTopology))
	r.Delete("/auto-allocated-topology/{project}", handle(http.StatusNoContent, s.deleteTopology))
}

// topologyProject returns the project of the path. Python clients send "None" for their own.
func topologyProject(r *http.Request, rule string) (cluster.ProjectID, error) {
	c, id := rest.CallerFrom(r.Context()), cluster.ProjectID(chi.URLParam(r, "project"))
	if id == "None" {
		id = c.ProjectID()
	}
	if !c.Sees(id) {
		return "", denied(rule)
	}
	return id, nil
}

// allocateTopology shows a project's topology, and creates it first if there is none. With
// fields=dry-run it only checks that this is possible.
func (s *server) allocateTopology(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	project, err := topologyProject(r, "get_auto_allocated_topology")
	if err != nil {
		return nil, err
	}
	t, exists := v.Topology(project)
	id, fields := "", r.URL.Query()["fields"]
	switch {
	case slices.Contains(fields, "dry-run"):
		id, err = "dry-run=pass", v.MayAllocateTopology(project)
	case len(fields) > 0:
		err = badRequest("auto_allocate", "Unrecognized field")
	case exists:
		id = string(t.Network)
	case r.Header.Get(rest.ConsistencyHeader) != "": // an old view could still accept a revoked token
		err = badRequest("auto_allocate", "A topology cannot be created with the header %s", rest.ConsistencyHeader)
	default:
		var res cluster.Result
		if err = firstError(c.RequireMember(), v.MayAllocateTopology(project)); err == nil {
			res, err = rest.Change(r, s.Backend, &cluster.AllocateTopology{Project: project, Seed: rest.NewUUID()})
		}
		if err == nil {
			id = res.IDs[0]
		}
	}
	if err != nil {
		return nil, err
	}
	return map[string]any{"auto_allocated_topology": map[string]any{"id": id, "tenant_id": project, "project_id": project}}, nil
}

func (s *server) deleteTopology(r *http.Request) (any, error) {
	v, _, err := s.member(r)
	if err != nil {
		return nil, err
	}
	project, err := topologyProject(r, "delete_auto_allocated_topology")
	if _, exists := v.Topology(project); err != nil || !exists {
		return nil, err
	}
	_, err = rest.Change(r, s.Backend, &cluster.DeleteTopology{Project: project})
	return nil, typed(err, map[cluster.Code]string{cluster.Conflict: "NetworkInUse"})
}
