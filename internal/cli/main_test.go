package cli

import (
	"log"
	"os"
	"runtime/debug"
	"testing"
)

// runsMain is the variable that makes the test binary the kilonova command, for tests that kill a node.
const runsMain = "CLI_TEST_RUNS_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(runsMain) != "" {
		os.Exit(Main(""))
	}
	cache, err := os.MkdirTemp("", "kn-cache")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(cache)
	if err := os.Setenv("XDG_CACHE_HOME", cache); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

func TestVersion_ComesFromTheLinkerOrElseTheModule(t *testing.T) {
	module := func(v string) *debug.BuildInfo { return &debug.BuildInfo{Main: debug.Module{Version: v}} }
	for _, c := range []struct {
		linked string
		info   *debug.BuildInfo
		want   string
	}{
		{"1.2.0", module("v1.1.0"), "1.2.0"},
		{"", module("v1.1.0"), "v1.1.0"},
		{"", module("(devel)"), "devel"},
		{"", module(""), "devel"},
		{"", nil, "devel"},
	} {
		if got := versionOf(c.linked, c.info); got != c.want {
			t.Errorf("versionOf(%q, %v) = %q, want %q", c.linked, c.info, got, c.want)
		}
	}
}
