package identity

import (
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// newClaims returns the claims of a new, unscoped token.
func (s *server) newClaims(view *cluster.View, user cluster.UserID, methods []string) *claims {
	issued := now(view)
	return &claims{
		User: user, Methods: methods, Issued: issued, Expires: wholeSecond(issued.Add(s.tokens.lifetime)), Index: view.Index(),
		Audit: []cluster.TokenID{newAuditID()}, Grace: true,
	}
}

// claim decides what a new token says.
func (s *server) claim(view *cluster.View, p *proof, scope *scopeInput) (*claims, error) {
	c := s.newClaims(view, p.user.ID, p.methods)
	if p.parent != nil {
		c.expireBy(p.parent.Expires)
		c.Audit, c.Grace = p.parent.descend(), p.parent.Grace
	}
	if p.cred != nil {
		return c, bindCredential(view, c, p.cred, scope)
	}
	err := c.aim(view, p, scope)
	if p.parent != nil && c.Trust == "" {
		c.Until = p.parent.Until
	}
	if p.parent != nil && s.keepsScope(p.parent) && (err != nil || p.parent.scope() != c.scope() || c.Trust != "") { // whether there is such a scope is not told
		return nil, cluster.Errorf(cluster.Forbidden, "You are not authorized to perform the requested action: rescope a scoped token.")
	}
	return c, err
}

// keepsScope reports whether a token can be exchanged only for its own scope. As in Keystone, that
// always holds for a token of the system.
func (s *server) keepsScope(c *claims) bool { return c.System || s.noRescope && c.bound() }

// aim gives a token the scope that was asked for.
func (c *claims) aim(view *cluster.View, p *proof, scope *scopeInput) error {
	switch {
	case scope.Unscoped:
	case scope.Trust != nil && scope.Trust.ID == "":
		return expecting("id", "OS-TRUST:trust")
	case scope.Trust != nil:
		return c.bindTrust(view, scope.Trust.ID)
	case scope.Project != nil:
		project, err := findProject(view, scope)
		if err != nil {
			return err
		}
		c.Project = project
	case scope.System != nil:
		if !scope.System.All {
			return cluster.Errorf(cluster.Invalid, "Invalid input for field 'scope': 'system' supports only 'all'")
		}
		c.System = true
	case scope.Domain != nil:
		d, ok := scope.Domain.find(view)
		if !ok {
			return refuse("unknown domain")
		}
		c.Domain = cluster.DomainID(d.String())
	case p.parent != nil && p.parent.bound():
		c.Project, c.System, c.Domain = p.parent.Project, p.parent.System, p.parent.Domain
	case p.user.DefaultProject != "":
		// Without a word about scope a token is for the user's default project, if it can be.
		try := *c
		try.Project = p.user.DefaultProject
		if _, err := hold(view, &try, c.Issued); err == nil {
			c.Project, c.ByDefault = try.Project, true
		}
	}
	return nil
}

// bindCredential limits a token to its application credential's project.
func bindCredential(view *cluster.View, c *claims, cred *cluster.Credential, scope *scopeInput) error {
	c.Cred, c.Project = cred.ID, cred.Project
	c.expireBy(cred.Expires)
	if !scope.given() {
		return nil
	}
	if scope.Project != nil {
		if p, err := findProject(view, scope); err == nil && p == cred.Project {
			return nil
		}
	}
	return refuse("application credential is for another scope")
}

func findProject(view *cluster.View, scope *scopeInput) (cluster.ProjectID, error) {
	ref := scope.Project
	if ref.ID != "" {
		return cluster.ProjectID(ref.ID), nil // whether there is one is asked when the token is held
	}
	d, ok := ref.Domain.find(view)
	if !ok {
		return "", refuse("unknown domain of a project")
	}
	domains := []cluster.DomainID{d}
	if _, ofDirectory := view.DirectoryOf(d); ofDirectory { // Many clients take one domain for user and project.
		domains = append(domains, "")
	}
	for _, in := range domains { // An exact name in either domain comes first.
		if p, ok := view.ProjectIn(in, ref.Name); ok {
			return p.ID, nil
		}
	}
	for _, in := range domains {
		if p, ok := projectNames.find(view, in, ref.Name); ok {
			return p.ID, nil
		}
	}
	return "", refuse("unknown project")
}

// wholeSecond cuts a time to seconds, as Keystone does with the times of expiry.
func wholeSecond(t cluster.Time) cluster.Time { return t - t%cluster.Time(time.Second) }
