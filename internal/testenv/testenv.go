// Package testenv tells a test which suite it runs in, and checks its prerequisites.
//
// A missing prerequisite fails the test, so that a green run means that the tests ran. The one
// exception is "make test-unit", which has to work without root, libvirt and QEMU and skips the
// tests that need them. docs/testing.md describes the suites.
package testenv

import (
	"os"
	"os/exec"
	"testing"

	"github.com/kilonova/kilonova/internal/loopback"
)

const (
	// binaryVariable names the kilonova program under test.
	binaryVariable = "KILONOVA_BIN"
	// unitVariable is set by "make test-unit".
	unitVariable = "KILONOVA_TEST_UNIT"
)

// Missing ends a test that lacks a prerequisite. The message says what is missing.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv(unitVariable) != "" {
		t.Skipf(format, args...)
	}
	t.Fatalf("missing prerequisite: "+format, args...)
}

// NeedRoot requires that the test runs as root.
func NeedRoot(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, `this test needs root; "make test-unit" runs the tests that do not`)
	}
}

// NeedPrograms requires that the programs are in the PATH.
func NeedPrograms(t testing.TB, programs ...string) {
	t.Helper()
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			Missing(t, `%s is not installed; "make deps" installs it`, p)
		}
	}
}

// Slow leaves the test out of -short runs, which are the unit tests of "make test". The test
// needs a row in e2e/tests.txt.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		skipListed(t, "this test does not run with -short")
	}
}

// NotWithRace leaves the test out of runs with the race detector. It is for tests that compute for
// a long time on one goroutine, where the detector costs minutes and can find nothing.
func NotWithRace(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip("this test does not run with the race detector")
	}
}

// OnlyLong leaves the test out unless it was built with the tag "long".
func OnlyLong(t testing.TB) {
	t.Helper()
	if !Long {
		skipListed(t, `this test runs only with the build tag "long"`)
	}
}

// Binary returns the path of the kilonova program under test. A test that needs it is Slow.
func Binary(t testing.TB) string {
	t.Helper()
	Slow(t)
	binary := os.Getenv(binaryVariable)
	if binary == "" {
		Missing(t, `set %s to the absolute path of the program that "make build" built`, binaryVariable)
	}
	return binary
}

// Loopback reserves a subnet of loopback addresses until the test ends.
func Loopback(t testing.TB) *loopback.Subnet {
	t.Helper()
	s, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Release)
	return s
}
