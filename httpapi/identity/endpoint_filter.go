package identity

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const (
	filterPath = "/OS-EP-FILTER"
	groupsPath = filterPath + "/endpoint_groups"
)

func (s *server) endpointFilterRoutes(r chi.Router) {
	s.endpointGroups().routes(r)
	for _, path := range []string{filterPath + "/projects/{project}/endpoints/{endpoint}", groupsPath + "/{id}/projects/{project}"} {
		r.Get(path, s.do(s.showEndpointFilter))
		r.Put(path, s.do(s.addEndpointFilter))
		r.Delete(path, s.do(s.removeEndpointFilter))
	}
	r.Get(filterPath+"/projects/{project}/endpoints", s.do(s.listFilteredEndpoints))
	r.Get(groupsPath+"/{id}/endpoints", s.do(s.listFilteredEndpoints))
	r.Get(filterPath+"/endpoints/{endpoint}/projects", s.do(s.listFilteredProjects))
	r.Get(groupsPath+"/{id}/projects", s.do(s.listFilteredProjects))
	r.Get(filterPath+"/projects/{project}/endpoint_groups", s.do(s.listProjectEndpointGroups))
}

func (s *server) endpointGroups() resource[cluster.EndpointGroup] {
	return resource[cluster.EndpointGroup]{
		server: s, kind: "endpoint_group", plural: "endpoint_groups", path: groupsPath, filters: []string{"name"},
		find: func(_ *http.Request, view *cluster.View, id string) (*cluster.EndpointGroup, bool) {
			return view.EndpointGroup(id)
		},
		all: func(_ *http.Request, view *cluster.View) []*cluster.EndpointGroup {
			return collect(view.EndpointGroups())
		},
		fields: func(g *cluster.EndpointGroup) object {
			return object{"id": g.ID, "name": g.Name, "description": g.Description, "filters": orEmpty(g.Filters)}
		},
		read: func(r *http.Request) (edit[cluster.EndpointGroup], error) {
			return readInput[endpointGroupInput](r, "endpoint_group")
		},
		remove: func(id string) cluster.Op { return &cluster.DeleteEndpointGroup{ID: id} },
	}
}

type endpointGroupInput struct {
	Name        *string           `json:"name"`
	Description *string           `json:"description"`
	Filters     map[string]string `json:"filters"`

	sent
}

func (in *endpointGroupInput) op(_ *cluster.View, old *cluster.EndpointGroup) (cluster.Op, error) {
	if err := in.require("endpoint_group", "name", "filters"); old == nil && err != nil {
		return nil, err
	}
	if unknown := slices.Sorted(maps.Keys(in.extra)); len(unknown) > 0 {
		return nil, invalid("endpoint_group", "It has no field '%.80s'", unknown[0])
	}
	g := *cmp.Or(old, &cluster.EndpointGroup{ID: rest.NewHexID()})
	put(&g.Name, in.Name)
	in.putNullable("description", &g.Description, in.Description)
	if in.Filters != nil {
		g.Filters = in.Filters
	}
	if len(g.Filters) == 0 {
		return nil, invalid("filters", "It cannot be empty")
	}
	for name, value := range g.Filters {
		if !slices.Contains([]string{"interface", "service_id", "region_id"}, name) {
			return nil, invalid("filters", "'%.80s' is not one of interface, service_id and region_id", name)
		}
		if err := checkInterface(value); name == "interface" && err != nil {
			return nil, err
		}
	}
	return &cluster.PutEndpointGroup{Group: g}, nil
}

// selectedFor returns those of the endpoints that a project's filters select.
func selectedFor(view *cluster.View, p cluster.ProjectID, endpoints []*cluster.Endpoint) []*cluster.Endpoint {
	named := map[string]bool{}
	var groups []*cluster.EndpointGroup
	for f := range view.EndpointFiltersOf(p) {
		named[f.Endpoint] = true
		if g, ok := view.EndpointGroup(f.Group); ok {
			groups = append(groups, g)
		}
	}
	var selected []*cluster.Endpoint
	for _, e := range endpoints {
		if named[e.ID] || slices.ContainsFunc(groups, func(g *cluster.EndpointGroup) bool { return g.Selects(e) }) {
			selected = append(selected, e)
		}
	}
	return selected
}

