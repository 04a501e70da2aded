package tidy

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests name the steps of "Add a resource" in CONTRIBUTING.md that connect two packages.

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// productCode returns the Go files below a folder that are not tests, by path.
func productCode(t *testing.T, folder string) map[string]string {
	return textFiles(t, func(name string) bool {
		return below(name, folder) && strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
	})
}

// A request's object type follows from its route. If the hook declares another name, the events
// lack the object's name, and a project does not see what an administrator did to its object.
func TestResources_EventObjectTypesHaveActions(t *testing.T) {
	actions := "\n" + readText(t, "httpapi/rest/audit_actions.txt")
	declaration := regexp.MustCompile(`(?m)^\t\t"(\w+)": +(objectType\(|\{)`)
	var problems []string
	found := 0
	for name, text := range productCode(t, "cluster") {
		if !strings.HasSuffix(name, "_hooks.go") {
			continue
		}
		for _, m := range declaration.FindAllStringSubmatch(text, -1) {
			if found++; !strings.Contains(actions, "\n"+m[1]+":") {
				problems = append(problems, name+": "+m[1])
			}
		}
	}
	if found < 30 && exampleTree == "" {
		t.Fatalf("found only %d object types in the eventObjects hooks", found)
	}
	reportAll(t, problems, "An event object type has no actions in httpapi/rest/audit_actions.txt. Add them, or give the type the "+
		"name that follows from its routes; collectionTypes in httpapi/rest/audit_action.go holds the exceptions.")
}

// The crash tests ask node.Points for the failpoints that they must reach.
func TestFailpoints_EveryPackageIsInNodePoints(t *testing.T) {
	points := readText(t, "node/failpoints.go")
	var problems []string
	for name, text := range productCode(t, "node") {
		// Only a cluster with a backup target reaches the failpoints of backups. The crash tests list
		// those of operate and reconcile themselves.
		pkg := path.Base(path.Dir(name))
		if !slices.Contains([]string{"node", "backups", "operate", "reconcile"}, pkg) && strings.Contains(text, "failpoint.Hit(") && !strings.Contains(points, pkg+".Points()") {
			problems = append(problems, name)
		}
	}
	reportAll(t, problems, "The crash tests do not know a package's failpoints. List them in its Points, and add that to Points in node/failpoints.go.")
}
