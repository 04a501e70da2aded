package identity

import (
	"cmp"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// userInput is a user as clients send it; nil is not sent.
type userInput struct {
	Name             *string `json:"name"`
	Description      *string `json:"description"`
	Email            *string `json:"email"`
	Enabled          *bool   `json:"enabled"`
	Password         *string `json:"password"`
	OriginalPassword *string `json:"original_password"`
	DomainID         *string `json:"domain_id"`
	DefaultProject   *string `json:"default_project_id"`
	Options          options `json:"options"`
	Federated        []any   `json:"federated"`

	sent
}

type userEnvelope struct {
	User *userInput `json:"user"`
}

// UnmarshalJSON keeps the properties that have no field.
func (u *userInput) UnmarshalJSON(data []byte) error {
	type plain userInput
	return u.read(data, (*plain)(u), "password_expires_at")
}

// decodeUser reads a user that a client sends.
func decodeUser(r *http.Request) (*userInput, error) {
	req, err := rest.Decode[userEnvelope](r)
	if err != nil {
		return nil, err
	}
	if req.User == nil {
		return nil, expecting("user", "request body")
	}
	return req.User, req.User.check()
}

// check refuses what no user can have.
func (u *userInput) check() error {
	if err := u.Options.check("user", userOptions...); err != nil {
		return err
	}
	if len(u.Federated) > 0 {
		return invalid("federated", "A federated user is created by its first login")
	}
	if u.Name != nil {
		if err := checkName("user", *u.Name, maxName); err != nil {
			return err
		}
	}
	for field, text := range map[string]*string{"description": u.Description, "email": u.Email, "default_project_id": u.DefaultProject} {
		if text == nil {
			continue
		}
		if err := rest.CheckText(field, *text, 0, maxText); err != nil {
			return err
		}
	}
	return nil
}

// apply changes a record as the client wants; hash is of the password, if there is one.
func (u *userInput) apply(view *cluster.View, to *cluster.User, hash string) error {
	put(&to.Name, u.Name)
	u.putNullable("description", &to.Description, u.Description)
	u.putNullable("email", &to.Email, u.Email)
	u.putNullable("default_project_id", (*string)(&to.DefaultProject), u.DefaultProject)
	if u.Enabled != nil {
		if to.Disabled = !*u.Enabled; to.Disabled {
			to.TokensSince = now(view) + 1 // those of this very moment are void, too
		}
	}
	if hash != "" || u.null("password") && to.PasswordHash != "" {
		to.PasswordHash, to.PasswordSet = hash, now(view)
	}
	u.Options.apply(&to.Options)
	if err := checkMayHaveAuthRules(view, to); err != nil {
		return err
	}
	if err := u.mergeExtraTexts(&to.Extra, &to.Attributes); err != nil {
		return err
	}
	u.keepEmpty(to, "description", u.Description)
	u.keepEmpty(to, "email", u.Email)
	return nil
}

// keepEmpty stores an empty description or email address among the extra attributes, because the
// record's own fields cannot tell an empty text from an absent one.
func (u *userInput) keepEmpty(to *cluster.User, name string, text *string) {
	if u.all[name] == nil {
		return
	}
	to.Extra = maps.Clone(orEmpty(to.Extra))
	if delete(to.Extra, name); text != nil && *text == "" {
		to.Extra[name] = ""
	}
}

// renderUser shows a user; extra also shows what Keystone counts as further properties by themselves, as replies to PATCH do.
func renderUser(r *http.Request, u *cluster.User, extra bool) map[string]any {
	more := extraOf(u.Extra, u.Attributes)
	if u.Email != "" {
		more["email"] = u.Email
	}
	if u.Description != "" {
		more["description"] = u.Description
	}
	b := maps.Clone(more)
	b["id"], b["name"], b["domain_id"], b["enabled"] = u.ID, u.Name, u.Domain.String(), !u.Disabled
	if u.DefaultProject != "" {
		b["default_project_id"] = u.DefaultProject
	}
	b["password_expires_at"], b["options"] = nil, optionsIn(u.Options)
	b["links"] = selfLink{v3URL(r) + "/users/" + string(u.ID)}
	if extra {
		b["extra"] = more
	}
	return b
}

func (s *server) userRoutes(r chi.Router) {
	r.Get("/users", s.do(s.listUsers))
	r.Post("/users", s.do(s.createUser))
	r.Get("/users/{user}", s.do(s.showUser))
	r.Patch("/users/{user}", s.do(s.updateUser))
	r.Delete("/users/{user}", s.do(s.deleteUser))
}

func (s *server) listUsers(w http.ResponseWriter, r *http.Request) error {
	if err := requireRead(r, "list_users"); err != nil {
		return err
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	return replyUsers(w, r, view, view.Users())
}

// replyUsers lists those of the users that the query selects.
func replyUsers(w http.ResponseWriter, r *http.Request, view *cluster.View, users iter.Seq[*cluster.User]) error {
	f := filterOf(r)
	for _, value := range f.q["password_expires_at"] {
		comparison, timestamp, _ := strings.Cut(value, ":")
		if !slices.Contains([]string{"lt", "lte", "gt", "gte", "eq", "neq"}, comparison) {
			timestamp = value
		}
		if _, ok := timeIn(timestamp); !ok {
			return invalid("password_expires_at", "It must be a comparison and a time, such as lt:2030-01-31T12:00:00Z")
		}
	}
	nobody := f.q.Has("password_expires_at") // no password expires
	return replyRecords(w, r, "users", records[*cluster.User]{
		all: users,
		id:  func(u *cluster.User) string { return string(u.ID) },
		selects: func(u *cluster.User) bool {
			return !nobody && f.selectsAccount(view, u.ID) && userNames.listed(f, view, u) && f.flag("enabled", !u.Disabled) &&
				f.named("domain_id", u.Domain.String())
		},
		render: func(u *cluster.User) object { return withFederation(view, u.ID, renderUser(r, u, false)) },
	})
}

func (s *server) showUser(w http.ResponseWriter, r *http.Request) error {
	id := cluster.UserID(chi.URLParam(r, "user"))
	if err := requireSelfOrRead(r, id, "get_user"); err != nil {
		return err
	}
	return s.replyUser(w, r, id, http.StatusOK, false)
}

func (s *server) replyUser(w http.ResponseWriter, r *http.Request, id cluster.UserID, status int, extra bool) error {
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	u, ok := view.User(id)
	if !ok {
		return missing("user", string(id))
	}
	rest.Reply(w, status, map[string]any{"user": withFederation(view, id, renderUser(r, u, extra))})
	return nil
}

// hashOf hashes the password of a request; "" when it has none.
func (s *server) hashOf(r *http.Request, password *string) (string, error) {
	if password == nil {
		return "", nil
	}
	return s.gate.hash(r.Context(), *password)
}

func (s *server) createUser(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "create_user"); err != nil {
		return err
	}
	in, err := decodeUser(r)
	if err != nil {
		return err
	}
	if in.Name == nil {
		return expecting("name", "user")
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	hash, err := s.hashOf(r, in.Password)
	if err != nil {
		return err
	}
	u := cluster.User{ID: cluster.UserID(rest.NewHexID())}
	if u.Domain, err = domainOf(r, view, in.DomainID); err != nil {
		return err
	}
	if err := in.apply(view, &u, hash); err != nil {
		return err
	}
	if err := userNames.check(r, view, &u); err != nil {
		return err
	}
	res, err := rest.Change(r, s.backend, &cluster.PutUser{User: u})
	if err != nil {
		return err
	}
	return s.replyUser(w, r, cluster.UserID(made(res, string(u.ID))), http.StatusCreated, false)
}

func (s *server) updateUser(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "update_user"); err != nil {
		return err
	}
	in, err := decodeUser(r)
	if err != nil {
		return err
	}
	hash, err := s.hashOf(r, in.Password)
	if err != nil {
		return err
	}
	id := cluster.UserID(chi.URLParam(r, "user"))
	_, err = rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		u, ok := view.User(id)
		if !ok {
			return nil, missing("user", string(id))
		}
		if err := cmp.Or(in.checkIDStays(string(id)), checkDomainStays(u.Domain, in.DomainID)); err != nil {
			return nil, err
		}
		changed := *u
		if err := in.apply(view, &changed, hash); err != nil {
			return nil, err
		}
		return &cluster.PutUser{User: changed}, userNames.check(r, view, &changed)
	})
	if err != nil {
		return err
	}
	return s.replyUser(w, r, id, http.StatusOK, true)
}