// endpointFilterOf reads the project, endpoint and endpoint group that the path names, and checks
// that they exist. It refuses callers who may not read them.
func (s *server) endpointFilterOf(r *http.Request, action string) (cluster.EndpointFilter, *cluster.View, error) {
	f := cluster.EndpointFilter{Project: cluster.ProjectID(rest.Param(r, "project")), Endpoint: rest.Param(r, "endpoint"), Group: rest.Param(r, "id")}
	view, err := s.endpoints().view(r, action)
	if err != nil {
		return f, nil, err
	}
	if _, ok := view.Project(f.Project); f.Project != "" && !ok {
		return f, nil, missing("project", string(f.Project))
	}
	if f.Endpoint != "" {
		_, err = s.endpoints().named(r, view, "endpoint")
	} else if f.Group != "" {
		_, err = s.endpointGroups().named(r, view, "id")
	}
	return f, view, err
}

func notFiltered(f cluster.EndpointFilter) error {
	return cluster.Errorf(cluster.NotFound, "%s is not associated with project %s.", f.Endpoint+f.Group, f.Project)
}

func (s *server) showEndpointFilter(w http.ResponseWriter, r *http.Request) error {
	f, view, err := s.endpointFilterOf(r, "check_endpoint_in_project")
	switch {
	case err != nil:
		return err
	case !view.HasEndpointFilter(f):
		return notFiltered(f)
	case f.Group == "":
		w.WriteHeader(http.StatusNoContent)
	default:
		rest.Reply(w, http.StatusOK, object{"project_endpoint_group": object{
			"endpoint_group_id": f.Group, "project_id": f.Project, "links": selfLink{selfURL(r)},
		}})
	}
	return nil
}

func (s *server) addEndpointFilter(w http.ResponseWriter, r *http.Request) error {
	const action = "add_endpoint_to_project"
	f, _, err := s.endpointFilterOf(r, action)
	if err := cmp.Or(requireAdmin(r, action), err); err != nil {
		return err
	}
	if _, err := rest.Change(r, s.backend, &cluster.PutEndpointFilter{Filter: f, BuiltInEndpoint: s.builtInEndpoint(f.Endpoint)}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *server) removeEndpointFilter(w http.ResponseWriter, r *http.Request) error {
	const action = "remove_endpoint_from_project"
	f, view, err := s.endpointFilterOf(r, action)
	if err := cmp.Or(requireAdmin(r, action), err); err != nil {
		return err
	}
	if !view.HasEndpointFilter(f) {
		return s.replyDone(w, r, notFiltered(f))
	}
	_, err = rest.Change(r, s.backend, &cluster.DeleteEndpointFilter{Filter: f})
	return s.replyDone(w, r, err)
}

// listFilteredEndpoints lists the endpoints that a project's filters or an endpoint group select.
func (s *server) listFilteredEndpoints(w http.ResponseWriter, r *http.Request) error {
	f, view, err := s.endpointFilterOf(r, "list_endpoints_for_project")
	if err != nil {
		return err
	}
	all := s.allEndpoints(r, view)
	if g, ok := view.EndpointGroup(f.Group); ok {
		return s.endpoints().replyAll(w, r, slices.DeleteFunc(all, func(e *cluster.Endpoint) bool { return !g.Selects(e) }))
	}
	return s.endpoints().replyAll(w, r, selectedFor(view, f.Project, all))
}

// listFilteredProjects lists the projects that are associated with an endpoint or an endpoint group.
func (s *server) listFilteredProjects(w http.ResponseWriter, r *http.Request) error {
	want, view, err := s.endpointFilterOf(r, "list_projects_for_endpoint")
	if err != nil {
		return err
	}
	var projects []*cluster.Project
	for f := range view.EndpointFilters() {
		if p, ok := view.Project(f.Project); ok && f.Endpoint == want.Endpoint && f.Group == want.Group {
			projects = append(projects, p)
		}
	}
	return s.replyProjects(w, r, projects)
}

func (s *server) listProjectEndpointGroups(w http.ResponseWriter, r *http.Request) error {
	want, view, err := s.endpointFilterOf(r, "list_endpoint_groups_for_project")
	if err != nil {
		return err
	}
	var groups []*cluster.EndpointGroup
	for f := range view.EndpointFiltersOf(want.Project) {
		if g, ok := view.EndpointGroup(f.Group); ok {
			groups = append(groups, g)
		}
	}
	return s.endpointGroups().replyAll(w, r, groups)
}
