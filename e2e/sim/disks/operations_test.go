package disks

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// Every command of the state machine is caused by an operation, or has a reason why it is not.
func TestOperations_CoverTheTableOfCommands(t *testing.T) {
	text, err := os.ReadFile("testdata/commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for _, a := range operations() {
		for _, kind := range strings.Fields(a.causes) {
			listed[kind] = true
		}
	}
	for _, paragraph := range strings.Split(string(text), "\n\n")[1:] {
		reason, kinds, _ := strings.Cut(paragraph, "\n")
		if !strings.HasSuffix(reason, ".") {
			t.Errorf("the paragraph %q must begin with a sentence on a line of its own", reason)
		}
		for _, kind := range strings.Fields(kinds) {
			if listed[kind] {
				t.Errorf("%s has a generator or another reason: remove it from testdata/commands.txt", kind)
			}
			listed[kind] = true
		}
	}
	for kind := range cluster.Kind(math.MaxUint16) {
		if kind.Known() && !listed[kind.String()] {
			t.Errorf("no operation causes %v: add one to operations.go, or a reason to testdata/commands.txt", kind)
		} else if kind.Known() {
			delete(listed, kind.String())
		}
	}
	for kind := range listed {
		t.Errorf("%s is listed, but is not a command", kind)
	}
}

// A printed step must be read back as the action that made it, or its replay would promise something else.
func TestParseStep_FindsTheActionOfEachLine(t *testing.T) {
	for _, a := range allActions() {
		s, err := parseStep(placeholder.ReplaceAllString(a.line, "value"))
		if err != nil || s.line != a.line {
			t.Errorf("%q is read as %+v, %v", a.line, s, err)
		}
		if i := slices.IndexFunc(a.after, func(name string) bool { return actionNamed(strings.TrimSuffix(name, " &")) == nil }); i >= 0 {
			t.Errorf("%q comes after %q, which is not an action", a.line, a.after[i])
		}
	}
	paths, _ := filepath.Glob("testdata/*/*.txt")
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		for _, line := range parseScript(string(text)) {
			if _, err := parseStep(strings.TrimRight(line, " &!")); err != nil && !strings.HasPrefix(line, "sleep ") {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}

// Three of forty steps cause a failure. The others go.
func TestMinimize_KeepsOnlyTheStepsThatMatter(t *testing.T) {
	script := slices.Repeat([]string{"other"}, 40)
	script[3], script[17], script[39] = "a", "b", "c"
	got := minimize(script, func(steps []string) bool {
		return slices.Contains(steps, "a") && slices.Contains(steps, "b") && slices.Contains(steps, "c")
	})
	if !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("it keeps %q", got)
	}
}

// A failpoint that is renamed would no longer slow anything down.
func TestCopyPoints_Exist(t *testing.T) {
	var source []byte
	paths, _ := filepath.Glob("../../../node/*/*.go")
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		source = append(source, text...)
	}
	for _, name := range copyPoints {
		if task, ok := strings.CutSuffix(strings.TrimPrefix(name, "volumes/"), "-volume/after"); ok {
			name = task + " volume" // The name is made from the kind of a task.
		}
		if !strings.Contains(string(source), `"`+name+`"`) {
			t.Errorf("package node has no failpoint %q", name)
		}
	}
}
