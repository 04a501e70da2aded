package identity

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// projectInput is a project as clients send it; nil is not sent.
type projectInput struct {
	Name        *string   `json:"name"`
	Description *string   `json:"description"`
	Enabled     *bool     `json:"enabled"`
	DomainID    *string   `json:"domain_id"`
	ParentID    *string   `json:"parent_id"`
	IsDomain    *bool     `json:"is_domain"`
	Tags        *[]string `json:"tags"`
	Options     options   `json:"options"`

	sent
}

type projectEnvelope struct {
	Project *projectInput `json:"project"`
}

// UnmarshalJSON keeps the properties that have no field.
func (p *projectInput) UnmarshalJSON(data []byte) error {
	type plain projectInput
	return p.read(data, (*plain)(p))
}

// check refuses what no project can have.
func (p *projectInput) check() error {
	if err := p.Options.check("project", immutable); err != nil {
		return err
	}
	if p.Name != nil {
		if err := checkName("project", *p.Name, maxProjectName); err != nil {
			return err
		}
	}
	if p.Tags != nil {
		if err := checkTags(*p.Tags); err != nil {
			return err
		}
	}
	if p.Description != nil {
		if err := rest.CheckText("description", *p.Description, 0, maxText); err != nil {
			return err
		}
	}
	return nil
}

// apply changes a record as the client wants.
func (p *projectInput) apply(to *cluster.Project) error {
	put(&to.Name, p.Name)
	p.putNullable("description", &to.Description, p.Description)
	if p.Enabled != nil {
		to.Disabled = !*p.Enabled
	}
	if p.Tags != nil {
		to.Tags = slices.Sorted(slices.Values(*p.Tags))
	}
	to.Options = p.Options.over(to.Options)
	if err := p.mergeExtraTexts(&to.Extra, &to.Attributes); err != nil {
		return err
	}
	return nil
}

// renderProject shows a project; extra also shows its further properties by themselves, as replies to PATCH do.
func renderProject(r *http.Request, p *cluster.Project, extra bool) map[string]any {
	b := extraOf(p.Extra, p.Attributes)
	b["id"], b["name"], b["domain_id"], b["description"] = p.ID, p.Name, p.Domain.String(), p.Description
	b["enabled"], b["parent_id"], b["is_domain"] = !p.Disabled, parentOf(p), false
	b["tags"], b["options"] = append([]string{}, p.Tags...), orEmpty(p.Options)
	b["links"] = selfLink{v3URL(r) + "/projects/" + string(p.ID)}
	if extra {
		b["extra"] = extraOf(p.Extra, p.Attributes)
	}
	return b
}

// parentOf is what is above a project: another project, or its domain.
func parentOf(p *cluster.Project) string { return cmp.Or(string(p.Parent), p.Domain.String()) }

func orEmpty[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return m
}

func idOf(b map[string]any) string {
	switch id := b["id"].(type) {
	case cluster.ProjectID:
		return string(id)
	case cluster.UserID:
		return string(id)
	case string:
		return id
	default:
		return ""
	}
}

func (s *server) projectRoutes(r chi.Router) {
	r.Get("/projects", s.do(s.listProjects))
	r.Post("/projects", s.do(s.createProject))
	r.Get("/projects/{project}", s.do(s.showProject))
	r.Patch("/projects/{project}", s.do(s.updateProject))
	r.Delete("/projects/{project}", s.do(s.deleteProject))
	r.Get("/users/{user}/projects", s.do(s.listUserProjects))
}

func (s *server) listProjects(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_projects"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	f := filterOf(r)
	if f.asked("is_domain") {
		return s.listDomainProjects(w, r, view)
	}
	return replyRecords(w, r, "projects", records[*cluster.Project]{
		all: view.Projects(),
		id:  func(p *cluster.Project) string { return string(p.ID) },
		selects: func(p *cluster.Project) bool {
			return projectNames.listed(f, view, p) && f.flag("enabled", !p.Disabled) && f.named("domain_id", p.Domain.String()) &&
				f.named("parent_id", parentOf(p)) && f.tags.Matches(p.Tags)
		},
		render: func(p *cluster.Project) object { return renderProject(r, p, false) },
	})
}

func (s *server) showProject(w http.ResponseWriter, r *http.Request) error {
	id := cluster.ProjectID(chi.URLParam(r, "project"))
	if rest.CallerFrom(r.Context()).ProjectID() != id {
		if err := requireRead(r, "get_project"); err != nil {
			return err
		}
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	body, err := projectBody(r, view, id, false)
	if err != nil {
		return err
	}
	if err := addRelatives(r, view, string(id), body); err != nil {
		return err
	}
	rest.Reply(w, http.StatusOK, map[string]any{"project": body})
	return nil
}

func (s *server) replyProject(w http.ResponseWriter, r *http.Request, id cluster.ProjectID, status int, extra bool) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	body, err := projectBody(r, view, id, extra)
	if err != nil {
		return err
	}
	rest.Reply(w, status, map[string]any{"project": body})
	return nil
}

// projectBody shows a project, or a domain as one.
func projectBody(r *http.Request, view *cluster.View, id cluster.ProjectID, extra bool) (map[string]any, error) {
	if d, ok := domainRecord(view, string(id)); ok {
		return renderDomainProject(r, d), nil
	}
	p, ok := view.Project(id)
	if !ok {
		return nil, missing("project", string(id))
	}
	return renderProject(r, p, extra), nil
}

