package identity

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const trustsPath = "/OS-TRUST/trusts"

func (s *server) trustRoutes(r chi.Router) {
	r = r.With(s.refusing(func(c *claims) bool { return c.Cred != "" || c.Key != "" },
		"A token of an application credential or an EC2 credential cannot manage trusts"))
	r.Get(trustsPath, s.do(s.listTrusts))
	r.Post(trustsPath, s.do(s.createTrust))
	r.Get(trustsPath+"/{id}", s.do(s.showTrust))
	r.Delete(trustsPath+"/{id}", s.do(s.deleteTrust))
	r.Get(trustsPath+"/{id}/roles", s.do(s.listTrustRoles))
	r.Get(trustsPath+"/{id}/roles/{role}", s.do(s.showTrustRole))
}

// trustSummary shows a trust as lists do: without its roles.
func trustSummary(r *http.Request, t *cluster.Trust) object {
	b := withExtra(t.Attributes, object{
		"id": string(t.ID), "trustor_user_id": t.Trustor, "trustee_user_id": t.Trustee, "project_id": textOrNull(t.Project),
		"impersonation": t.Impersonation, "expires_at": textOrNull(rest.Keystone(t.Expires)), "remaining_uses": nil, "deleted_at": nil,
		"redelegation_count": t.Redelegations, "redelegated_trust_id": textOrNull(t.Parent),
		"links": selfLink{v3URL(r) + trustsPath + "/" + string(t.ID)},
	})
	if t.Limited {
		b["remaining_uses"] = t.Uses
	}
	return b
}

func trustRoles(r *http.Request, view *cluster.View, t *cluster.Trust) []object {
	all := []object{}
	for _, id := range t.Roles {
		if role, ok := view.Role(id); ok {
			all = append(all, renderRole(r, role))
		}
	}
	return all
}

func replyTrust(w http.ResponseWriter, r *http.Request, view *cluster.View, t *cluster.Trust, status int) {
	b := trustSummary(r, t)
	b["roles"], b["roles_links"] = trustRoles(r, view, t), links{Self: v3URL(r) + trustsPath + "/" + string(t.ID) + "/roles"}
	rest.Reply(w, status, object{"trust": b})
}

func (s *server) listTrusts(w http.ResponseWriter, r *http.Request) error {
	f, self := filterOf(r), string(rest.CallerFrom(r.Context()).User.ID)
	if f.q.Get("trustor_user_id") != self && f.q.Get("trustee_user_id") != self {
		if err := requireRead(r, "list_trusts"); err != nil {
			return err
		}
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	at := now(view)
	return replyRecords(w, r, "trusts", records[*cluster.Trust]{
		all: view.Trusts(),
		id:  func(t *cluster.Trust) string { return string(t.ID) },
		selects: func(t *cluster.Trust) bool {
			return t.Usable(at) && f.is("trustor_user_id", string(t.Trustor)) && f.is("trustee_user_id", string(t.Trustee))
		},
		render: func(t *cluster.Trust) object { return trustSummary(r, t) },
	})
}

// trustOf finds the usable trust that the path names, if the caller may see it.
func (s *server) trustOf(r *http.Request, action string) (*cluster.Trust, *cluster.View, error) {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return nil, nil, err
	}
	id := chi.URLParam(r, "id")
	t, ok := view.Trust(cluster.TrustID(id))
	if !ok || !t.Usable(now(view)) {
		return nil, nil, missing("trust", id)
	}
	if rest.CallerFrom(r.Context()).User.ID == t.Trustee {
		return t, view, nil
	}
	return t, view, requireSelfOrRead(r, t.Trustor, action)
}

func (s *server) showTrust(w http.ResponseWriter, r *http.Request) error {
	t, view, err := s.trustOf(r, "get_trust")
	if err != nil {
		return err
	}
	replyTrust(w, r, view, t, http.StatusOK)
	return nil
}

func (s *server) listTrustRoles(w http.ResponseWriter, r *http.Request) error {
	t, view, err := s.trustOf(r, "list_roles_for_trust")
	if err != nil {
		return err
	}
	return replyList(w, r, "roles", trustRoles(r, view, t), idOf)
}

func (s *server) showTrustRole(w http.ResponseWriter, r *http.Request) error {
	t, _, err := s.trustOf(r, "get_role_for_trust")
	if err != nil {
		return err
	}
	id := cluster.RoleID(chi.URLParam(r, "role"))
	if !slices.Contains(t.Roles, id) {
		return missing("role", string(id))
	}
	return s.replyRole(w, r, id, http.StatusOK)
}

// deleteTrust also deletes a trust that is used up, which invalidates its remaining tokens.
func (s *server) deleteTrust(w http.ResponseWriter, r *http.Request) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	id := chi.URLParam(r, "id")
	t, ok := view.Trust(cluster.TrustID(id))
	if !ok {
		return s.replyDone(w, r, missing("trust", id))
	}
	if err := requireSelfOrAdmin(r, t.Trustor, "delete_trust"); err != nil {
		return err
	}
	_, err = rest.Change(r, s.backend, &cluster.DeleteTrust{ID: t.ID})
	return s.replyDone(w, r, err)
}

