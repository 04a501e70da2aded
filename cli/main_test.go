package cli

import (
	"log"
	"os"
	"testing"
)

// runsMain is the variable that makes the test binary the kilonova command, for tests that kill a node.
const runsMain = "CLI_TEST_RUNS_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(runsMain) != "" {
		os.Exit(Main("", nil))
	}
	typedByPerson = func() bool { return true }
	cache, err := os.MkdirTemp("", "kn-cache")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(cache)
	if err := os.Setenv("XDG_CACHE_HOME", cache); err != nil {
		log.Fatal(err)
	}
	if err := os.Setenv("XDG_CONFIG_HOME", cache); err != nil { // The developer may have a saved login.
		log.Fatal(err)
	}
	m.Run()
}
