package main

import (
	"flag"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/guards"
)

var update = flag.Bool("update", false, "rewrite testdata/sweep_routes.txt")

// The reference is generated from the command tree, so a new command fails this test until the sweep has it.
func TestSweep_HasEveryCommand(t *testing.T) {
	reference, err := os.ReadFile("../../docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, b := range sweepScript() {
		for _, s := range b.steps {
			if b.kind == "untimed" {
				lines = append(lines, strings.Split(s.String(), ", ")...)
			} else if s.scope != "-" {
				lines = append(lines, strings.TrimPrefix(s.String(), "second "))
			}
		}
	}
	commands := regexp.MustCompile("(?m)^#+ `kilonova ([a-z][a-z-]*(?: [a-z][a-z-]*)*)").FindAllStringSubmatch(string(reference), -1)
	if len(commands) < 100 {
		t.Fatalf("the reference has only %d commands", len(commands))
	}
	for _, c := range commands {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line+" ", c[1]+" ") }) {
			t.Errorf("sweep.txt neither times `%s` nor gives a reason", c[1])
		}
	}
}

// The routes that write and that sweep.txt does not call itself are timed only as far as its commands call them.
func TestSweep_KnowsEveryRouteThatWrites(t *testing.T) {
	others := slices.DeleteFunc(guards.Declared(), func(route string) bool { return strings.HasPrefix(route, "GET ") })
	for _, b := range sweepScript() {
		for _, s := range b.steps {
			if s.scope != "-" && len(s.words) > 1 && strings.HasPrefix(s.words[1], "/") && s.words[0] == strings.ToUpper(s.words[0]) {
				route, ok := guards.Find(strings.Split(s.words[1], "/")[1], httptest.NewRequest(s.words[0], s.words[1], nil))
				if !ok {
					t.Errorf("%s has no route", s)
				}
				others = slices.DeleteFunc(others, func(other string) bool { return other == route.Pattern })
			}
		}
	}
	const file = "testdata/sweep_routes.txt"
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(others, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	listed, err := os.ReadFile(file)
	for _, route := range others {
		if !strings.Contains(string(listed), route+"\n") {
			t.Errorf("add %s, or a command that calls it, to sweep.txt, and run this test with -update (%v)", route, err)
		}
	}
}

func TestFirstID_FindsTheFirstRecord(t *testing.T) {
	for answer, want := range map[string]string{
		`{"servers": [{"id": "a", "flavor": {"id": "f"}}, {"id": "b"}]}`: "a",
		`{"aggregate": {"id": 7, "name": "rack"}}`:                       "7",
		`{"secret_ref": "https://cloud/v1/secrets/s"}`:                   "s",
		`{"links": {"name": "self"}, "users": []}`:                       "",
	} {
		if got, err := firstID([]byte(answer)); got != want || (err != nil) != (want == "") {
			t.Errorf("%s gives %q and %v, want %q", answer, got, err, want)
		}
	}
}
