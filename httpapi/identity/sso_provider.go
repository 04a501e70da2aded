package identity

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/identity/openid"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// providersPath is Kilonova's own. Keystone's identity providers leave the issuer and the client to
// the web server's configuration, and its mappings are a rule language.
const providersPath = "/sso/providers"

// The defaults of a new provider.
const (
	defaultUserClaim        = "preferred_username"
	defaultGroupsClaim      = "groups"
	defaultAuthorizationTTL = 7 * cluster.Day
)

// providerInput is a provider as clients send it; nil is not sent.
type providerInput struct {
	ID           *string         `json:"id"`
	DisplayName  *string         `json:"display_name"`
	Enabled      *bool           `json:"enabled"`
	Issuer       *string         `json:"issuer"`
	ClientID     *string         `json:"client_id"`
	ClientSecret *string         `json:"client_secret"`
	CA           *string         `json:"ca_certificate"`
	Audiences    *[]string       `json:"audiences"`
	Scopes       *[]string       `json:"scopes"`
	UserClaim    *string         `json:"user_claim"`
	GroupsClaim  *string         `json:"groups_claim"`
	TTL          *int32          `json:"authorization_ttl"` // minutes, as in Keystone
	Mappings     *[]mappingInput `json:"mappings"`

	// Revision, if sent, makes an update fail when the provider was changed since it was read.
	Revision *uint64 `json:"revision"`
}

// mappingInput names its project and role by ID or by name.
type mappingInput struct {
	Group   string `json:"group"`
	Project string `json:"project"`
	Role    string `json:"role"`
}

func (s *server) providerRoutes(r chi.Router) {
	r.Get(providersPath, s.do(s.listProviders))
	r.With(rest.WithBodyLimit(rest.MaxBodyWithCA)).Post(providersPath, s.do(s.createProvider))
	r.Get(providersPath+"/{idp}", s.do(s.showProvider))
	r.With(rest.WithBodyLimit(rest.MaxBodyWithCA)).Patch(providersPath+"/{idp}", s.do(s.updateProvider))
	r.Delete(providersPath+"/{idp}", s.do(s.deleteProvider))
	r.Get("/OS-FEDERATION/projects", s.do(s.authProjects))
	r.Get("/OS-FEDERATION/domains", s.do(s.authDomains))
}

// renderProvider never includes the client secret.
func renderProvider(r *http.Request, view *cluster.View, p *cluster.IdentityProvider) object {
	mappings := []object{}
	for _, m := range p.Mappings {
		project, _ := view.Project(m.Project) // deleting either removes the mapping
		role, _ := view.Role(m.Role)
		mappings = append(mappings, object{"group": m.Group, "project": m.Project, "project_name": project.Name, "role": m.Role, "role_name": role.Name})
	}
	users := 0
	for range view.FederatedUsersOf(p.ID) {
		users++
	}
	return object{
		"id": p.ID, "display_name": cmp.Or(p.DisplayName, p.ID), "enabled": !p.Disabled, "domain_id": p.Domain, "revision": p.Revision,
		"issuer": p.Issuer, "client_id": p.ClientID, "has_client_secret": p.ClientSecret != "", "ca_certificate": p.CA,
		"audiences": append([]string{}, p.Audiences...), "scopes": append([]string{}, p.Scopes...),
		"user_claim": p.UserClaim, "groups_claim": p.GroupsClaim, "authorization_ttl": int64(p.AuthorizationTTL / time.Minute),
		"mappings": mappings, "users": users, "links": selfLink{v3URL(r) + providersPath + "/" + p.ID},
	}
}

func (s *server) listProviders(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_identity_providers"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	all := []object{}
	for p := range view.IdentityProviders() {
		if p.Directory == nil {
			all = append(all, renderProvider(r, view, p))
		}
	}
	rest.Reply(w, http.StatusOK, object{"providers": all})
	return nil
}

func (s *server) showProvider(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "get_identity_provider"); err != nil {
		return err
	}
	return s.replyProvider(w, r, chi.URLParam(r, "idp"), http.StatusOK)
}

