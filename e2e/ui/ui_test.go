package ui

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	testsDir   = "../../web/tests"
	firstSteps = "start.test.js"
)

func TestMain(m *testing.M) { harness.Main(m) }

// isolated runs a command in a network namespace that has only a loopback interface. Chromium aborts
// its requests whenever an interface of its namespace changes, as other tests make them do. What
// the command mounts ends with it.
var isolated = []string{"unshare", "--net", "--mount", "sh", "-c", `ip link set lo up && exec "$@"`, "-"}

// runIsolated runs a file of web/tests that starts its own cluster.
func runIsolated(t *testing.T, name string) {
	t.Helper()
	testenv.NeedRoot(t)
	runScript(t, isolated, name, "KILONOVA_LOOPBACK=127.0.1")
}

// runScript runs a file of web/tests with Node.js, behind the command prefix. env has further
// variables, as "K=V".
func runScript(t *testing.T, prefix []string, name string, env ...string) {
	t.Helper()
	testenv.NeedPrograms(t, "node", "setpriv")
	if _, err := os.Stat(filepath.Join(testsDir, "../node_modules/playwright-core")); err != nil {
		testenv.Missing(t, "the web UI's packages are not installed: run scripts/ui install")
	}
	dir, err := os.MkdirTemp("", "kn") // t.TempDir is too long for the paths of the nodes' sockets.
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	argv := slices.Concat(prefix, []string{"node", "--test-reporter=spec", filepath.Join(testsDir, name)})
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "KILONOVA_BIN="+testenv.Binary(t), "TMPDIR="+dir)
	cmd.Env = append(cmd.Env, env...)
	// The script and its nodes end if this test is killed. The signal is tied to this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// A new administrator logs in to an empty cluster, and follows the guide to a running server.
func TestFirstSteps(t *testing.T) {
	testenv.Slow(t)
	runIsolated(t, firstSteps)
}

// Administrators, members and readers use every screen, while nodes are killed.
func TestScreens(t *testing.T) {
	testenv.Slow(t)
	files, _ := filepath.Glob(filepath.Join(testsDir, "*.test.js"))
	if len(files) < 2 {
		t.Fatalf("found only %q in %s", files, testsDir)
	}
	for _, file := range files {
		if name := filepath.Base(file); name != firstSteps {
			t.Run(strings.TrimSuffix(name, ".test.js"), func(t *testing.T) { runIsolated(t, name) })
		}
	}
}
