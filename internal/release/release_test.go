package release

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestDisplay_NamesOnlyTheCommitsOfReleases(t *testing.T) {
	for version, want := range map[string]string{
		"0.0.0-1266-g98a5d2d0":               "0.2.0",
		"0.0.0-812-gf203639":                 "0.1.0",
		"v0.0.0-20261227122526-98a5d2d0fd1c": "0.2.0",
		"0.0.0-1266-g98a5d2d0-dirty":         "",
		"0.0.0-1267-g98a5d2d1":               "",
		"0.3.0-dev.1400":                     "",
		"0.3.0-dev.1596":                     "0.3.0",
		"0.4.0-dev.1944":                     "0.4.0",
		"0.5.0-dev.2132":                     "0.5.0",
		"devel":                              "",
	} {
		if want == "" {
			want = version
		}
		if got := Display(version); got != want {
			t.Errorf("Display(%q) = %q, want %q", version, got, want)
		}
	}
}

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