func (s *server) findProvider(r *http.Request, id string) (*cluster.View, *cluster.IdentityProvider, error) {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return nil, nil, err
	}
	p, ok := view.IdentityProvider(id)
	if !ok || p.Directory != nil {
		return nil, nil, missing("identity provider", id)
	}
	return view, p, nil
}

func (s *server) replyProvider(w http.ResponseWriter, r *http.Request, id string, status int) error {
	view, p, err := s.findProvider(r, id)
	if err != nil {
		return err
	}
	rest.Reply(w, status, object{"provider": renderProvider(r, view, p)})
	return nil
}

// readProvider checks that the caller is an administrator, and reads the request's body.
func readProvider(r *http.Request, action string) (*providerInput, error) {
	if err := requireAdmin(r, action); err != nil {
		return nil, err
	}
	req, err := rest.DecodeStrict[struct {
		Provider *providerInput `json:"provider"`
	}](r)
	if err == nil && req.Provider == nil {
		err = expecting("provider", "request body")
	}
	return req.Provider, err
}

func (s *server) createProvider(w http.ResponseWriter, r *http.Request) error {
	in, err := readProvider(r, "create_identity_provider")
	if err != nil {
		return err
	}
	if in.ID == nil || in.Issuer == nil || in.ClientID == nil {
		return expecting("id, issuer and client_id", "provider")
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	p := cluster.IdentityProvider{
		ID: *in.ID, Domain: cluster.DomainID(rest.NewHexID()),
		UserClaim: defaultUserClaim, GroupsClaim: defaultGroupsClaim, AuthorizationTTL: defaultAuthorizationTTL,
	}
	if err := in.apply(view, &p); err != nil {
		return err
	}
	if err := checkReachable(r, &cluster.IdentityProvider{}, &p); err != nil {
		return err
	}
	if _, err := rest.Change(r, s.backend, &cluster.PutIdentityProvider{Provider: p}); err != nil {
		return err
	}
	return s.replyProvider(w, r, p.ID, http.StatusCreated)
}

func (s *server) updateProvider(w http.ResponseWriter, r *http.Request) error {
	in, err := readProvider(r, "update_identity_provider")
	if err != nil {
		return err
	}
	id := chi.URLParam(r, "idp")
	if in.ID != nil && *in.ID != id {
		return invalid("id", "It cannot be changed")
	}
	_, err = rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		old, ok := view.IdentityProvider(id)
		if !ok || old.Directory != nil {
			return nil, missing("identity provider", id)
		}
		if in.Revision != nil && *in.Revision != old.Revision && !rest.Repeats(r, view) {
			return nil, cluster.Errorf(cluster.Conflict, "Identity provider %s was changed in the meantime. Read it again, and repeat the change.", id)
		}
		p := *old
		if err := in.apply(view, &p); err != nil {
			return nil, err
		}
		err := checkReachable(r, old, &p)
		return &cluster.PutIdentityProvider{Provider: p}, err
	})
	if err != nil {
		return err
	}
	return s.replyProvider(w, r, id, http.StatusOK)
}

