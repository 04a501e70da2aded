package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv/plan"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The repository's own table names only tests, files and targets that exist, and keeps its budget.
func TestTable_FitsTheTreeAndTheBudget(t *testing.T) {
	t.Chdir("../../..")
	p, err := plan.Load(".")
	must(t, err)
	tree, err := readTree(p)
	must(t, err)
	var rules []byte
	for _, name := range makefiles {
		text, err := os.ReadFile(name)
		must(t, err)
		rules = append(rules, text...)
	}
	targets := slices.Clone(p.Suites)
	for _, row := range p.Rows {
		tests := tree.testsOf(row)
		for _, pattern := range row.Tests {
			if one := (plan.Row{Tests: []string{pattern}}); pattern != "-" && !slices.ContainsFunc(tests, one.Matches) {
				t.Errorf("%s: no test is left for %s", row.Name(), pattern)
			}
		}
		for read := range strings.SplitSeq(row.Options["reads"], ",") {
			if _, err := os.Stat("./" + read); err != nil {
				t.Errorf("%s: %v", row.Name(), err)
			}
		}
		if row.Has("make") {
			targets = append(targets, row.Options["make"])
		}
	}
	for _, target := range targets {
		if !strings.Contains(string(rules), "\n"+target+":") {
			t.Errorf("make has no target %s", target)
		}
	}
	var release []*job
	for _, row := range p.Rows {
		if row.Tier == plan.Release {
			release = append(release, &job{Row: row})
		}
	}
	if took := estimate(release, defaultLanes); took > 100*time.Minute {
		t.Errorf("the release check takes %s, and its budget is 100 minutes: move rows to the soak", took)
	}
	for subject := range p.Subjects {
		if !slices.ContainsFunc(release, func(j *job) bool { return slices.Contains(j.Subjects, subject) }) {
			t.Errorf("the release check has no row for the subject %s", subject)
		}
	}
}

const exampleTable = `subject core
subject disks disk
subject networks net/
suites old
folder e2e/a hosts=local
release 10m disks Disk
release 10m networks Net reads=README.md
soak 20m disks Long
soak 20m networks Rare
`

// exampleTest stands in for a compiled test. It notes its name and seed, and fails or skips as told.
const exampleTest = `#!/bin/sh
name=$(echo "$4" | sed 's/.*(Test\(.*\)).*/\1/')
echo "$name:$KILONOVA_SEED" >>"$RELEASE_DIR/calls"
[ "$name" = "$SKIPS" ] || echo "--- PASS: Test$name"
[ -z "$EDITS" ] || { sleep 0.1 && echo edited >"$EDITS"; }
[ "$name" != "$FAILS" ]
`

func exampleTests(diskBody string) string {
	return "package a\nfunc TestDisk() {" + diskBody + "}\nfunc TestNet() {}\nfunc TestLong() {}\nfunc TestRare() {}\n"
}

func write(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o755))
	must(t, os.WriteFile(name, []byte(text), 0o755))
}

// enterExample makes a small repository, and changes to it.
func enterExample(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("RELEASE_DIR", t.TempDir())
	t.Setenv("HOSTS", "")
	for name, text := range map[string]string{
		plan.File: exampleTable, "e2e/a/a_test.go": exampleTests(""), "bin/tests/e2e-a.test": exampleTest,
		"disk.go": "", "net/net.go": "", "README.md": "", "page.md": "", ".gitignore": "/bin/\n",
		"scripts/deps": "#!/bin/sh\n", "scripts/compile": "#!/bin/sh\n",
		"Makefile": "build:\nold:\n\techo old$(STORY):1 >>$(RELEASE_DIR)/calls\n",
	} {
		write(t, name, text)
	}
	mustGit(t, "init")
	commit(t)
	mustGit(t, "tag released")
	commit(t)
}

func mustGit(t *testing.T, args string) string {
	t.Helper()
	out, err := git(strings.Fields(args)...)
	must(t, err)
	return out
}

// commit commits the working tree, and returns the new commit as the record names it.
func commit(t *testing.T) string {
	t.Helper()
	mustGit(t, "add .")
	mustGit(t, "-c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit --allow-empty -m next")
	return mustGit(t, "rev-parse HEAD")[:commitDigits]
}

