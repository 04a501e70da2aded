package identity

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const (
	jsonHomeType = "application/json-home"
	relationBase = "https://docs.openstack.org/api/openstack-identity/3/"
)

// homeResources lists what is served, by extension and by Keystone's name for the relation.
var homeResources = map[string]map[string]string{
	"": {
		"auth_tokens": "/auth/tokens", "auth_catalog": "/auth/catalog", "auth_projects": "/auth/projects",
		"auth_domains": "/auth/domains", "auth_system": "/auth/system",

		"credentials": "/credentials", "credential": "/credentials/{credential_id}",
		"domains": "/domains", "domain": "/domains/{domain_id}",
		"endpoints": "/endpoints", "endpoint": "/endpoints/{endpoint_id}",
		"groups": "/groups", "group": "/groups/{group_id}",
		"policies": "/policies", "policy": "/policies/{policy_id}",
		"projects": "/projects", "project": "/projects/{project_id}",
		"regions": "/regions", "region": "/regions/{region_id}",
		"roles": "/roles", "role": "/roles/{role_id}",
		"services": "/services", "service": "/services/{service_id}",
		"users": "/users", "user": "/users/{user_id}",

		"access_rules":            "/users/{user_id}/access_rules",
		"access_rule":             "/users/{user_id}/access_rules/{access_rule_id}",
		"application_credentials": "/users/{user_id}/application_credentials",
		"application_credential":  "/users/{user_id}/application_credentials/{application_credential_id}",
		"user_change_password":    "/users/{user_id}/password",
		"user_groups":             "/users/{user_id}/groups",
		"user_projects":           "/users/{user_id}/projects",
		"group_users":             "/groups/{group_id}/users",
		"group_user":              "/groups/{group_id}/users/{user_id}",
		"project_tags":            "/projects/{project_id}/tags/{value}",

		"implied_roles":       "/roles/{prior_role_id}/implies",
		"implied_role":        "/roles/{prior_role_id}/implies/{implied_role_id}",
		"role_inferences":     "/role_inferences",
		"role_assignments":    "/role_assignments",
		"domain_group_roles":  "/domains/{domain_id}/groups/{group_id}/roles",
		"domain_group_role":   "/domains/{domain_id}/groups/{group_id}/roles/{role_id}",
		"domain_user_roles":   "/domains/{domain_id}/users/{user_id}/roles",
		"domain_user_role":    "/domains/{domain_id}/users/{user_id}/roles/{role_id}",
		"project_group_roles": "/projects/{project_id}/groups/{group_id}/roles",
		"project_group_role":  "/projects/{project_id}/groups/{group_id}/roles/{role_id}",
		"project_user_roles":  "/projects/{project_id}/users/{user_id}/roles",
		"project_user_role":   "/projects/{project_id}/users/{user_id}/roles/{role_id}",
		"system_group_roles":  "/system/groups/{group_id}/roles",
		"system_group_role":   "/system/groups/{group_id}/roles/{role_id}",
		"system_user_roles":   "/system/users/{user_id}/roles",
		"system_user_role":    "/system/users/{user_id}/roles/{role_id}",
	},
	"OS-EC2": {
		"ec2tokens":        "/ec2tokens",
		"user_credentials": "/users/{user_id}/credentials/OS-EC2",
		"user_credential":  "/users/{user_id}/credentials/OS-EC2/{credential_id}",
	},
	"OS-FEDERATION": {
		"identity_provider_protocol_auth": "/OS-FEDERATION/identity_providers/{idp_id}/protocols/{protocol_id}/auth",
		"projects":                        "/OS-FEDERATION/projects",
		"domains":                         "/OS-FEDERATION/domains",
	},
	"KILONOVA-SSO": {
		"providers": providersPath, "provider": providersPath + "/{idp_id}",
		"login_providers": "/auth/sso", "begin_login": "/auth/sso/{idp_id}/begin", "finish_login": "/auth/sso/{idp_id}/finish",
	},
	"KILONOVA-LDAP": {
		"directories": directoriesPath, "directory": directoriesPath + "/{directory_id}", "test_directory": directoriesPath + "/{directory_id}/test",
	},
	"KILONOVA-SESSION": {"renew": "/auth/tokens/renew"},
	"KILONOVA-TOTP": {
		"enable": "/users/{user_id}/enable_totp", "disable": "/users/{user_id}/disable_totp", "recovery_codes": "/users/{user_id}/recovery_codes",
	},
	"s3tokens": {"s3tokens": "/s3tokens"},
	"OS-TRUST": {
		"trusts":      trustsPath,
		"trust":       trustsPath + "/{trust_id}",
		"trust_roles": trustsPath + "/{trust_id}/roles",
		"trust_role":  trustsPath + "/{trust_id}/roles/{role_id}",
	},
	"OS-EP-FILTER": {
		"endpoint_groups":                         groupsPath,
		"endpoint_group":                          groupsPath + "/{endpoint_group_id}",
		"endpoints_in_endpoint_group":             groupsPath + "/{endpoint_group_id}/endpoints",
		"projects_associated_with_endpoint_group": groupsPath + "/{endpoint_group_id}/projects",
		"endpoint_group_to_project_association":   groupsPath + "/{endpoint_group_id}/projects/{project_id}",
		"endpoint_projects":                       filterPath + "/endpoints/{endpoint_id}/projects",
		"project_endpoint_groups":                 filterPath + "/projects/{project_id}/endpoint_groups",
		"project_endpoints":                       filterPath + "/projects/{project_id}/endpoints",
		"project_endpoint":                        filterPath + "/projects/{project_id}/endpoints/{endpoint_id}",
	},
	"OS-INHERIT": {
		"domain_group_roles_inherited_to_projects":  "/OS-INHERIT/domains/{domain_id}/groups/{group_id}/roles" + handedDown,
		"domain_group_role_inherited_to_projects":   "/OS-INHERIT/domains/{domain_id}/groups/{group_id}/roles/{role_id}" + handedDown,
		"domain_user_roles_inherited_to_projects":   "/OS-INHERIT/domains/{domain_id}/users/{user_id}/roles" + handedDown,
		"domain_user_role_inherited_to_projects":    "/OS-INHERIT/domains/{domain_id}/users/{user_id}/roles/{role_id}" + handedDown,
		"project_group_roles_inherited_to_projects": "/OS-INHERIT/projects/{project_id}/groups/{group_id}/roles" + handedDown,
		"project_group_role_inherited_to_projects":  "/OS-INHERIT/projects/{project_id}/groups/{group_id}/roles/{role_id}" + handedDown,
		"project_user_roles_inherited_to_projects":  "/OS-INHERIT/projects/{project_id}/users/{user_id}/roles" + handedDown,
		"project_user_role_inherited_to_projects":   "/OS-INHERIT/projects/{project_id}/users/{user_id}/roles/{role_id}" + handedDown,
	},
}

var templateVariable = lazyregexp.New(`\{(\w+)\}`)

// orJSONHome answers with the JSON Home document if the client asks for that, and otherwise calls
// next. The paths in the document start with prefix.
func orJSONHome(prefix string, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Header.Get("Accept"), jsonHomeType) {
			next(w, r)
			return
		}
		resources := object{}
		for extension, paths := range homeResources {
			base := relationBase
			if extension != "" {
				base += "ext/" + extension + "/1.0/"
			}
			for name, path := range paths {
				resources[base+"rel/"+name] = homeResource(prefix + path)
			}
		}
		w.Header().Set("Content-Type", jsonHomeType)
		_ = json.NewEncoder(w).Encode(object{"resources": resources}) // fails only if the client disconnected
	}
}

func homeResource(path string) object {
	variables := map[string]string{}
	for _, match := range templateVariable.FindAllStringSubmatch(path, -1) {
		variables[match[1]] = relationBase + "param/" + match[1]
	}
	if len(variables) == 0 {
		return object{"href": path}
	}
	return object{"href-template": path, "href-vars": variables}
}
