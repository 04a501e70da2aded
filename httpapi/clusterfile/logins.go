package clusterfile

import (
	"maps"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// loginSource is what directories and identity providers have in common.
type loginSource struct {
	DisplayName string                `json:"display_name"`
	Disabled    bool                  `json:"disabled" rule:"stays"`
	CA          string                `json:"ca_cert" as:"pem" doc:"The CA certificates in PEM format."`
	Groups      map[string]groupRoles `json:"groups" doc:"The roles that the members of each group get."`
	exactRoles
}

type groupRoles struct {
	Roles map[string][]string `json:"roles" keys:"projects" ref:"roles" doc:"The roles in each project."`
}

func getLoginSource(v *cluster.View, p *cluster.IdentityProvider) loginSource {
	out := loginSource{p.DisplayName, p.Disabled, storedPEM(p.CA), map[string]groupRoles{}, exactRoles{}}
	for _, m := range p.Mappings {
		if out.Groups[m.Group].Roles == nil {
			out.Groups[m.Group] = groupRoles{map[string][]string{}}
		}
		roles, project := out.Groups[m.Group].Roles, projectName(v, m.Project)
		roles[project] = sorted(append(roles[project], roleName(v, m.Role)))
	}
	return out
}

// loginFields returns the fields of a request for the changed keys, of which more are picked too.
func (c *client) loginFields(changes object, more string, want loginSource) object {
	fields := changes.pick("display_name disabled ca_cert=ca_certificate " + more)
	if _, ok := changes["groups"]; !ok {
		return fields
	}
	mappings := []object{}
	for _, group := range slices.Sorted(maps.Keys(want.Groups)) {
		for _, project := range slices.Sorted(maps.Keys(want.Groups[group].Roles)) {
			for _, role := range want.Groups[group].Roles[project] {
				mappings = append(mappings, object{"group": group, "project": c.id(projectID, project), "role": c.id(roleID, role)})
			}
		}
	}
	fields["mappings"] = mappings
	return fields
}

func loginKind(key, noun, doc, path string, directories bool) *kind {
	return &kind{
		key: key, noun: noun, doc: doc,
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.IdentityProviders(), func(p *cluster.IdentityProvider) (string, bool) { return p.ID, (p.Directory != nil) == directories })
		},
		remove: func(c *client, id string) {
			if n := len(slices.Collect(c.view().FederatedUsersOf(id))); n > 0 {
				c.refuse("Its %d users would be deleted with it.", n)
			}
			deleteAt(path)(c, id)
		},
	}
}

type directory struct {
	URLs          []string      `json:"urls" rule:"stays" doc:"ldaps://HOST, or ldap://HOST for StartTLS."`
	Schema        string        `json:"schema" of:"ad ldap" rule:"fixed"`
	BindDN        string        `json:"bind_dn" rule:"stays"`
	BindPassword  secret        `json:"bind_password_file"`
	BaseDN        string        `json:"base_dn" rule:"stays"`
	GroupBaseDN   string        `json:"group_base_dn"`
	UserAttribute string        `json:"user_attribute" rule:"stays"`
	UserFilter    string        `json:"user_filter"`
	Recheck       time.Duration `json:"recheck" as:"duration"`
	loginSource
}

func directoryKind() *kind {
	const path = identityPath + "/ldap/directories"
	return withType(loginKind("directories", "directory", "LDAP directories and Active Directory.", path, true), access[directory]{
		defaults: func(*cluster.View) directory { return directory{Recheck: time.Minute} },
		get: func(v *cluster.View, name string) (directory, string) {
			p, ok := v.IdentityProvider(name)
			if !ok || p.Directory == nil {
				return directory{}, ""
			}
			d := p.Directory
			return directory{
				d.URLs, d.Schema, d.BindDN, secret{value: d.BindPassword}, d.BaseDN, d.GroupBaseDN, d.UserAttribute, d.UserFilter, d.Recheck,
				getLoginSource(v, p),
			}, p.ID
		},
		put: func(c *client, name, id string, have, want directory) {
			fields := c.loginFields(changed(have, want), "urls schema bind_dn base_dn group_base_dn user_attribute user_filter", want.loginSource)
			if want.Recheck != have.Recheck {
				fields["recheck_seconds"] = want.Recheck / time.Second
			}
			if s := want.BindPassword; s.given && (len(fields) > 0 || s.value != have.BindPassword.value) {
				fields["bind_password"] = s.value
			}
			c.save("PATCH", path, "directory", id, fields, object{"id": name})
		},
	})
}

type provider struct {
	Issuer       string        `json:"issuer" rule:"stays"`
	ClientID     string        `json:"client_id" rule:"stays"`
	ClientSecret secret        `json:"client_secret_file"`
	Audiences    []string      `json:"audiences"`
	Scopes       []string      `json:"scopes"`
	UserClaim    string        `json:"user_claim"`
	GroupsClaim  string        `json:"groups_claim"`
	TTL          time.Duration `json:"authorization_ttl" as:"duration"`
	loginSource
}

func providerKind() *kind {
	const path = identityPath + "/sso/providers"
	return withType(loginKind("identity_providers", "identity provider", "OpenID Connect providers.", path, false), access[provider]{
		defaults: func(*cluster.View) provider {
			return provider{UserClaim: "preferred_username", GroupsClaim: "groups", TTL: 7 * cluster.Day}
		},
		get: func(v *cluster.View, name string) (provider, string) {
			p, ok := v.IdentityProvider(name)
			if !ok || p.Directory != nil {
				return provider{}, ""
			}
			return provider{
				p.Issuer, p.ClientID, secret{value: p.ClientSecret}, p.Audiences, p.Scopes, p.UserClaim, p.GroupsClaim, p.AuthorizationTTL,
				getLoginSource(v, p),
			}, p.ID
		},
		put: func(c *client, name, id string, have, want provider) {
			fields := c.loginFields(changed(have, want), "issuer client_id audiences scopes user_claim groups_claim", want.loginSource)
			if want.TTL != have.TTL {
				fields["authorization_ttl"] = want.TTL / time.Minute
			}
			if s := want.ClientSecret; s.given && (len(fields) > 0 || s.value != have.ClientSecret.value) {
				fields["client_secret"] = s.value
			}
			c.save("PATCH", path, "provider", id, fields, object{"id": name})
		},
	})
}

// storedPEM returns certificates as the reader of the file does.
func storedPEM(text string) string {
	if canonical, err := readText(text, "pem"); err == nil {
		return canonical
	}
	return text
}
