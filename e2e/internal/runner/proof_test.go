package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv/plan"
)

// expectUnproved checks which rows "make unproved" lists, and that it fails if there is one.
func expectUnproved(t *testing.T, want string) {
	t.Helper()
	var listed []string
	for line := range strings.Lines(expect(t, "unproved", "", want == "")) {
		if _, name, ok := strings.Cut(line, "e2e/a "); ok {
			listed = append(listed, strings.TrimSpace(name))
		}
	}
	if got := strings.Join(listed, " "); got != want {
		t.Fatalf("the unproved rows are %q, want %q", got, want)
	}
}

// A pass outlasts later commits, and ends with a failure or with the next release.
func TestProof_LastsUntilAFailureOrARelease(t *testing.T) {
	enterExample(t)
	if out := expect(t, "unproved", "", false); !strings.Contains(out, "4 of 4 rows have not passed since the last release. They take about 60 minutes.") {
		t.Errorf("the count or the time is missing:\n%s", out)
	}
	first := commit(t)
	expect(t, "release", "Disk Net", true)
	want := proofHeader + first + " e2e/a Disk\n" + first + " e2e/a Net\n-            e2e/a Long\n-            e2e/a Rare\n"
	if text, _ := os.ReadFile(proofFile); string(text) != want {
		t.Errorf("the record is\n%s", text)
	}
	write(t, "disk.go", "new")
	commit(t)
	expectUnproved(t, "Long Rare")
	t.Setenv("FAILS", "Net")
	expect(t, "-all release", "Disk Long Net Rare", false)
	expectUnproved(t, "Net")
	t.Setenv("FAILS", "")
	expect(t, "release", "Net", true)
	expectUnproved(t, "")
	commit(t)
	mustGit(t, "tag -f released")
	expectUnproved(t, "Disk Net Long Rare")
}

// Only the row Net reads the README. Its pass with an edited README is no pass of the commit.
func TestProof_NeedsCommittedInputs(t *testing.T) {
	enterExample(t)
	write(t, "README.md", "new")
	if out := expect(t, "release", "Disk Net", true); !strings.Contains(out, "not recorded: README.md is not committed") {
		t.Errorf("the output does not say that a pass was not recorded:\n%s", out)
	}
	expectUnproved(t, "Net Long Rare")
	write(t, "disk.go", "new")
	t.Setenv("FAILS", "Disk")
	expect(t, "release", "Disk Net", false)
	expectUnproved(t, "Disk Net Long Rare")
}

// A test of the row is deleted, and that is not committed. The row's pass says nothing about that test.
func TestProof_NeedsTheCommittedTests(t *testing.T) {
	enterExample(t)
	write(t, plan.File, strings.Replace(exampleTable, "disks Disk", "disks Disk*", 1))
	write(t, "e2e/a/more_test.go", "package a\nfunc TestDiskFails() {}")
	commit(t)
	must(t, os.Remove("e2e/a/more_test.go"))
	expect(t, "release", "Disk Net", true)
	expectUnproved(t, "Disk* Long Rare")
}

// A pass on the other release of Debian says nothing about the row's own.
func TestProof_NeedsTheRowsOwnHosts(t *testing.T) {
	var p proof
	for hosts, counts := range map[string]bool{defaultHosts: true, olderHosts: false} {
		if why := p.obstacle(&job{Row: &plan.Row{}, hosts: hosts}); (why == "") != counts {
			t.Errorf("a pass on %s has the obstacle %q", hosts, why)
		}
	}
}

// Each soak has time for one row, and runs on a machine without results. The record alone tells it what is left.
func TestSoak_ResumesOnAnotherMachine(t *testing.T) {
	enterExample(t)
	expect(t, "-tests Disk|Long -all release", "Disk Long", true)
	for _, next := range []struct{ minutes, ran, left string }{{"10", "Net:2", "Rare"}, {"20", "Rare:2", ""}} {
		commit(t)
		t.Setenv("RELEASE_DIR", t.TempDir())
		expect(t, "-seed 2 -minutes "+next.minutes+" soak", next.ran, true)
		expectUnproved(t, next.left)
	}
}

// Earlier rows have taken longer than planned, so the next one would end after the soak's time.
func TestSoak_StartsNoRowThatWouldEndTooLate(t *testing.T) {
	r := &runner{minutes: 30, timed: true}
	for spent, late := range map[time.Duration]bool{10*time.Minute + time.Second: false, 11 * time.Minute: true} {
		if got := r.tooLate(&job{Row: &plan.Row{Time: 20 * time.Minute}}, spent); got != late {
			t.Errorf("after %s, the row is postponed: %t", spent, got)
		}
	}
}
