package identity

import (
	"cmp"
	"context"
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
	login := &directoryLogin{asked: now(view)}
	err := s.askDirectory(r, p, func(c *directory.Conn) (err error) {
		if account, ok := view.FederatedUser(cluster.UserID(ref.ID)); ok {
			login.user, err = c.UserWithID(account.Subject)
		} else {
			login.user, err = c.UserNamed(ref.Name)
		}
		if err == nil {
			err = s.checkDirectoryPassword(r, c, p, login.user, ref.Password)
		}
		if login.throttled = errors.Is(err, errSlowDown); login.throttled {
			return nil // Another server would not help.
		}
		if err == nil && login.user.Problem == nil {
			_, login.mapped, err = groupsOf(c, p, login.user)
		}
		return err
	})
	switch {
	case errors.Is(err, directory.ErrNoUser), errors.Is(err, directory.ErrPassword):
		s.limiter.failed(who, time.Now())
		return nil, refuse(err.Error())
	case err != nil:
		rest.Log(r).Warn("failed to use directory, the login is refused", "directory", p.ID, "user_name", rest.ClaimedUser(r), "err", err)
		return nil, cluster.Errorf(cluster.Unavailable, "Directory %s is not available. Try again later. Local users can still log in.", p.ID)
	case login.throttled:
		return nil, errSlowDown
	case login.user.Problem != nil:
		return nil, cluster.Errorf(cluster.Forbidden, "Your password is right, but your account cannot be checked: %v. Ask an administrator.", login.user.Problem)
	}
	s.limiter.passed(who)
	return s.recordDirectoryLogin(r, p, login)
}

// directoryLogin is what a directory has said about a login.
type directoryLogin struct {
	asked     cluster.Time
	user      *directory.User
	mapped    []string // the groups of the mappings that apply
	throttled bool     // the password was not checked
}

// checkDirectoryPassword counts guesses for the entry, because a directory takes many spellings and
// several attributes for its name.
func (s *server) checkDirectoryPassword(r *http.Request, c *directory.Conn, p *cluster.IdentityProvider, u *directory.User, password string) error {
	return s.limiter.guess(r.Context(), clientOf(r, "entry "+p.ID+" "+cmp.Or(u.ID, u.DN)), func() (bool, error) {
		if u.Disabled { // A server without a password policy would accept its password.
			return false, directory.ErrPassword
		}
		err := c.CheckPassword(u, password)
		return err == nil, err
	})
}

// groupsOf returns a user's groups, and the groups of the mappings that apply to the user.
func groupsOf(c *directory.Conn, p *cluster.IdentityProvider, u *directory.User) (groups []directory.Group, mapped []string, err error) {
	if groups, err = c.Groups(u); err == nil {
		mapped, err = c.Matching(p.GroupsOfMappings(), groups)
	}
	return groups, p.MappedGroups(mapped), err
}

// recordDirectoryLogin creates or updates the user, and sets the user's roles.
func (s *server) recordDirectoryLogin(r *http.Request, p *cluster.IdentityProvider, login *directoryLogin) (*cluster.User, error) {
	found, before := login.user, s.backend.Local()
	email := found.Email
	if len(email) > maxDirectoryName || !utf8.ValidString(email) || strings.ContainsFunc(email, unicode.IsControl) {
		email = "" // It must not keep the user out.
	}
	id, err := s.proposeUnaudited(r.Context(), &cluster.RecordFederatedLogin{
		Provider: p.ID, Subject: found.ID, NewUser: cluster.UserID(rest.NewHexID()),
		Name: found.Name, Email: email, Groups: login.mapped, Asserted: login.asked,
	})
	if err != nil {
		return nil, err
	}
	view := rest.Refresh(r, s.backend)
	if e, lost := view.MappedRolesLost(before, cluster.UserID(id)); lost {
		if _, err := s.proposeUnaudited(context.WithoutCancel(r.Context()), &cluster.RecordEvents{Events: []cluster.ReportedEvent{e}}); err != nil {
			rest.Log(r).Warn("failed to record that a user has lost roles, the login continues", "user", id, "what", e.Audit.Detail, "err", err)
		}
	}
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
