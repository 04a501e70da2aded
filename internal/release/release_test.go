package release

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Errorf("%v: see docs/releasing.md", err)
	}
	return string(b)
}

// This test names the steps of docs/releasing.md that were forgotten.
func TestReleases_HaveTheirFixturesAndChangelog(t *testing.T) {
	changelog := read(t, "CHANGELOG.md")
	for _, r := range All {
		for _, name := range []string{"node/testdata/upgrade/v%d.tar.gz", "node/testdata/upgrade/v%d.snapshot",
			"node/testdata/upgrade/v%d.backup", "cluster/testdata/replay/v%d.cbor.gz"} {
			read(t, fmt.Sprintf(name, r.Commands))
		}
		if !strings.Contains(changelog, "\n## "+r.Number+" (") {
			t.Errorf("CHANGELOG.md has no section for %s", r.Number)
		}
	}

	version := strings.TrimSpace(read(t, "VERSION"))
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-dev)?$`).MatchString(version) {
		t.Errorf("VERSION holds %q, want a version such as 1.2.3 or 1.2.3-dev", version)
	}
	number, unreleased := strings.CutSuffix(version, "-dev")
	if !strings.Contains(changelog, "\n## "+number+" (") || strings.Contains(changelog, number+" (unreleased)") != unreleased {
		t.Errorf("CHANGELOG.md needs a section for %s, with a date unless VERSION ends in -dev", number)
	}
	if number == All[len(All)-1].Number {
		t.Errorf("%s is released: put the next version into VERSION", number)
	}
}
