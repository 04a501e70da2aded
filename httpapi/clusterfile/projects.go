package clusterfile

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
)

const identityPath = "/identity/v3"

// qualified returns the file's name of an object in a domain: DOMAIN/NAME, or NAME in the default domain.
func qualified(v *cluster.View, in cluster.DomainID, name string) string {
	if d, ok := v.Domain(in); ok && in != "" {
		return d.Name + "/" + name
	} else if strings.Contains(name, "/") {
		return v.DefaultDomain().Name + "/" + name
	}
	return name
}

// splitName reverses qualified. It returns false for a domain that does not exist.
func splitName(v *cluster.View, text string) (in cluster.DomainID, name string, ok bool) {
	if !strings.Contains(text, "/") {
		return "", text, true
	}
	for d := range v.Domains() {
		if name, ok := strings.CutPrefix(text, d.Name+"/"); ok && d.ID != cluster.DefaultDomainID {
			return d.ID, name, true
		}
	}
	name, ok = strings.CutPrefix(text, v.DefaultDomain().Name+"/")
	return "", name, ok
}

// nameFields returns the fields that create an object of a qualified name.
func (c *client) nameFields(text string) object {
	in, name, ok := splitName(c.view(), text)
	if domain, _, _ := strings.Cut(text, "/"); !ok {
		c.refuse("There is no domain %.64q, which is what a name has before a slash.", domain)
	}
	return object{"name": name, "domain_id": in.String()}
}

// ofProvider reports whether a directory or an identity provider owns a domain.
func ofProvider(v *cluster.View, id cluster.DomainID) bool {
	for p := range v.IdentityProviders() {
		if p.Domain == id {
			return true
		}
	}
	return false
}

type domain struct {
	Description string `json:"description"`
	Disabled    bool   `json:"disabled"`
}

func domainID(v *cluster.View, name string) string {
	if name == v.DefaultDomain().Name {
		return cluster.DefaultDomainID
	}
	for d := range v.Domains() {
		if d.Name == name {
			return string(d.ID)
		}
	}
	return ""
}

func domainKind() *kind {
	return withType(&kind{
		key: "domains", noun: "domain", doc: "Further domains. What is in them is named DOMAIN/NAME.", remove: removeDomain,
		names: func(v *cluster.View) map[string]bool {
			names := namesOf(v.Domains(), func(d *cluster.Domain) (string, bool) { return d.Name, !ofProvider(v, d.ID) })
			names[v.DefaultDomain().Name] = false
			return names
		},
	}, access[domain]{
		get: func(v *cluster.View, name string) (domain, string) {
			id := domainID(v, name)
			d, ok := v.Domain(cluster.DomainID(id))
			if !ok {
				d = v.DefaultDomain()
			}
			return domain{d.Description, d.Disabled}, id
		},
		put: func(c *client, name, id string, have, want domain) {
			c.save("PATCH", identityPath+"/domains", "domain", id, changed(have, want).pick("description disabled"), object{"name": name})
		},
	})
}

// removeDomain refuses a domain that is not empty, because the handler would delete what it has.
func removeDomain(c *client, id string) {
	v, in := c.view(), cluster.DomainID(id)
	if slices.ContainsFunc(slices.Collect(v.Projects()), func(p *cluster.Project) bool { return p.Domain == in }) ||
		slices.ContainsFunc(slices.Collect(v.Users()), func(u *cluster.User) bool { return u.Domain == in }) ||
		slices.ContainsFunc(slices.Collect(v.UserGroups()), func(g *cluster.UserGroup) bool { return g.Domain == in }) ||
		slices.ContainsFunc(slices.Collect(v.Roles()), func(r *cluster.Role) bool { return r.Domain == in }) {
		c.refuse("It still has projects, users, groups or roles.")
	}
	c.do("PATCH", identityPath+"/domains/"+id, object{"domain": object{"enabled": false}})
	c.do("DELETE", identityPath+"/domains/"+id, nil)
}

type project struct {
	Description string   `json:"description"`
	Parent      string   `json:"parent" ref:"projects" rule:"fixed"`
	Disabled    bool     `json:"disabled"`
	Tags        []string `json:"tags"`
	HA          bool     `json:"ha" doc:"New servers get HA."`
	RecycleBin  bool     `json:"recycle_bin" export:"always" doc:"With false, deleted servers are erased at once."`

	Flavors           []string `json:"flavors" ref:"flavors" doc:"The private flavors that it may use."`
	VolumeTypes       []string `json:"volume_types" ref:"volume_types" doc:"The private volume types that it may use."`
	DefaultVolumeType string   `json:"default_volume_type" ref:"volume_types"`
	Quotas            quotas   `json:"quotas"`
}

func projectID(v *cluster.View, text string) string {
	in, name, known := splitName(v, text)
	if p, ok := v.ProjectIn(in, name); ok && known {
		return string(p.ID)
	}
	return ""
}

// projectName returns "" if there is no such project.
func projectName(v *cluster.View, id cluster.ProjectID) string {
	if p, ok := v.Project(id); ok {
		return qualified(v, p.Domain, p.Name)
	}
	return ""
}

