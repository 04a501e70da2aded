package identity

import (
	"iter"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Keystone's names ignore case ("Case-Insensitivity in keystone", in its administrator's guide). The
// state compares names exactly, as it has to for the logs that there are, so the rule is applied here.
// Records whose names differ only in case can therefore exist. Each keeps its name, and is found by it.

// namespace describes the names of one kind of record.
type namespace[T any] struct {
	kind string
	all  func(*cluster.View) iter.Seq[*T]
	of   func(*T) nameEntry
}

// nameEntry is a record's name, and the domain within which that is unique.
type nameEntry struct {
	id, name string
	domain   cluster.DomainID
}

var (
	userNames = namespace[cluster.User]{"user", (*cluster.View).Users,
		func(u *cluster.User) nameEntry { return nameEntry{string(u.ID), u.Name, u.Domain} }}
	projectNames = namespace[cluster.Project]{"project", (*cluster.View).Projects,
		func(p *cluster.Project) nameEntry { return nameEntry{string(p.ID), p.Name, p.Domain} }}
	groupNames = namespace[cluster.UserGroup]{"group", (*cluster.View).UserGroups,
		func(g *cluster.UserGroup) nameEntry { return nameEntry{string(g.ID), g.Name, g.Domain} }}
	roleNames = namespace[cluster.Role]{"role", (*cluster.View).Roles,
		func(r *cluster.Role) nameEntry { return nameEntry{string(r.ID), r.Name, r.Domain} }}
	domainNames = namespace[cluster.Domain]{"domain", withDefaultDomain,
		func(d *cluster.Domain) nameEntry { return nameEntry{string(d.ID), d.Name, ""} }}
)

func withDefaultDomain(view *cluster.View) iter.Seq[*cluster.Domain] {
	return func(yield func(*cluster.Domain) bool) {
		if yield(view.DefaultDomain()) {
			view.Domains()(yield)
		}
	}
}

// named returns the records of a domain that a name stands for.
func (n namespace[T]) named(view *cluster.View, d cluster.DomainID, name string) []*T {
	return usertext.Named(n.all(view), name, func(x *T) string {
		if e := n.of(x); e.domain == d {
			return e.name
		}
		return ""
	})
}

// find returns the record of a domain that a name stands for, unless there are several.
func (n namespace[T]) find(view *cluster.View, d cluster.DomainID, name string) (*T, bool) {
	if found := n.named(view, d, name); len(found) == 1 {
		return found[0], true
	}
	return nil, false
}

// listed reports whether a record passes a list's filters for names.
func (n namespace[T]) listed(f filter, view *cluster.View, x *T) bool {
	own, asked := n.of(x), f.q.Get("name")
	if own.name != asked && strings.EqualFold(own.name, asked) && n.of(n.named(view, own.domain, asked)[0]).name != asked {
		return f.named("name", asked)
	}
	return f.named("name", own.name)
}

// check refuses a name that a record is about to get, if another one has it in another case. The
// same name twice is the state's to refuse.
func (n namespace[T]) check(r *http.Request, view *cluster.View, x *T) (err error) {
	own := n.of(x)
	for record := range n.all(view) {
		switch other := n.of(record); {
		case other.id == own.id && other.name == own.name:
			return nil
		case other.id != own.id && other.domain == own.domain && other.name != own.name && strings.EqualFold(other.name, own.name):
			err = cluster.Errorf(cluster.Conflict, "Conflict occurred attempting to store %s - Duplicate entry found with name %s.", n.kind, own.name).
				Plainly("There is already a %s named %s, and names ignore case.", n.kind, other.name)
		}
	}
	if err != nil && rest.Repeats(r, view) {
		return nil
	}
	return err
}