// expect runs the runner, checks which tests it ran and whether it succeeded, and returns its output.
// A test with another seed than 1 is written as NAME:SEED.
func expect(t *testing.T, args, wantRan string, wantOK bool) string {
	t.Helper()
	calls := filepath.Join(os.Getenv("RELEASE_DIR"), "calls")
	write(t, calls, "")
	var out strings.Builder
	err := run(t.Context(), strings.Fields("-lanes 1 -release released "+args), &out, func() error { return nil })
	fmt.Fprintln(&out, err)
	text, _ := os.ReadFile(calls)
	ran := strings.Join(slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(string(text), ":1\n", "\n"))), " ")
	if ran != wantRan || (err == nil) != wantOK {
		t.Fatalf("%s ran %q, want %q and success %t:\n%s", args, ran, wantRan, wantOK, &out)
	}
	return out.String()
}

func TestRelease_KeepsAResultUntilItsInputsChange(t *testing.T) {
	enterExample(t)
	t.Setenv("FAILS", "Disk")
	expect(t, "release", "Disk Net", false)
	t.Setenv("FAILS", "")
	expect(t, "release", "Disk", true)
	for _, c := range []struct{ file, text, again string }{
		{"page.md", "new", ""},
		{"e2e/b/b_test.go", "package b\nfunc helper() {}", ""},
		{"e2e/a/new_test.go", "package a\nimport \"os\"\nfunc TestNew() {}", ""},
		{"README.md", "new", "Net"},
		{"e2e/a/a_test.go", exampleTests("println()"), "Disk"},
		{"e2e/a/new_test.go", "package a\nfunc helper() {}", "Disk Net"},
		{"e2e/a/testdata/input", "new", "Disk Net"},
		{"e2e/internal/lab/lab.go", "new", "Disk Net"},
		{"net/net.go", "new", "Disk Net"},
	} {
		write(t, c.file, c.text)
		expect(t, "release", c.again, true)
	}
	expect(t, "-all release", "Long Rare", true)
}

func TestRelease_AnEditDuringTheRunLeavesNoResult(t *testing.T) {
	enterExample(t)
	t.Setenv("EDITS", "../../README.md")
	expect(t, "release", "Disk Net", false)
	t.Setenv("EDITS", "")
	write(t, "README.md", "")
	expect(t, "release", "Net", true)
}

func TestRelease_ASkippedRowHasNotPassed(t *testing.T) {
	enterExample(t)
	t.Setenv("SKIPS", "Net")
	expect(t, "release", "Disk Net", false)
}

func TestRelease_RunsWholeSuitesAndRefusesUnknownNames(t *testing.T) {
	enterExample(t)
	t.Setenv("STORY", "OnlyThisTest")
	expect(t, "release old", "old", true)
	expect(t, "release old", "", true)
	expect(t, "release unknown", "", false)
	expect(t, "-tests unknown release", "", false)
}

func TestChanged_RunsTheChangedSubjectsAndNamesWhatItLeaves(t *testing.T) {
	enterExample(t)
	expect(t, "changed", "", false)
	expect(t, "-since unknown changed", "", false)
	write(t, "page.md", "new")
	expect(t, "changed", "", true)
	write(t, "e2e/a/a_test.go", exampleTests("println()"))
	expect(t, "changed", "Disk", true)
	must(t, os.Remove("net/net.go"))
	out := expect(t, "changed", "Disk Net", true)
	if !regexp.MustCompile(`lack of time: 1 rows.*\n +e2e/a Rare .*subject networks`).MatchString(out) {
		t.Errorf("the row that did not fit is not named:\n%s", out)
	}
	expect(t, "-minutes 60 changed", "Rare", true)
}

// Each soak has time for one row.
func TestSoak_TakesFailedThenChangedThenOldestRows(t *testing.T) {
	enterExample(t)
	expect(t, "release", "Disk Net", true)
	expect(t, "-seed 2 -tests Long soak", "Long:2", true)
	expect(t, "-seed 3 soak", "Rare:3", true)
	expect(t, "-seed 4 soak", "Long:4", true)
	write(t, "disk.go", "new")
	commit(t)
	t.Setenv("FAILS", "Long")
	if out := expect(t, "-seed 5 soak", "Long:5", false); !strings.Contains(out, "SEED=5 TESTS='e2e/a Long'") {
		t.Errorf("the output does not say how to replay the failure:\n%s", out)
	}
	write(t, "net/net.go", "new")
	commit(t)
	t.Setenv("FAILS", "")
	expect(t, "soak", "Long:5", true)
	expect(t, "-seed 6 soak", "Rare:6", true)
}

// Neither of the soak's rows fits into 15 minutes. The soak names them and keeps to its time.
func TestSoak_NamesTheRowsThatAreTooLong(t *testing.T) {
	enterExample(t)
	expect(t, "release", "Disk Net", true)
	if out := expect(t, "-minutes 15 soak", "", true); !strings.Contains(out, "too long for MINUTES: 2 rows") {
		t.Errorf("the long rows are not named:\n%s", out)
	}
}