// inProject splits PROJECT/NAME, of which both parts may have slashes. The project is "" if none fits.
func inProject(v *cluster.View, text string) (project cluster.ProjectID, name string) {
	for i := len(text) - 1; i >= 0; i-- {
		if text[i] != '/' {
			continue
		}
		if id := projectID(v, text[:i]); id != "" {
			return cluster.ProjectID(id), text[i+1:]
		}
	}
	return "", text
}

// refuseProject refuses a name whose part before the last slash is no project.
func (c *client) refuseProject(text string) {
	name := text[:strings.LastIndexByte(text, '/')]
	var known []string
	for p := range c.view().Projects() {
		known = append(known, projectName(c.view(), p.ID))
	}
	c.refuse("There is no project %.64q.%s", name, suggestion(name, sorted(known)))
}

func projectKind() *kind {
	return withType(&kind{
		key: "projects", noun: "project", doc: "Projects with their quotas and protection.", remove: removeProject,
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.Projects(), func(p *cluster.Project) (string, bool) { return projectName(v, p.ID), !v.IsTrialProject(p.ID) })
		},
	}, access[project]{
		get: getProject, put: putProject,
		defaults: func(*cluster.View) project { return project{RecycleBin: true} },
		needs:    func(p project) []string { return []string{p.Parent} },
	})
}

// removeProject refuses what the handler would delete along with a project, if that is data or is meant to stay.
func removeProject(c *client, id string) {
	for range c.view().SecretsOf(cluster.ProjectID(id)) {
		c.refuse("It still has secrets in the key manager.")
	}
	for range c.view().Backups(cluster.BackupQuery{Project: cluster.ProjectID(id), Status: cluster.BackupDeleted}) {
		c.refuse("It still has deleted backups that can be recovered.")
	}
	for s := range c.view().BackupSchedulesOf(cluster.ProjectID(id)) { // Those that the file omits are gone by now.
		if s.Managed {
			c.refuse("It still has the schedule %s.", s.Name)
		}
	}
	if c.view().Usage(cluster.ProjectID(id)) != (cluster.Usage{}) { // The handler would wait for those that are being deleted.
		c.refuse("It still has servers, volumes, images or networks.")
	}
	deleteAt(identityPath+"/projects")(c, id)
}

func getProject(v *cluster.View, name string) (project, string) {
	p, ok := v.Project(cluster.ProjectID(projectID(v, name)))
	if !ok {
		return project{}, ""
	}
	out := project{
		Description: p.Description, Parent: projectName(v, p.Parent), Disabled: p.Disabled, Tags: p.Tags,
		RecycleBin: !recyclebin.Declines(v, p.ID), Quotas: getQuotas(v, p.ID),
	}
	out.HA, _ = cluster.ParseBool(p.Extra[cluster.KeyHA])
	for f := range v.Flavors() {
		if f.Private && slices.Contains(f.Access, p.ID) {
			out.Flavors = append(out.Flavors, f.Name)
		}
	}
	chosen, _ := v.ProjectVolumeType(p.ID)
	for _, t := range v.VolumeTypes() {
		if t.Private && slices.Contains(t.Projects, p.ID) {
			out.VolumeTypes = append(out.VolumeTypes, t.Name)
		}
		if chosen != nil && chosen.Type == t.ID {
			out.DefaultVolumeType = t.Name
		}
	}
	out.Flavors, out.VolumeTypes = sorted(out.Flavors), sorted(out.VolumeTypes)
	return out, string(p.ID)
}

func putProject(c *client, name, id string, have, want project) {
	fields, initial := changed(have, want).pick("description disabled tags"), c.nameFields(name)
	if want.RecycleBin != have.RecycleBin {
		fields["kilonova:recycle_bin"] = strconv.FormatBool(want.RecycleBin)
	}
	if want.Parent != "" {
		initial["parent_id"] = c.id(projectID, want.Parent)
	}
	id = c.save("PATCH", identityPath+"/projects", "project", id, fields, initial)
	if want.HA != have.HA {
		c.do("PUT", "/cluster/v1/projects/"+id+"/protection", object{"protection": object{"ha": want.HA}})
	}
	eachChange(have.Flavors, want.Flavors, func(flavor string, add bool) {
		action := map[bool]string{true: "addTenantAccess", false: "removeTenantAccess"}[add]
		c.do("POST", flavorsPath+"/"+url.PathEscape(c.id(flavorID, flavor))+"/action", object{action: object{"tenant": id}})
	})
	eachChange(have.VolumeTypes, want.VolumeTypes, func(t string, add bool) {
		action := map[bool]string{true: "addProjectAccess", false: "removeProjectAccess"}[add]
		c.do("POST", typesPath+"/"+c.id(volumeTypeID, t)+"/action", object{action: object{"project": id}})
	})
	if t := want.DefaultVolumeType; t != have.DefaultVolumeType {
		c.do(putOrDelete(t != ""), "/volume/v3/default-types/"+id, object{"default_type": object{"volume_type": cmp.Or(t, have.DefaultVolumeType)}})
	}
	c.putQuotas(id, have.Quotas, want.Quotas)
}