func (s *server) createProject(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "create_project"); err != nil {
		return err
	}
	req, err := rest.Decode[projectEnvelope](r)
	if err != nil {
		return err
	}
	if req.Project == nil {
		return expecting("project", "request body")
	}
	if req.Project.Name == nil {
		return expecting("name", "project")
	}
	p := cluster.Project{ID: cluster.ProjectID(rest.NewHexID())}
	if err := req.Project.check(); err != nil {
		return err
	}
	if req.Project.IsDomain != nil && *req.Project.IsDomain {
		if req.Project.ParentID != nil || req.Project.DomainID != nil {
			return invalid("is_domain", "A project that acts as a domain has no parent_id and no domain_id")
		}
		id, err := s.makeDomain(r, req.Project.asDomain())
		if err != nil {
			return err
		}
		return s.replyProject(w, r, cluster.ProjectID(id), http.StatusCreated, false)
	}
	if err := s.placeProject(r, req.Project, &p); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	if err := req.Project.apply(&p); err != nil {
		return err
	}
	if err := projectNames.check(r, view, &p); err != nil {
		return err
	}
	res, err := rest.Change(r, s.backend, &cluster.PutProject{Project: p})
	if err != nil {
		return err
	}
	return s.replyProject(w, r, cluster.ProjectID(made(res, string(p.ID))), http.StatusCreated, false)
}

func (s *server) updateProject(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "update_project"); err != nil {
		return err
	}
	req, err := rest.Decode[projectEnvelope](r)
	if err != nil {
		return err
	}
	if req.Project == nil {
		return expecting("project", "request body")
	}
	if err := req.Project.check(); err != nil {
		return err
	}
	id := cluster.ProjectID(chi.URLParam(r, "project"))
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	_, isDomain := domainRecord(view, string(id))
	if req.Project.IsDomain != nil && *req.Project.IsDomain != isDomain {
		return invalid("is_domain", "It cannot be changed")
	}
	if isDomain {
		if err := s.changeDomain(r, string(id), req.Project.asDomain()); err != nil {
			return err
		}
		return s.replyProject(w, r, id, http.StatusOK, true)
	}
	err = s.changeProject(r, id, req.Project, func(p *cluster.Project) error {
		if req.Project.ParentID != nil && *req.Project.ParentID != parentOf(p) {
			return cluster.Errorf(cluster.Forbidden, "Update of `parent_id` is not allowed.")
		}
		if err := checkDomainStays(p.Domain, req.Project.DomainID); err != nil {
			return err
		}
		return req.Project.apply(p)
	})
	if err != nil {
		return err
	}
	return s.replyProject(w, r, id, http.StatusOK, true)
}

// changeProject changes a project, unless its options forbid that and the change does not lift them.
func (s *server) changeProject(r *http.Request, id cluster.ProjectID, in *projectInput, change func(*cluster.Project) error) error {
	_, err := rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		p, ok := view.Project(id)
		if !ok {
			return nil, missing("project", string(id))
		}
		if err := cmp.Or(checkMutable("project", string(id), p.Options, &in.sent, in.Options), in.checkIDStays(string(id))); err != nil {
			return nil, err
		}
		changed := *p
		if err := change(&changed); err != nil {
			return nil, err
		}
		return &cluster.PutProject{Project: changed}, projectNames.check(r, view, &changed)
	})
	return err
}

// projectsOf lists the enabled projects in which a user has a role.
func projectsOf(view *cluster.View, u cluster.UserID) []*cluster.Project {
	return slices.DeleteFunc(view.ProjectsOf(u), func(p *cluster.Project) bool { return p.Disabled || view.DomainOff(p.Domain) })
}

func (s *server) listUserProjects(w http.ResponseWriter, r *http.Request) error {
	id := cluster.UserID(chi.URLParam(r, "user"))
	if err := requireSelfOrRead(r, id, "list_user_projects"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	if _, ok := view.User(id); !ok {
		return missing("user", string(id))
	}
	return s.replyProjects(w, r, view.ProjectsOf(id))
}

// authProjects lists the projects that the caller can get a token for.
func (s *server) authProjects(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	return s.replyProjects(w, r, enterable(r, view))
}

func (s *server) replyProjects(w http.ResponseWriter, r *http.Request, projects []*cluster.Project) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	f := filterOf(r)
	return replyRecords(w, r, "projects", records[*cluster.Project]{
		all: slices.Values(projects),
		id:  func(p *cluster.Project) string { return string(p.ID) },
		selects: func(p *cluster.Project) bool {
			return projectNames.listed(f, view, p) && f.flag("enabled", !p.Disabled) && f.named("domain_id", p.Domain.String())
		},
		render: func(p *cluster.Project) object { return renderProject(r, p, false) },
	})
}

// authSystem says whether the caller can get a token for the system.
func (s *server) authSystem(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	system := []map[string]bool{}
	if len(view.RolesAt(rest.CallerFrom(r.Context()).User.ID, cluster.Place{})) > 0 {
		system = append(system, map[string]bool{"all": true})
	}
	rest.Reply(w, http.StatusOK, map[string]any{"system": system, "links": map[string]string{"self": selfURL(r)}})
	return nil
}