func (s *server) deleteProvider(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "delete_identity_provider"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	id := chi.URLParam(r, "idp")
	if p, ok := view.IdentityProvider(id); ok && p.Directory != nil {
		return missing("identity provider", id)
	}
	if _, err := rest.Change(r, s.backend, &cluster.DeleteIdentityProvider{ID: id}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// apply changes a record as the client wants, and checks the result.
func (in *providerInput) apply(view *cluster.View, p *cluster.IdentityProvider) error {
	if err := cmp.Or(in.applyIssuer(p), in.applyCA(p)); err != nil {
		return err
	}
	put(&p.DisplayName, in.DisplayName)
	put(&p.ClientID, in.ClientID)
	put(&p.ClientSecret, in.ClientSecret)
	put(&p.Audiences, in.Audiences)
	put(&p.Scopes, in.Scopes)
	put(&p.UserClaim, in.UserClaim)
	put(&p.GroupsClaim, in.GroupsClaim)
	if in.Enabled != nil {
		p.Disabled = !*in.Enabled
	}
	if in.TTL != nil {
		const tenYears = 10 * 366 * 24 * 60 // past the limit, but without overflow
		p.AuthorizationTTL = time.Duration(min(max(*in.TTL, 0), tenYears)) * time.Minute
	}
	if in.Mappings != nil {
		p.Mappings = make([]cluster.RoleMapping, len(*in.Mappings)) // so that Check limits their number
	}
	if err := p.Check(); err != nil || in.Mappings == nil {
		return err
	}
	p.Mappings = nil
	for _, m := range *in.Mappings {
		mapping, err := m.resolve(view)
		if err != nil {
			return err
		}
		if !slices.Contains(p.Mappings, mapping) {
			p.Mappings = append(p.Mappings, mapping)
		}
	}
	return nil
}

// applyIssuer also takes the URL of the discovery document, which is what many providers show.
func (in *providerInput) applyIssuer(p *cluster.IdentityProvider) error {
	if in.Issuer == nil || *in.Issuer == p.Issuer && p.Issuer != "" {
		return nil
	}
	u, err := usertext.URL(*in.Issuer)
	if err != nil {
		return invalid("issuer", "It must be an https URL, but %v", err)
	}
	issuer := strings.TrimSuffix(u.String(), "/.well-known/openid-configuration")
	if !openid.SameIssuer(issuer, p.Issuer) && p.ClientSecret != "" && in.ClientSecret == nil {
		return invalid("client_secret", "Give it again when you change the issuer, so that it is not sent to the wrong provider")
	}
	p.Issuer = issuer
	return nil
}

func (in *providerInput) applyCA(p *cluster.IdentityProvider) error {
	switch {
	case in.CA == nil || usertext.Trim(*in.CA) == p.CA:
	case usertext.Trim(*in.CA) == "":
		p.CA = ""
	default:
		bundle, err := usertext.CABundle([]byte(*in.CA))
		if err != nil {
			return cluster.Errorf(cluster.Invalid, "The CA certificate cannot be used: %v.", err)
		}
		p.CA = strings.TrimSpace(bundle)
	}
	return nil
}

func (m mappingInput) resolve(view *cluster.View) (cluster.RoleMapping, error) {
	role, ok := view.Role(cluster.RoleID(m.Role))
	if !ok {
		if role, ok = roleNames.find(view, "", m.Role); !ok {
			return cluster.RoleMapping{}, cluster.Errorf(cluster.Invalid, "A mapping names the role %.80q, which does not exist.", m.Role)
		}
	}
	mapping := cluster.RoleMapping{Group: m.Group, Project: cluster.ProjectID(m.Project), Role: role.ID}
	if _, ok := view.Project(mapping.Project); ok {
		return mapping, nil
	}
	switch found := usertext.Named(view.Projects(), m.Project, func(p *cluster.Project) string { return p.Name }); len(found) {
	case 0:
		return mapping, cluster.Errorf(cluster.Invalid, "A mapping names the project %.80q, which does not exist.", m.Project)
	case 1:
		mapping.Project = found[0].ID
		return mapping, nil
	}
	return mapping, cluster.Errorf(cluster.Invalid, "Several domains have a project named %.80q. Use its ID in the mapping.", m.Project)
}

// checkReachable reads the discovery document when a provider is enabled or gets another issuer or
// CA, and gives p the provider's own spelling of the issuer. Other changes must be possible while the
// provider is down.
func checkReachable(r *http.Request, old, p *cluster.IdentityProvider) error {
	if p.Disabled || !old.Disabled && old.Issuer == p.Issuer && old.CA == p.CA {
		return nil
	}
	return rest.WaitOutside(r, func() error {
		issuer, err := openid.FindIssuer(r.Context(), *p)
		if err != nil {
			return cluster.Errorf(cluster.Invalid, "The issuer %s cannot be used: %v.", p.Issuer, err)
		}
		p.Issuer = issuer
		return nil
	})
}
