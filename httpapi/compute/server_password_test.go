package compute_test

import (
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A guest has posted a password. Its owner reads it and clears it.
func TestServerPassword_IsShownUntilItIsCleared(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "windows", nil)
	path := "/servers/" + string(id) + "/os-server-password"
	l.Must(&cluster.SetGuestPassword{ID: id, Password: "c2VjcmV0"})
	for _, want := range []string{"c2VjcmV0", ""} {
		if got := l.do("demo", "", "GET", path, nil).want(http.StatusOK).text("password"); got != want {
			t.Errorf("the password is %q, want %q", got, want)
		}
		l.do("demo", "", "DELETE", path, nil).want(http.StatusNoContent)
	}
}
