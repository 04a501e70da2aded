package rest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestActionPrefixes_ReadsWhatCanMatchAndRefusesTheRest(t *testing.T) {
	for text, want := range map[string]string{
		"server.*": "server.", "node.,server.": "node. server.", " Node.Down, backup ": "node.down backup", "instance.": "server.",
		"server.live-migrate": "server.live_migrate", "*": "", "": "", "node.,*": "",
	} {
		if got, err := ActionPrefixes(text); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"servers.": "type of an object", "node.dead": "declared_dead", "*.failed": "star", "server.,vm.": `"vm."`,
	} {
		if _, err := ActionPrefixes(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// The actions that no route makes are string literals in the code that announces them.
func TestActionPrefixes_KnowsTheClustersOwnActions(t *testing.T) {
	literal := regexp.MustCompile(`(?:announce\w*\([^"\n]*|\b[aA]ction\w* ?(?::=|=|:) |VM\w+: )"([a-z_]+\.[a-z_]+)"`)
	found := 0
	for _, pattern := range []string{"../../cluster/*.go", "../../node/*.go", "../../node/*/*.go"} {
		files, _ := filepath.Glob(pattern) // the pattern is valid
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			source, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range literal.FindAllSubmatch(source, -1) {
				if found++; !beginsAction(string(m[1])) {
					t.Errorf("%s: add %s to audit_actions.txt, so that filters can name it", name, m[1])
				}
			}
		}
	}
	if found < 40 {
		t.Errorf("only %d actions were found", found)
	}
}
