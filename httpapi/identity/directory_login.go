package identity

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/directory"
)

const (
	maxDirectoryName     = 255 // bytes of a name that is looked up
	maxAskingDirectories = 128 // requests of one node at a time
)

// directoryOf returns the directory that knows the password of the user who is meant, if one does. u
// is nil if the cluster has no such user yet.
func (ref *userRef) directoryOf(view *cluster.View, u *cluster.User) (*cluster.IdentityProvider, bool) {
	if u != nil {
		return view.DirectoryOf(u.Domain)
	}
	if d, ok := ref.Domain.find(view); ok && ref.ID == "" {
		return view.DirectoryOf(d)
	}
	return nil, false
}

// askDirectory runs requests to a directory without holding the request's slot.
func (s *server) askDirectory(r *http.Request, p *cluster.IdentityProvider, ask func(*directory.Conn) error) error {
	defer s.askingDirectories.Add(-1)
	if s.askingDirectories.Add(1) > maxAskingDirectories {
		return errors.New("too many requests are waiting for directories")
	}
	return rest.WaitOutside(r, func() error { return s.directories.Do(r.Context(), directory.Settings(*p.Directory), p.CA, ask) })
}

// proveInDirectory is provePassword for the user of a directory. A name means whoever has it there now,
// which after a rename is not the user who has it here.
func (s *server) proveInDirectory(r *http.Request, view *cluster.View, p *cluster.IdentityProvider, ref *userRef) (*cluster.User, error) {
	who := clientOf(r, "directory "+p.ID+" "+cmp.Or(ref.ID, strings.ToLower(strings.TrimSpace(ref.Name))))
	switch err := s.limiter.allow(who, time.Now()); {
	case err != nil:
		return nil, err
	case ref.Password == "":
		return nil, cluster.Errorf(cluster.Invalid, "The password must not be empty.")
	case p.Disabled:
		return nil, cluster.Errorf(cluster.Forbidden, "Directory %s is disabled.", p.ID)
	case len(ref.Name) > maxDirectoryName || len(ref.Password) > maxPassword || ref.ID == "" && strings.TrimSpace(ref.Name) == "":
		return nil, refuse("name or password is empty or too long")
	}
	asked := now(view)
	var found *directory.User
	err := s.askDirectory(r, p, func(c *directory.Conn) (err error) {
		if account, ok := view.FederatedUser(cluster.UserID(ref.ID)); ok {
			found, err = c.UserWithID(account.Subject)
		} else {
			found, err = c.UserNamed(ref.Name)
		}
		if err != nil {
			return err
		}
		if found.Disabled { // A server without a password policy would accept its password.
			return directory.ErrPassword
		}
		return c.CheckPassword(found, ref.Password)
	})
	switch {
	case errors.Is(err, directory.ErrNoUser), errors.Is(err, directory.ErrPassword):
		s.limiter.failed(who, time.Now())
		return nil, refuse(err.Error())
	case err != nil:
		rest.Log(r).Warn("failed to use directory, the login is refused", "directory", p.ID, "err", err)
		return nil, cluster.Errorf(cluster.Unavailable, "Directory %s is not available. Try again later. Local users can still log in.", p.ID)
	}
	s.limiter.passed(who)
	return s.recordDirectoryLogin(r, p, found, asked)
}

// recordDirectoryLogin creates or updates the user, and sets the user's roles.
func (s *server) recordDirectoryLogin(r *http.Request, p *cluster.IdentityProvider, found *directory.User, asked cluster.Time) (*cluster.User, error) {
	email := found.Email
	if len(email) > maxDirectoryName || !utf8.ValidString(email) || strings.ContainsFunc(email, unicode.IsControl) {
		email = "" // It must not keep the user out.
	}
	id, err := s.proposeUnaudited(r.Context(), &cluster.RecordFederatedLogin{
		Provider: p.ID, Subject: found.ID, NewUser: cluster.UserID(rest.NewHexID()),
		Name: found.Name, Email: email, Groups: p.MappedGroups(found.GroupNames()), Asserted: asked,
	})
	if err != nil {
		return nil, err
	}
	view := rest.Refresh(r, s.backend)
	u, ok := view.User(cluster.UserID(id))
	switch {
	case !ok || u.Disabled:
		return nil, refuse("user is disabled")
	case len(view.ProjectsOf(u.ID)) == 0:
		return nil, cluster.Errorf(cluster.Forbidden,
			"Your password is right, but none of your groups has a role here. An administrator can map one of them, or give you single servers.")
	}
	claimUser(r, u, "")
	return u, nil
}
