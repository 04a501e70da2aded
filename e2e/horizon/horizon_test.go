package horizon

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/internal/testenv"
)

// python is the interpreter that has Debian's packages.
const python = "/usr/bin/python3"

// An administrator logs in to Horizon, creates a user, a volume, a server, a private network, a
// router and a floating IP, and opens every panel. No page shows an error.
func TestHorizon_EveryPanelOpensAndResourcesAreCreated(t *testing.T) {
	testenv.OnlyLong(t)
	binary := testenv.Binary(t)
	testenv.NeedPrograms(t, "chromium", "chromedriver")
	unpacked := filepath.Join(cmp.Or(os.Getenv("KILONOVA_CACHE_DIR"), "/var/cache/kilonova-lab"), "horizon")
	if _, err := os.Stat(unpacked); err != nil {
		testenv.Missing(t, "%v: run make horizon", err)
	}
	needOwnNetwork(t)
	dir := t.TempDir()
	c := startCluster(t, binary, dir)
	env := append(os.Environ(), "OS_CLIENT_CONFIG_FILE="+c.CloudsFile(), "OS_CLOUD=kilonova", "PYTHONPATH="+dir,
		"PYTHONWARNINGS=ignore", "PYTHONDONTWRITEBYTECODE=1", "HORIZON_DIR="+dir, "HORIZON_PACKAGE="+unpacked)
	run := func(argv ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(argv, " "), err, out)
		}
		return string(out)
	}
	write(t, filepath.Join(dir, "disk.raw"), strings.Repeat("\x00kilonova", 8<<10))
	run(binary, "image", "create", "debian", "--disk-format", "raw", "--file", filepath.Join(dir, "disk.raw"))
	run(binary, "flavor", "create", "small", "--vcpus", "1", "--ram", "256", "--disk", "1")
	run(binary, "network", "create", "lan", "--physical", "lan")
	run(binary, "subnet", "create", "lan", "--network", "lan", "--range", "192.0.2.0/24")
	run("openstack", "network", "set", "--external", "lan")
	write(t, filepath.Join(dir, "local", "__init__.py"), "")
	write(t, filepath.Join(dir, "local", "local_settings.py"), read(t, "testdata/settings.py")+documentedSettings(t, c.Nodes[0]))

	browse := exec.CommandContext(t.Context(), python, "testdata/browse.py")
	browse.Env, browse.Stdout, browse.Stderr = env, os.Stdout, os.Stderr
	browse.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL} // The browser ends with it.
	if err := browse.Run(); err != nil {
		t.Fatalf("browse Horizon: %v", err)
	}
	if list := run(binary, "server", "list"); !regexp.MustCompile(`web-1 .*ACTIVE`).MatchString(list) {
		t.Errorf("the server does not run:\n%s", list)
	}
	if list := run(binary, "volume", "list"); !regexp.MustCompile(`data-1 .*available`).MatchString(list) {
		t.Errorf("the volume is not available:\n%s", list)
	}
	if ports := run("openstack", "port", "list", "--router", "gateway"); !strings.Contains(ports, "'10.0.0.1'") {
		t.Errorf("the router has no interface on the private network:\n%s", ports)
	}
	run("openstack", "--os-cloud=", "--os-auth-url", c.Nodes[0].URL()+"/identity/v3", "--os-cacert", filepath.Join(c.Nodes[0].Dir, "ca.pem"),
		"--os-username", "ada", "--os-user-domain-id", "default", "--os-password", "a long password", "token", "issue")
}

// needOwnNetwork makes sure that the browser's own background requests cannot leave the machine.
func needOwnNetwork(t *testing.T) {
	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagLoopback == 0 && i.Flags&net.FlagUp != 0 {
			testenv.Missing(t, "the test needs an empty network namespace, and this one has %s: run make horizon", i.Name)
		}
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("bring up the loopback interface: %v: %s", err, out)
	}
}

func startCluster(t *testing.T, binary, dir string) *localcluster.Cluster {
	c, err := localcluster.New(localcluster.Options{Binary: binary, Dir: dir, Name: "sim", Flags: []string{"--bridge", "lan=br0"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.Form(t.Context()); err != nil {
		t.Fatal(c.WithLogs(err))
	}
	return c
}

// documentedSettings is the manual's block of Horizon settings, pointed at a node.
func documentedSettings(t *testing.T, n *localcluster.Node) string {
	block := regexp.MustCompile("(?s)```python\n(.*?) *```").FindStringSubmatch(read(t, "../../docs/operations/horizon.md"))
	if block == nil {
		t.Fatal("the manual has no block of Python settings")
	}
	return strings.NewReplacer("\n   ", "\n", "https://192.0.2.11:8774", n.URL(),
		`"/etc/openstack-dashboard/kilonova-ca.pem"`, fmt.Sprintf("%q", filepath.Join(n.Dir, "ca.pem"))).Replace("\n" + block[1])
}

func read(t *testing.T, path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func write(t *testing.T, path, text string) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
