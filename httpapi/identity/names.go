package identity

import (
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Keystone refuses a name that differs from another one of its domain in case alone ("Case-Insensitivity in keystone", in its administrator's guide). The state
// compares names exactly, as it has to for the logs that there are, so this is refused here: two requests at one moment may both pass. Who has such a name keeps it.

// checkProjectName refuses a name that a project is about to get.
func checkProjectName(r *http.Request, view *cluster.View, p *cluster.Project) error {
	if old, ok := view.Project(p.ID); ok && old.Name == p.Name || rest.Repeats(r, view) {
		return nil
	}
	for other := range view.Projects() {
		if other.ID != p.ID && other.Domain == p.Domain && alike(other.Name, p.Name) {
			return cluster.Errorf(cluster.Conflict, "Conflict occurred attempting to store project - it is not permitted to have two projects "+
				"with either the same name or same id in the same domain: name is %s, project id %s.", p.Name, other.ID)
		}
	}
	return nil
}

// checkUserName refuses a name that a user is about to get.
func checkUserName(r *http.Request, view *cluster.View, u *cluster.User) error {
	if old, ok := view.User(u.ID); ok && old.Name == u.Name || rest.Repeats(r, view) {
		return nil
	}
	for other := range view.Users() {
		if other.ID != u.ID && other.Domain == u.Domain && alike(other.Name, u.Name) {
			return cluster.Errorf(cluster.Conflict, "Conflict occurred attempting to store user - Duplicate entry found with name %s at domain ID %s.", u.Name, u.Domain)
		}
	}
	return nil
}

// alike tells whether two names differ, and in case alone. The same name twice is the state's to refuse.
func alike(a, b string) bool { return a != b && strings.EqualFold(a, b) }