func (s *server) deleteUser(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "delete_user"); err != nil {
		return err
	}
	id := cluster.UserID(chi.URLParam(r, "user"))
	if _, err := rest.Change(r, s.backend, &cluster.DeleteUser{ID: id}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// changePassword lets users change their own password. It takes the present one, and a token only if
// the password alone is not enough to log in.
func (s *server) changePassword(w http.ResponseWriter, r *http.Request) error {
	in, err := decodeUser(r)
	if err != nil {
		return err
	}
	if in.Password == nil || in.OriginalPassword == nil {
		return expecting("password and original_password", "user")
	}
	view, err := rest.View(r, s.backend)
	if err != nil {
		return err
	}
	id := cluster.UserID(chi.URLParam(r, "user"))
	u, err := s.provePassword(r, view, &userRef{ID: string(id), Password: *in.OriginalPassword})
	if err != nil {
		return err
	}
	if err := s.requireFullLogin(r, view, u); err != nil {
		return err
	}
	proved := u.PasswordHash
	hash, err := s.hashOf(r, in.Password)
	if err != nil {
		return err
	}
	_, err = rest.Update(r, s.backend, func(view *cluster.View) (cluster.Op, error) {
		u, ok := view.User(id)
		if !ok || u.PasswordHash != proved {
			return nil, refuse("the password was changed concurrently")
		}
		if optionsIn(u.Options)[lockPassword] == true {
			return nil, cluster.Errorf(cluster.Invalid, "You cannot change your password, because the option %s is set. Ask an administrator.", lockPassword)
		}
		changed := *u
		changed.PasswordHash, changed.PasswordSet = hash, now(view)
		return &cluster.PutUser{User: changed}, nil
	})
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
