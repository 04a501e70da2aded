package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// An upgrade stops when its hook is missing, can be changed by others, or fails. Each time that it is
// resumed the hook runs once, and a single node refuses to reboot.
func TestCLI_RollStopsAtAFailureAndResumes(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	hook, runs := filepath.Join(c.dir, "hooks", "upgrade"), filepath.Join(t.TempDir(), "runs")
	install := func(status string, mode os.FileMode) {
		_ = os.Mkdir(filepath.Dir(hook), 0o700)
		if err := os.WriteFile(hook, []byte("#!/bin/sh\nprintf x >>"+runs+"\nexit "+status), mode); err != nil || os.Chmod(hook, mode) != nil {
			t.Fatal(err)
		}
	}
	c.fails("lose its quorum", "cluster roll --reboot")
	c.fails("hook cannot be run", "cluster roll --upgrade --wait")
	c.fails("Another roll has not ended", "cluster roll --upgrade")
	install("0", 0o777)
	c.fails("other users can change", "cluster roll resume --wait")
	install("7", 0o700)
	c.fails("exited with status 7", "cluster roll resume --wait")
	install("0", 0o700)
	c.contains(c.must("cluster roll resume --wait"), "The upgrade is complete.")
	if text, _ := os.ReadFile(runs); string(text) != "xx" {
		t.Errorf("the hook ran %d times", len(text))
	}
	c.fails("No roll is in progress", "cluster roll pause")
}
