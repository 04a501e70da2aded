package identity

import (
	"cmp"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// To Keystone a domain is a project, too: one that "acts as a domain". Clients may make, see and change it as such.

func renderDomainProject(r *http.Request, d *cluster.Domain) map[string]any {
	b := renderDomain(r, d)
	b["domain_id"], b["parent_id"], b["is_domain"] = nil, nil, true
	b["links"] = selfLink{v3URL(r) + "/projects/" + string(d.ID)}
	return b
}

func (p *projectInput) asDomain() *domainInput {
	return &domainInput{Name: p.Name, Description: p.Description, Enabled: p.Enabled, Tags: p.Tags, Options: p.Options, sent: p.sent}
}

func (s *server) listDomainProjects(w http.ResponseWriter, r *http.Request, view *cluster.View) error {
	f := filterOf(r)
	all := []map[string]any{}
	for _, d := range allDomains(view) {
		if domainNames.listed(f, view, d) && f.flag("enabled", !d.Disabled) && f.tags.Matches(domainTags(d)) &&
			!f.q.Has("domain_id") && !f.q.Has("parent_id") {
			all = append(all, renderDomainProject(r, d))
		}
	}
	return replyList(w, r, "projects", all, idOf)
}

// placeProject says where a new project is: below another one, or at the top of a domain.
func (s *server) placeProject(r *http.Request, in *projectInput, p *cluster.Project) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	domain := in.DomainID
	if in.ParentID != nil {
		if above, ok := view.Project(cluster.ProjectID(*in.ParentID)); ok {
			p.Parent = above.ID
			id := above.Domain.String()
			domain = cmp.Or(domain, &id)
		} else if _, ok := domainNamed(view, *in.ParentID); ok {
			if domain = cmp.Or(domain, in.ParentID); *domain != *in.ParentID {
				return invalid("parent_id", "It names another domain than domain_id does")
			}
		} else {
			return missing("project", *in.ParentID)
		}
	}
	p.Domain, err = domainOf(r, view, domain)
	return err
}
