package identity

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// domainRef is a domain as requests and replies name it.
type domainRef struct {
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
}

// refTo names a domain in a reply.
func refTo(view *cluster.View, id cluster.DomainID) domainRef {
	if d, ok := view.Domain(id); ok {
		return domainRef{ID: string(id), Name: d.Name}
	}
	return domainRef{ID: cluster.DefaultDomainID, Name: cluster.DefaultDomainName}
}

// find finds the domain that a request means.
func (d *domainRef) find(view *cluster.View) (cluster.DomainID, bool) {
	switch {
	case d == nil:
		return "", false
	case d.ID != "":
		return domainNamed(view, d.ID)
	case strings.EqualFold(d.Name, cluster.DefaultDomainName):
		return "", true
	}
	if found, ok := domainNames.find(view, "", d.Name); ok {
		return found.ID, true
	}
	return "", false
}

// domainNamed reads the ID of a domain.
func domainNamed(view *cluster.View, id string) (cluster.DomainID, bool) {
	if id == cluster.DefaultDomainID {
		return "", true
	}
	_, ok := view.Domain(cluster.DomainID(id))
	return cluster.DomainID(id), ok && id != ""
}

// domainOf gives the domain of something new: the one that the request names, or the caller's.
func domainOf(r *http.Request, view *cluster.View, id *string) (cluster.DomainID, error) {
	c := rest.CallerFrom(r.Context())
	named := cluster.DefaultDomainID
	switch {
	case id != nil:
		named = *id
	case c.Project != nil:
		return c.Project.Domain, nil
	case c.Domain != "":
		named = string(c.Domain)
	}
	d, ok := domainNamed(view, named)
	if !ok {
		return "", missing("domain", named)
	}
	return d, nil
}

// checkDomainStays refuses to put something into another domain.
func checkDomainStays(now cluster.DomainID, wanted *string) error {
	if wanted != nil && *wanted != now.String() {
		return cluster.Errorf(cluster.Invalid, "Cannot change Domain ID")
	}
	return nil
}

// domainRecord finds a domain, which may be the default one.
func domainRecord(view *cluster.View, id string) (*cluster.Domain, bool) {
	if id == cluster.DefaultDomainID {
		return view.DefaultDomain(), true
	}
	return view.Domain(cluster.DomainID(id))
}

func allDomains(view *cluster.View) []*cluster.Domain {
	return append([]*cluster.Domain{view.DefaultDomain()}, collect(view.Domains())...)
}

func domainTags(d *cluster.Domain) []string {
	tags := []string{}
	if raw, ok := membersOf(d.Attributes)["tags"].(json.RawMessage); ok {
		_ = json.Unmarshal(raw, &tags) // cannot fail: domainInput.apply wrote it
	}
	return tags
}

func renderDomain(r *http.Request, d *cluster.Domain) object {
	return withExtra(d.Attributes, object{
		"id": string(d.ID), "name": d.Name, "description": d.Description, "enabled": !d.Disabled,
		"tags": domainTags(d), "options": optionsIn(d.Options), "links": selfLink{v3URL(r) + "/domains/" + string(d.ID)},
	})
}

func (s *server) domainRoutes(r chi.Router) {
	r.Get("/domains", s.do(s.listDomains))
	r.Post("/domains", s.do(s.createDomain))
	r.Get("/domains/{id}", s.do(s.showDomain))
	r.Patch("/domains/{id}", s.do(s.updateDomain))
	r.Delete("/domains/{id}", s.do(s.deleteDomain))
}

func (s *server) listDomains(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_domains"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	return s.replyDomains(w, r, allDomains(view))
}

func (s *server) replyDomains(w http.ResponseWriter, r *http.Request, domains []*cluster.Domain) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	f := filterOf(r)
	var all []object
	for _, d := range domains {
		if domainNames.listed(f, view, d) && f.flag("enabled", !d.Disabled) {
			all = append(all, renderDomain(r, d))
		}
	}
	return replyList(w, r, "domains", all, idOf)
}

// showDomain lets everybody see their own domain and that of their token.
func (s *server) showDomain(w http.ResponseWriter, r *http.Request) error {
	id := chi.URLParam(r, "id")
	c := rest.CallerFrom(r.Context())
	if c.User.Domain.String() != id && string(c.Domain) != id && (c.Project == nil || c.Project.Domain.String() != id) {
		if err := requireRead(r, "get_domain"); err != nil {
			return err
		}
	}
	return s.replyDomain(w, r, id, http.StatusOK)
}

func (s *server) replyDomain(w http.ResponseWriter, r *http.Request, id string, status int) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	d, ok := domainRecord(view, id)
	if !ok {
		return missing("domain", id)
	}
	rest.Reply(w, status, map[string]any{"domain": renderDomain(r, d)})
	return nil
}

// domainInput is a domain as clients send it; nil is not sent.
type domainInput struct {
	Name        *string   `json:"name"`
	Description *string   `json:"description"`
	Enabled     *bool     `json:"enabled"`
	Tags        *[]string `json:"tags"`
	Options     options   `json:"options"`
	ExplicitID  *string   `json:"explicit_domain_id"`

	sent
}