type trustInput struct {
	Trustor       cluster.UserID   `json:"trustor_user_id"`
	Trustee       cluster.UserID   `json:"trustee_user_id"`
	Project       *string          `json:"project_id"`
	Roles         []roleRef        `json:"roles"`
	Impersonation bool             `json:"impersonation"`
	Expires       *string          `json:"expires_at"`
	Uses          *int64           `json:"remaining_uses"`
	Redelegate    bool             `json:"allow_redelegation"`
	Redelegations *int64           `json:"redelegation_count"`
	Parent        *cluster.TrustID `json:"redelegated_trust_id"`

	sent
}

func (s *server) createTrust(w http.ResponseWriter, r *http.Request) error {
	in, err := readInput[trustInput](r, "trust", "deleted_at", "roles_links")
	if err != nil {
		return err
	}
	view, own, err := s.own(r)
	if err := cmp.Or(in.require("trust", "trustor_user_id", "trustee_user_id", "impersonation"), err); err != nil {
		return err
	}
	t, err := in.trust(view, own.Trust)
	if err != nil {
		return err
	}
	switch caller := rest.CallerFrom(r.Context()); {
	case t.Trustor != caller.User.ID:
		return cluster.Errorf(cluster.Forbidden, "The authenticated user must be the trustor.")
	case t.Project != "" && t.Project != own.Project && own.bound() && !caller.Admin():
		return cluster.Errorf(cluster.Forbidden,
			"A scoped token cannot create a trust for another project, because that would widen its rights. Log in to project %s.", t.Project)
	}
	res, err := rest.Change(r, s.backend, &cluster.CreateTrust{Trust: *t})
	if err != nil {
		return err
	}
	if view, err = rest.View(r, s.backend); err != nil {
		return err
	}
	stored, ok := view.Trust(cluster.TrustID(made(res, string(t.ID))))
	if !ok {
		return missing("trust", string(t.ID))
	}
	replyTrust(w, r, view, stored, http.StatusCreated)
	return nil
}

// trust builds the record that the client asks for. parent is the trust of the caller's token, if
// it has one. Apply checks the record against the trustor's roles and against the parent.
func (in *trustInput) trust(view *cluster.View, parent cluster.TrustID) (*cluster.Trust, error) {
	t := &cluster.Trust{ID: cluster.TrustID(rest.NewHexID()), Trustor: in.Trustor, Trustee: in.Trustee, Impersonation: in.Impersonation, Parent: parent}
	put((*string)(&t.Project), in.Project)
	var err error
	t.Expires, err = expiry(in.Expires, now(view))
	if err := cmp.Or(err, checkSent("project_id", in.Project, 1, maxName), in.mergeExtra(&t.Attributes)); err != nil {
		return nil, err
	}
	if in.Parent != nil && *in.Parent != parent {
		return nil, invalid("redelegated_trust_id", "To redelegate a trust, use a token of that trust")
	}
	if in.Uses != nil {
		if t.Limited, t.Uses = true, *in.Uses; t.Uses < 1 {
			return nil, invalid("remaining_uses", "It must be a positive integer or null")
		}
	}
	for _, ref := range in.Roles {
		role, ok := view.Role(cluster.RoleID(ref.ID))
		if ref.ID == "" {
			role, ok = roleNames.find(view, "", ref.Name)
		}
		if !ok {
			return nil, missing("role", cmp.Or(ref.ID, ref.Name))
		}
		if !slices.Contains(t.Roles, role.ID) {
			t.Roles = append(t.Roles, role.ID)
		}
	}
	return t, in.redelegation(view, t)
}

// redelegation sets how often the trust can be redelegated, and what it inherits from its parent.
func (in *trustInput) redelegation(view *cluster.View, t *cluster.Trust) error {
	most := int64(cluster.MaxRedelegations)
	if parent, ok := view.Trust(t.Parent); ok {
		most, t.Expires = max(parent.Redelegations-1, 0), cmp.Or(t.Expires, parent.Expires)
	}
	switch asked := *cmp.Or(in.Redelegations, &most); {
	case asked < 0:
		return invalid("redelegation_count", "It cannot be negative")
	case !in.Redelegate:
	case asked > most:
		return cluster.Errorf(cluster.Forbidden, "The requested redelegation_count of %d is greater than the allowed %d.", asked, most)
	default:
		t.Redelegations = asked
	}
	return nil
}

// bindTrust makes a token one of the trust, if the user who logs in is its trustee.
func (c *claims) bindTrust(view *cluster.View, id cluster.TrustID) error {
	t, ok := view.Trust(id)
	switch {
	case !ok || !t.Usable(c.Issued):
		return refuse("trust is unknown, expired or used up")
	case t.Trustee != c.User:
		return cluster.Errorf(cluster.Forbidden, "User is not a trustee.")
	}
	c.Trust, c.Project = id, t.Project
	c.expireBy(t.Expires)
	_, err := view.TrustGrant(id, c.Issued)
	return err
}

// useTrust consumes a use of the token's trust, if their number is limited.
func (s *server) useTrust(r *http.Request, c *claims, h *cluster.Access) error {
	if h.Trust == nil || !h.Trust.Limited {
		return nil
	}
	// Every login returns a new token, so a repeated one must consume another use.
	r = r.Clone(r.Context())
	r.Header.Del(rest.IdempotencyKeyHeader)
	_, err := rest.Change(r, s.backend, &cluster.UseTrust{ID: c.Trust, Until: max(c.Expires, c.Issued.Add(s.tokens.lifetime))})
	return err
}
