package openstacktest

import (
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"
)

// Project is a project of the cloud.
type Project struct {
	*Cloud
	ID           string
	Network      string // the ID of its network "inside"
	Subnet       string // the ID of that network's 10.0.0.0/24
	DefaultGroup string
}

// AddProject adds a project with a private network and the default security group.
func (c *Cloud) AddProject(name string) *Project {
	p := &Project{Cloud: c, ID: strings.ReplaceAll(uuid.NewString(), "-", "")}
	c.locked(func() { c.add("projects", Object{"id": p.ID, "name": name, "domain_id": "default", "enabled": true}) })
	p.DefaultGroup = p.AddGroup("default", Object{"direction": "egress"}, Object{"remote_group_id": Self})
	p.Network, p.Subnet = p.AddNetwork("inside", "10.0.0", nil)
	return p
}

// SetQuota overrides limits of the project in a service: "compute", "volume", "network" or
// "load-balancer".
func (p *Project) SetQuota(service string, limits Object) {
	p.locked(func() { p.add("quotas", Object{"service": service, "project": p.ID, "limits": limits}) })
}

// quota returns a project's limits in a service.
func (c *Cloud) quota(service, project string, defaults Object) Object {
	for _, set := range c.where("quotas", "service", service, "project", project) {
		maps.Copy(defaults, set["limits"].(Object))
	}
	return defaults
}

// AgeTokens brings all tokens so close to their expiry that an upload which starts with one
// outlasts it. Their expires_at does not show that.
func (c *Cloud) AgeTokens() {
	c.locked(func() {
		for token := range c.tokens {
			c.tokens[token] = true
		}
	})
}

func (c *Cloud) keystone() map[string]handler {
	return map[string]handler{
		"POST /identity/v3/auth/tokens":  c.logIn,
		"GET /identity/v3/projects":      c.list("projects", "name"),
		"GET /identity/v3/projects/{id}": c.show("projects", "project"),
	}
}

func (c *Cloud) logIn(r *request) (int, any) {
	var catalog []Object
	for kind, path := range map[string]string{
		"identity": "/identity/v3", "compute": "/compute/v2.1", "volumev3": "/volume/v3/" + adminProject,
		"image": "/image", "network": "/network", "load-balancer": "/load-balancer",
	} {
		endpoint := Object{"interface": "public", "region": "RegionOne", "region_id": "RegionOne", "url": c.server.URL + path}
		catalog = append(catalog, Object{"type": kind, "endpoints": []Object{endpoint}})
	}
	token := uuid.NewString()
	c.tokens[token] = false
	r.sent.Set("X-Subject-Token", token)
	return http.StatusCreated, Object{"token": Object{
		"catalog": catalog, "project": c.find("projects", adminProject), "user": Object{"id": "admin", "name": "admin"},
		"roles": []Object{{"name": "admin"}}, "expires_at": time.Now().Add(time.Hour).UTC().Format(time.RFC3339),
	}}
}

// versions serves the root of a service.
func versions(id string) handler {
	return constant(Object{"versions": []Object{{"id": id, "status": "CURRENT"}}})
}
