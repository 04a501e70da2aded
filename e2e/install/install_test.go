package install

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/internal/testenv"
)

const module = "github.com/kilonova/kilonova"

// "go install" fetches the module from a Git repository. The binary reports the file VERSION.
func TestGoInstall_GivesAWorkingCloud(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "git", "go")
	root, dir := leaveCheckout(t)
	repository := filepath.Join(dir, "kilonova.git")
	run(t, nil, "git", "init", "--quiet", "--bare", "--initial-branch=main", repository)
	snapshot := []string{"GIT_DIR=" + repository, "GIT_WORK_TREE=" + root}
	run(t, snapshot, "git", "-C", root, "add", "--all")
	run(t, snapshot, "git", "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false",
		"commit", "--quiet", "--message=snapshot")

	// Dependencies come from this machine's module cache, which the test leaves as it is.
	downloads := filepath.Join(run(t, nil, "go", "env", "GOMODCACHE"), "cache", "download")
	run(t, []string{
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
		"GONOPROXY=" + module, "GOSUMDB=off", "GOPROXY=file://" + downloads + "," + run(t, nil, "go", "env", "GOPROXY"),
		"GOMODCACHE=" + filepath.Join(dir, "modules"), "GOBIN=" + dir, "GOTOOLCHAIN=local",
		"CGO_ENABLED=0", "GOFLAGS=-trimpath -gcflags=all=-dwarf=false -modcacherw",
	}, "go", "install", module+"@main")

	binary := filepath.Join(dir, "kilonova")
	version := run(t, nil, "cat", filepath.Join(root, "VERSION"))
	if got := run(t, nil, binary, "--version"); got != "kilonova version "+version {
		t.Fatalf("the binary reports %q, want version %s", got, version)
	}
	checkCloud(t, binary, version)
}

func TestPackage_GivesAWorkingCloud(t *testing.T) {
	built := testenv.Binary(t)
	testenv.NeedPrograms(t, "dpkg-deb")
	root, dir := leaveCheckout(t)
	deb := filepath.Join(dir, "kilonova.deb")
	version := strings.TrimPrefix(run(t, nil, built, "--version"), "kilonova version ")
	run(t, nil, "env", "--chdir", root, "packaging/build-deb", built, deb, version)
	run(t, nil, "dpkg-deb", "--extract", deb, dir)
	checkCloud(t, filepath.Join(dir, "usr/bin/kilonova"), version)
}

// leaveCheckout changes to a new directory, and returns the checkout's root and that directory.
func leaveCheckout(t *testing.T) (root, dir string) {
	root, err := filepath.Abs("../..")
	must(t, err)
	dir = t.TempDir()
	t.Chdir(dir)
	return root, dir
}

// checkCloud forms a cluster of three nodes, loads the web UI from each, and creates a server.
func checkCloud(t *testing.T, binary, version string) {
	c, err := localcluster.New(localcluster.Options{Binary: binary, Dir: t.TempDir(), Name: "node"})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	if err := c.Form(t.Context()); err != nil {
		t.Fatal(c.WithLogs(err))
	}
	if nodes := run(t, nil, binary, "node", "list", "-o", "json", "--data-dir", c.Nodes[0].Dir); strings.Count(nodes, `"`+version+`"`) != len(c.Nodes) {
		t.Errorf("not every node reports the version %s:\n%s", version, nodes)
	}
	for _, n := range c.Nodes {
		script := regexp.MustCompile(`assets/[^"]+\.js`).FindString(get(t, n, "/ui/"))
		if script == "" || len(get(t, n, "/ui/"+script)) == 0 {
			t.Errorf("%s does not serve the web UI's script %q", n.Name, script)
		}
	}
	must(t, os.WriteFile("disk.raw", []byte(strings.Repeat("kilonova", 8192)), 0o600))
	admin := []string{"OS_CLIENT_CONFIG_FILE=" + c.CloudsFile(), "OS_CLOUD=kilonova"}
	run(t, admin, binary, "image", "create", "--file", "disk.raw", "disk")
	run(t, admin, binary, "flavor", "create", "--ram", "64", "--disk", "1", "tiny")
	run(t, admin, binary, "server", "create", "--image", "disk", "--flavor", "tiny", "--network", "none", "--wait", "web")
	if shown := run(t, admin, binary, "server", "show", "web"); !strings.Contains(shown, "ACTIVE") {
		t.Errorf("the server is not active:\n%s", shown)
	}
}

func get(t *testing.T, n *localcluster.Node, path string) string {
	t.Helper()
	ca, err := os.ReadFile(filepath.Join(n.Dir, "ca.pem"))
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	resp, err := client.Get(n.URL() + path)
	must(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s from %s: %s, %v", path, n.Name, resp.Status, err)
	}
	return string(body)
}

// run runs a program with more environment, and returns its standard output.
func run(t *testing.T, env []string, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", program, strings.Join(args, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
