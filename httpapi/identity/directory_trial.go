package identity

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/directory"
)

// This file lets an administrator try a directory's mappings and logins. It stores nothing.

// mappingTimeout limits the search for the groups of all mappings.
const mappingTimeout = 10 * time.Second

// mappingWarnings says which mappings match no group. It never fails, since mappings can be changed
// while the directory is down.
func (s *server) mappingWarnings(r *http.Request, p *cluster.IdentityProvider) []string {
	if p.Disabled || len(p.Mappings) == 0 {
		return []string{}
	}
	ctx, cancel := context.WithTimeout(r.Context(), mappingTimeout)
	defer cancel()
	var warnings []string
	if err := s.askDirectory(r.WithContext(ctx), p, func(c *directory.Conn) (err error) {
		warnings, err = c.Unmatched(p.GroupsOfMappings())
		return err
	}); err != nil {
		warnings = append(warnings, fmt.Sprintf("The mappings could not be checked: %v.", err))
	}
	return append([]string{}, warnings...)
}

// loginTrial is what a login would find.
type loginTrial struct {
	server string
	user   *directory.User
	groups []directory.Group
	mapped []string
}

func (t *loginTrial) run(c *directory.Conn, p *cluster.IdentityProvider, name string, password *string) (err error) {
	t.server = c.URL
	if t.user, err = c.UserNamed(name); err != nil || t.user.Disabled || t.user.Problem != nil {
		return err
	}
	if password != nil {
		if err := c.CheckPassword(t.user, *password); err != nil {
			return err
		}
	}
	t.groups, t.mapped, err = groupsOf(c, p, t.user)
	return err
}

// testDirectory says what a login of a user would find. It checks a password only if one is sent.
func (s *server) testDirectory(w http.ResponseWriter, r *http.Request) error {
	if err := requireAdmin(r, "test_directory"); err != nil {
		return err
	}
	in, err := rest.DecodeStrict[struct {
		User     string  `json:"user"`
		Password *string `json:"password"`
	}](r)
	if err != nil {
		return err
	}
	view, p, err := s.findDirectory(r, chi.URLParam(r, "directory"))
	switch {
	case err != nil:
		return err
	case strings.TrimSpace(in.User) == "" || len(in.User) > maxDirectoryName:
		return invalid("user", "It must be a name of 1 to %d bytes", maxDirectoryName)
	case in.Password != nil && *in.Password == "":
		return cluster.Errorf(cluster.Invalid, "The password must not be empty.")
	}
	var t loginTrial
	switch err := s.askDirectory(r, p, func(c *directory.Conn) error { return t.run(c, p, in.User, in.Password) }); {
	case errors.Is(err, directory.ErrNoUser):
		return cluster.Errorf(cluster.NotFound, "User %.80q cannot log in: %v.", in.User, err)
	case errors.Is(err, directory.ErrPassword):
		return cluster.Errorf(cluster.Forbidden, "User %.80q cannot log in: %v.", in.User, err)
	case err != nil:
		return cluster.Errorf(cluster.Conflict, "The directory cannot be used: %v.", err)
	case t.user.Disabled:
		return cluster.Errorf(cluster.Forbidden, "User %.80q cannot log in: the account is disabled or has expired.", in.User)
	case t.user.Problem != nil:
		return cluster.Errorf(cluster.Forbidden, "User %.80q cannot log in: %v.", in.User, t.user.Problem)
	}
	body := t.render(view, p)
	body["password_checked"], body["warnings"] = in.Password != nil, s.mappingWarnings(r, p)
	rest.Reply(w, http.StatusOK, object{"test": body})
	return nil
}

func (t *loginTrial) render(view *cluster.View, p *cluster.IdentityProvider) object {
	groups, roles := []string{}, []string{}
	for _, g := range t.groups {
		groups = append(groups, g.Name)
	}
	for _, m := range p.Mappings {
		if slices.Contains(t.mapped, m.Group) {
			project, _ := view.Project(m.Project) // deleting either removes the mapping
			role, _ := view.Role(m.Role)
			roles = append(roles, role.Name+" in "+project.Name)
		}
	}
	slices.Sort(roles)
	return object{
		"server": t.server, "name": t.user.Name, "dn": t.user.DN, "unique_id": t.user.ID, "email": t.user.Email,
		"groups": groups, "roles": slices.Compact(roles),
	}
}
