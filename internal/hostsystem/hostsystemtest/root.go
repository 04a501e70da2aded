// Package hostsystemtest makes small Debian roots in which tests run the real apt and dpkg. The web
// UI's tests run its script directly.
package hostsystemtest

import (
	_ "embed" // for the script
	"os/exec"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

//go:embed root.sh
var script string

// Run runs an action of root.sh on a root, and returns its output.
func Run(t testing.TB, root string, action ...string) string {
	t.Helper()
	testenv.NeedPrograms(t, "apt-get", "dpkg")
	out, err := exec.Command("bash", append([]string{"-c", script, "root.sh", root}, action...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v: %s", action, err, out)
	}
	return strings.TrimSpace(string(out))
}
