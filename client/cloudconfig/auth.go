package cloudconfig

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/internal/usertext"
)

// authOptions builds the login of the cloud's auth_type. Settings that this type does not use are
// ignored, because shells keep the variables of earlier openrc files.
func (s settings) authOptions() (gophercloud.AuthOptions, error) {
	o := gophercloud.AuthOptions{IdentityEndpoint: s.expand(s.get("auth_url"))}
	if o.IdentityEndpoint == "" {
		return o, errors.New("auth_url is missing")
	}
	if u, err := usertext.URL(o.IdentityEndpoint); err == nil { // the login reports an error
		o.IdentityEndpoint = u.String()
	}
	var err error
	switch kind := s.authType(); strings.TrimPrefix(kind, "v3") {
	case "password", "totp", "multifactor":
		s.setUser(&o)
		o.Password, o.Passcode = s.get("password"), s.get("passcode")
		o.Scope, err = s.scope()
	case "token":
		o.TokenID = s.get("token", "auth_token")
		o.Scope, err = s.scope()
	case "applicationcredential":
		o.ApplicationCredentialSecret = s.get("application_credential_secret")
		if o.ApplicationCredentialID = s.get("application_credential_id"); o.ApplicationCredentialID == "" {
			o.ApplicationCredentialName = s.get("application_credential_name")
			s.setUser(&o)
		}
	default:
		return o, fmt.Errorf("auth_type %q is not supported: use password, token or v3applicationcredential", kind)
	}
	if o.Password+o.Passcode+o.TokenID+o.ApplicationCredentialSecret == "" {
		return o, errors.New("there is no password, token or application credential secret: " +
			"set OS_PASSWORD, OS_TOKEN or OS_APPLICATION_CREDENTIAL_SECRET, or put it in clouds.yaml or secure.yaml")
	}
	return o, err
}

// authType is the stated auth_type, or else the one that the given secret implies.
func (s settings) authType() string {
	switch stated := strings.ToLower(s.get("auth_type", "auth_plugin")); {
	case stated != "":
		return stated
	case s.get("application_credential_id", "application_credential_name") != "" && s.get("application_credential_secret") != "":
		return "applicationcredential"
	case s.get("token", "auth_token") != "" && (s.get("password") == "" || s.get("username", "user_name", "user_id") == ""):
		return "token"
	}
	return "password"
}

func (s settings) setUser(o *gophercloud.AuthOptions) {
	if o.UserID = s.get("user_id"); o.UserID == "" {
		o.Username = s.get("username", "user_name")
		o.DomainID, o.DomainName = s.domain("user_domain")
	}
}

// domain gives the ID or the name, never both, of the user's or the project's domain.
func (s settings) domain(prefix string) (id, name string) {
	for _, p := range []string{prefix, "domain", "default_domain"} {
		if id := s.get(p + "_id"); id != "" {
			return id, ""
		}
		if name := s.get(p + "_name"); name != "" {
			return "", name
		}
	}
	return cmp.Or(s.get("default_domain"), "default"), ""
}

// scope returns nil if no scope is set. The token is then for the user's default project.
func (s settings) scope() (*gophercloud.AuthScope, error) {
	projectID, projectName := s.get("project_id", "tenant_id"), s.get("project_name", "tenant_name")
	switch system := s.get("system_scope"); {
	case s.get("trust_id") != "":
		return &gophercloud.AuthScope{TrustID: s.get("trust_id")}, nil
	case system == "all":
		return &gophercloud.AuthScope{System: true}, nil
	case system != "":
		return nil, fmt.Errorf("system_scope is %q, but the only system scope is all", system)
	case projectID != "":
		return &gophercloud.AuthScope{ProjectID: projectID}, nil
	case projectName != "":
		id, name := s.domain("project_domain")
		return &gophercloud.AuthScope{ProjectName: projectName, DomainID: id, DomainName: name}, nil
	case s.get("domain_id", "domain_name") != "":
		id, name := s.domain("domain")
		return &gophercloud.AuthScope{DomainID: id, DomainName: name}, nil
	}
	return nil, nil
}