func (in *domainInput) apply(d *cluster.Domain) error {
	if in.Name != nil {
		if err := checkName("domain", *in.Name, maxProjectName); err != nil {
			return err
		}
	}
	put(&d.Name, in.Name)
	in.putNullable("description", &d.Description, in.Description)
	if in.Enabled != nil {
		d.Disabled = !*in.Enabled
	}
	if in.Tags != nil {
		if err := checkTags(*in.Tags); err != nil {
			return err
		}
		members := membersOf(d.Attributes)
		if members["tags"] = slices.Sorted(slices.Values(*in.Tags)); len(*in.Tags) == 0 {
			delete(members, "tags")
		}
		d.Attributes = attributesOf(members)
	}
	in.Options.apply(&d.Options)
	if err := in.mergeExtra(&d.Attributes); err != nil {
		return err
	}
	return cmp.Or(in.Options.check("domain", immutable), rest.CheckText("description", d.Description, 0, maxText))
}

func decodeDomain(r *http.Request) (*domainInput, error) {
	return readInput[domainInput](r, "domain", "is_domain", "parent_id", "domain_id")
}

var hexID = lazyregexp.New(`^[0-9a-f]{32}$`)

func (s *server) createDomain(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "create_domain"); err != nil {
		return err
	}
	in, err := decodeDomain(r)
	if err != nil {
		return err
	}
	id, err := s.makeDomain(r, in)
	if err != nil {
		return err
	}
	return s.replyDomain(w, r, id, http.StatusCreated)
}

func (s *server) makeDomain(r *http.Request, in *domainInput) (string, error) {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return "", err
	}
	if in.Name == nil {
		return "", expecting("name", "domain")
	}
	d := cluster.Domain{ID: cluster.DomainID(rest.NewHexID())}
	if in.ExplicitID != nil {
		if _, taken := view.Project(cluster.ProjectID(*in.ExplicitID)); taken || !hexID.MatchString(*in.ExplicitID) {
			return "", invalid("explicit_domain_id", "It must be an unused UUID in lower case and without dashes")
		}
		d.ID = cluster.DomainID(*in.ExplicitID)
	}
	if err := cmp.Or(in.apply(&d), domainNames.check(r, view, &d)); err != nil {
		return "", err
	}
	res, err := rest.Change(r, s.backend, &cluster.PutDomain{Domain: d})
	return made(res, string(d.ID)), err
}

func (s *server) updateDomain(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "update_domain"); err != nil {
		return err
	}
	in, err := decodeDomain(r)
	if err != nil {
		return err
	}
	id := chi.URLParam(r, "id")
	if err := s.changeDomain(r, id, in); err != nil {
		return err
	}
	return s.replyDomain(w, r, id, http.StatusOK)
}

var errDefaultDomain = cluster.Errorf(cluster.Forbidden,
	"The default domain cannot be renamed, disabled or deleted, because the cluster's own administrator logs in through it.")

func (s *server) changeDomain(r *http.Request, id string, in *domainInput) error {
	_, err := rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		old, ok := domainRecord(view, id)
		if !ok {
			return nil, missing("domain", id)
		}
		d := *old
		if err := cmp.Or(checkMutable("domain", id, optionsIn(old.Options), &in.sent, in.Options), in.checkIDStays(id), in.apply(&d)); err != nil {
			return nil, err
		}
		if id == cluster.DefaultDomainID && (d.Disabled || d.Name != old.Name) {
			return nil, errDefaultDomain
		}
		return &cluster.PutDomain{Domain: d}, domainNames.check(r, view, &d)
	})
	return err
}

func (s *server) deleteDomain(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "delete_domain"); err != nil {
		return err
	}
	if err := s.removeDomain(r, chi.URLParam(r, "id")); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// removeDomain deletes a domain with all that is in it.
func (s *server) removeDomain(r *http.Request, id string) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	if id == cluster.DefaultDomainID {
		return errDefaultDomain
	}
	d, ok := view.Domain(cluster.DomainID(id))
	if !ok && !rest.Repeats(r, view) {
		return missing("domain", id)
	}
	if ok {
		err = checkDeletable("domain", id, optionsIn(d.Options))
	}
	for p := range view.Projects() {
		if string(p.Domain) == id {
			err = cmp.Or(err, checkDeletable("project", string(p.ID), p.Options))
		}
	}
	for role := range view.Roles() {
		if string(role.Domain) == id {
			err = cmp.Or(err, checkDeletable("role", string(role.ID), optionsIn(role.Options)))
		}
	}
	if err != nil {
		return err
	}
	_, err = rest.Change(r, s.backend, &cluster.DeleteDomain{ID: cluster.DomainID(id)})
	return err
}

// authDomains lists the domains that the caller can get a token for.
func (s *server) authDomains(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	u := rest.CallerFrom(r.Context()).User.ID
	var all []*cluster.Domain
	for _, d := range allDomains(view) {
		if !d.Disabled && len(view.RolesAt(u, cluster.Place{Domain: d.ID})) > 0 {
			all = append(all, d)
		}
	}
	return s.replyDomains(w, r, all)
}
