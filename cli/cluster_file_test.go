package cli

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// A file that Notepad saved in UTF-16 names a secret beside it. The exit code of a dry run tells drift from a mistake.
func TestClusterApply_ReportsDriftAndMistakes(t *testing.T) {
	c, dir := startNode(t), t.TempDir()
	utf16 := []byte{0xff, 0xfe}
	for _, b := range []byte("users:\r\n  alice: {password_file: alice}\r\n") {
		utf16 = append(utf16, b, 0)
	}
	if err := errors.Join(os.WriteFile(dir+"/site.yaml", utf16, 0o600), os.WriteFile(dir+"/wrong.yaml", []byte("users:\n  a: {groups: x}"), 0o600)); err != nil {
		t.Fatal(err)
	}
	dryRun := func(file string, code int, want string) {
		t.Helper()
		if out, notes, err := c.run("cluster", "apply", dir+file, "--dry-run"); exitCode(err) != code || !strings.Contains(out+notes, want) {
			t.Errorf("%s: exit code %d, want %d and %q: %v\n%s%s", file, exitCode(err), code, want, err, out, notes)
		}
	}
	dryRun("/wrong.yaml", exitFailed, `wrong.yaml:2: user a: There is no group "x".`)
	dryRun("/site.yaml", exitFailed, "the file alice does not exist")
	if err := os.WriteFile(dir+"/alice", []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	dryRun("/site.yaml", exitDrift, "user alice")
	c.must("cluster apply %s/site.yaml", dir)
	dryRun("/site.yaml", 0, "nothing to change")
	if out := c.must("cluster export"); !strings.Contains(out, "\n  alice:\n    exact_roles: true\n") {
		t.Errorf("the export is\n%s", out)
	}

	// The section omits a domain that cannot be deleted.
	if err := errors.Join(os.WriteFile(dir+"/more.yaml", []byte("domains: {corp: }\nprojects: {corp/web: }"), 0o600),
		os.WriteFile(dir+"/less.yaml", []byte("domains:"), 0o600)); err != nil {
		t.Fatal(err)
	}
	c.must("cluster apply %s/more.yaml", dir)
	if out, _, err := c.run("cluster", "apply", dir+"/less.yaml", "--dry-run", "--prune"); exitCode(err) != exitDrift || !strings.Contains(out, "keep") {
		t.Errorf("a kept object gives %v:\n%s", err, out)
	}
}
