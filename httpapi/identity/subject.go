package identity

import (
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// subjectHeader carries the token that a request is about, or the one that was made.
const subjectHeader = "X-Subject-Token"

type tokenUser struct {
	Domain          domainRef `json:"domain"`
	ID              string    `json:"id"`
	Name            string    `json:"name"`
	PasswordExpires *string   `json:"password_expires_at"`
	Federation      object    `json:"OS-FEDERATION,omitempty"`
}

type tokenProject struct {
	Domain domainRef `json:"domain"`
	ID     string    `json:"id"`
	Name   string    `json:"name"`
}

type tokenRole struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

type tokenCredential struct {
	ID          string     `json:"id"`
	Name        string     `json:"name"`
	Restricted  bool       `json:"restricted"`
	AccessRules []ruleBody `json:"access_rules,omitempty"`
}

type tokenTrust struct {
	ID            string `json:"id"`
	Trustor       named  `json:"trustor_user"`
	Trustee       named  `json:"trustee_user"`
	Impersonation bool   `json:"impersonation"`
}

// tokenBody is a token as the API shows it. Fields that are absent in an unscoped one are pointers or may be nil.
type tokenBody struct {
	Methods    []string          `json:"methods"`
	User       tokenUser         `json:"user"`
	AuditIDs   []cluster.TokenID `json:"audit_ids"`
	Expires    string            `json:"expires_at"`
	Issued     string            `json:"issued_at"`
	Project    *tokenProject     `json:"project,omitempty"`
	IsDomain   *bool             `json:"is_domain,omitempty"`
	Roles      []tokenRole       `json:"roles,omitempty"`
	System     map[string]bool   `json:"system,omitempty"`
	Domain     *domainRef        `json:"domain,omitempty"`
	Catalog    []catalogEntry    `json:"catalog,omitzero"`
	Credential *tokenCredential  `json:"application_credential,omitempty"`
	Trust      *tokenTrust       `json:"OS-TRUST:trust,omitempty"`

	Servers []cluster.InstanceID `json:"granted_servers,omitempty"` // Kilonova's own
}

func (s *server) renderToken(r *http.Request, view *cluster.View, c *claims, h *cluster.Access) tokenBody {
	b := tokenBody{
		Methods:  c.Methods,
		User:     tokenUser{Domain: refTo(view, h.User.Domain), ID: string(h.User.ID), Name: h.User.Name, Federation: federationOf(view, h.User.ID)},
		AuditIDs: c.shownAudit(), Expires: rest.Keystone(c.Expires), Issued: rest.Keystone(c.Issued),
		Servers: slices.Sorted(maps.Keys(h.Servers)),
	}
	if h.Project != nil {
		no := false
		b.Project, b.IsDomain = &tokenProject{Domain: refTo(view, h.Project.Domain), ID: string(h.Project.ID), Name: h.Project.Name}, &no
	}
	if c.System {
		b.System = map[string]bool{"all": true}
	}
	if c.Domain != "" {
		d := refTo(view, c.Domain)
		b.Domain = &d
	}
	for _, role := range h.Roles {
		b.Roles = append(b.Roles, tokenRole{string(role.ID), role.Name})
	}
	if (h.Project != nil || c.System || c.Domain != "") && !r.URL.Query().Has("nocatalog") {
		b.Catalog = s.catalogFor(r, view, c)
	}
	if h.Credential != nil {
		b.Credential = &tokenCredential{ID: string(h.Credential.ID), Name: h.Credential.Name, Restricted: !h.Credential.Unrestricted, AccessRules: bareRules(rulesOf(view, h.Credential))}
	}
	if t := h.Trust; t != nil {
		b.Trust = &tokenTrust{ID: string(t.ID), Trustor: named{ID: string(t.Trustor)}, Trustee: named{ID: string(t.Trustee)}, Impersonation: t.Impersonation}
	}
	return b
}

// subject reads the token that a request is about, and lets only its holder, readers of everything, services and
// administrators have to do with it.
func (s *server) subject(r *http.Request, action string) (*claims, *cluster.Access, error) {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return nil, nil, err
	}
	text := r.Header.Get(subjectHeader)
	c, err := s.tokens.read(view, text)
	if err != nil {
		return nil, nil, cluster.Errorf(cluster.NotFound, "Could not recognize the token")
	}
	checked := *c
	if filterOf(r).asked("allow_expired") {
		if checked.Expires = c.lastValidation(); action == "revoke_token" {
			checked.Expires = c.revokedUntil()
		}
	}
	h, err := hold(view, &checked, now(view))
	if err != nil {
		return nil, nil, cluster.Errorf(cluster.NotFound, "Failed to validate token")
	}
	switch caller := rest.CallerFrom(r.Context()); {
	case caller.User.ID == c.User: // the trustee holds a token that impersonates the trustor
		return c, h, nil
	case action == "revoke_token":
		return c, h, requireSelfOrAdmin(r, h.User.ID, action)
	case len(h.Roles) == 0 && len(h.Servers) > 0: // Another service might take its project for a role there.
		return nil, nil, cluster.Errorf(cluster.NotFound, "Failed to validate token")
	case caller.Has(rest.RoleService):
		return c, h, nil
	}
	return c, h, requireSelfOrRead(r, h.User.ID, action)
}

func (s *server) validateToken(w http.ResponseWriter, r *http.Request) error {
	c, h, err := s.subject(r, "validate_token")
	if err != nil {
		return err
	}
	if version, _ := strconv.ParseFloat(r.Header.Get(accessRulesHeader), 64); h.Credential != nil && len(h.Credential.AccessRules) > 0 && version < 1 {
		return cluster.Errorf(cluster.NotFound,
			"Failed to validate token: it has access rules, and only a service that sends the header %s enforces them.", accessRulesHeader)
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	w.Header().Set(subjectHeader, r.Header.Get(subjectHeader))
	rest.Reply(w, http.StatusOK, map[string]any{"token": s.renderToken(r, view, c, h)})
	return nil
}

// revokeToken makes a token void, and with it all that were made from it.
func (s *server) revokeToken(w http.ResponseWriter, r *http.Request) error {
	c, _, err := s.subject(r, "revoke_token")
	if err != nil {
		return err
	}
	if _, err := rest.Change(r, s.backend, &cluster.RevokeToken{Revocation: cluster.Revocation{Token: c.id(), Expires: c.revokedUntil()}}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
