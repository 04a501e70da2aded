package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
)

// startProcess runs "kilonova node" with a simulated hypervisor in a process of its own, and waits until it answers.
func startProcess(t *testing.T, dir, bind, name string, args ...string) *os.Process {
	t.Helper()
	args = append(args, "--driver", "sim", "--bind", bind, "--name", name, "--data-dir", dir, "--bridge", "lan=br0",
		"--shared-dir", filepath.Join(filepath.Dir(dir), "shared"))
	cmd := exec.CommandContext(t.Context(), os.Args[0], append([]string{"node"}, args...)...)
	cmd.Env = append(os.Environ(), runsMain+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // It may be dead already.
		_ = cmd.Wait()
	})
	waitUntil(t, name+" answers", func() bool { return newLocal(dir).Call(t.Context(), "GET", "/nodes", nil, nil) == nil })
	return cmd.Process
}

func waitUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for begin := time.Now(); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Since(begin) > 2*time.Minute {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// A user copies clouds.yaml before the other nodes join. Then the first node freezes, as after a
// power cut, and is killed. Commands continue with the other nodes, mark its server, and evacuate it.
func TestCLI_OutlivesTheFirstNode(t *testing.T) {
	testenv.Slow(t)
	root, err := os.MkdirTemp("", "kn")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	if err := os.Mkdir(filepath.Join(root, "shared"), 0o755); err != nil {
		t.Fatal(err)
	}
	addresses, c, dir := testenv.Loopback(t), &cli{t: t}, filepath.Join(root, "1")
	first := startProcess(t, dir, addresses.Address(1), "n1", "init")
	original, err := os.ReadFile(node.CloudsFile(dir))
	if err != nil {
		t.Fatal(err)
	}
	for i := 2; i <= 3; i++ {
		token := strings.TrimSpace(c.must("node token create --data-dir %s", dir))
		startProcess(t, filepath.Join(root, fmt.Sprint(i)), addresses.Address(i), fmt.Sprint("n", i), "join", addresses.Address(1), "--token", token)
	}
	waitUntil(t, "there are three voters, which clouds.yaml lists", func() bool {
		text, _ := os.ReadFile(node.CloudsFile(dir))
		return strings.Count(c.must("node list --data-dir %s", dir), "voter") == 2 && strings.Contains(string(text), `"`+addresses.Address(3)+`"`)
	})
	lookForNodeIn(t, t.TempDir())
	t.Setenv("OS_CLOUD", "kilonova")
	t.Setenv("OS_CLIENT_CONFIG_FILE", writeTemp(t, "clouds.yaml", string(original)))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	c.furnish()
	c.must("server create web --image debian --flavor small --host n1 --wait")
	c.must("server create ha --image debian --boot-from-volume 1 --volume-type shared --flavor small --property kilonova:ha=true --host n1 --wait")

	if err := first.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	// The old copy of the file has only the cache to go by.
	if _, notes, err := c.run("flavor", "create", "once", "--ram", "64"); err != nil || !strings.Contains(notes, "Continuing with") {
		t.Fatalf("with a silent node: %v\n%s", err, notes)
	}
	if err := first.Kill(); err != nil {
		t.Fatal(err)
	}
	// The node's own file needs no cache.
	t.Setenv("OS_CLIENT_CONFIG_FILE", node.CloudsFile(dir))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	waitUntil(t, "the server is marked", func() bool { return strings.Contains(c.must("server list"), "HOST DOWN") })
	if s := c.one("server show web"); s["host_down"] != true || s["status"] != "ACTIVE" {
		t.Errorf("server %v", s)
	}
	waitUntil(t, "the node can be declared dead", func() bool {
		_, _, err := c.run("node", "confirm-dead", "n1", "--yes")
		return err == nil
	})
	c.fails("kilonova node replace n1", "server evacuate web --host n2")
	c.must("server evacuate web --host n2 --erase-disks --wait")
	if s := c.one("server show web"); s["host_down"] != false || s["host"] != "n2" {
		t.Errorf("after the evacuation: %v", s)
	}
	waitUntil(t, "the HA-protected server has failed over", func() bool {
		history := c.list("server history ha")
		return slices.ContainsFunc(history, func(e map[string]any) bool {
			return e["sentence"] == "Server ha restarted on another host." && e["cause"] == "the failure of its host"
		})
	})
	c.has(c.one("server show ha"), "host_down", false, "status", "ACTIVE")
}
