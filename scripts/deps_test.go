// Package scripts_test checks what the scripts say where something is missing.
package scripts_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// On a fresh Debian there is no Go, or one that is too old: then the one in /usr/local/go is taken. Where another is there already nobody replaces it.
func TestFindGo_TakesTheFirstThatWillDo(t *testing.T) {
	script, err := os.ReadFile("find-go") // read here, Go knows when a result of before does not count
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	add := func(name, version string) string {
		path := filepath.Join(dir, name, "bin/go")
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("#!/bin/sh\necho "+version+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		return path
	}
	debians, upstreams, aged := add("old", "go1.19.8"), add("new", "go1.21.0"), add("aged", "go1.18")
	none := filepath.Join(dir, "none/bin/go")
	for _, c := range []struct{ path, local, want string }{
		{upstreams, debians, upstreams},
		{debians, upstreams, upstreams},
		{none, upstreams, upstreams},
		{none, none, ""},
		{debians, aged, ""},
	} {
		t.Setenv("GO", c.path)
		t.Setenv("KILONOVA_GO", filepath.Dir(filepath.Dir(c.local)))
		out, err := exec.Command("bash", "-c", string(script), "find-go").Output()
		if got := strings.TrimSpace(string(out)); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("with %s in PATH and %s in /usr/local/go: %q, %v; want %q", c.path, c.local, got, err, c.want)
		}
	}
	t.Setenv("GO", debians)
	t.Setenv("KILONOVA_GO", filepath.Dir(filepath.Dir(aged)))
	out, err := exec.Command("bash", "-c", string(script), "find-go", "--install").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "https://go.dev/dl/") {
		t.Errorf("where somebody's own Go is in the way: %v, %s", err, out)
	}
}

// A user who is not root runs the script on a machine that has nothing, so it names all that it would
// install. The first cluster needs no test tools, with or without Ceph, and the tests need everything.
func TestDeps_RunNeedsNoTestTools(t *testing.T) {
	dir := t.TempDir()
	script, err := os.ReadFile("deps")
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"deps": string(script), "id": "#!/bin/sh\necho 1000\n", "dirname": "#!/bin/sh\necho .\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	names := func(args ...string) []string {
		cmd := exec.CommandContext(t.Context(), "bash", append([]string{"deps"}, args...)...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir, "KILONOVA_CACHE_DIR=" + dir}
		out, _ := cmd.CombinedOutput() // It fails, except for --list.
		return strings.Fields(strings.ReplaceAll(string(out), ",", " "))
	}
	cluster := []string{"qemu-system-x86", "libvirt-daemon-system", "python3-openstackclient", "dropbear-bin"}
	// Debian's novnc depends on Node.js.
	tools := []string{"chromium-headless-shell", "novnc", "python3-tempest", "gcc", "mmdebstrap"}
	unlisted := []string{"nodejs", "promtool"}
	ceph := []string{"ceph-osd", "radosgw"}
	for _, c := range []struct{ args, with, without []string }{
		{[]string{"--run"}, cluster, slices.Concat(tools, unlisted, ceph)},
		{[]string{"--run", "ceph"}, slices.Concat(cluster, ceph, []string{"qemu-block-extra"}), slices.Concat(tools, unlisted)},
		{nil, slices.Concat(cluster, tools, unlisted), ceph},
		{[]string{"ceph"}, slices.Concat(cluster, tools, unlisted, ceph), nil},
		{[]string{"--list"}, slices.Concat(cluster, tools), slices.Concat(unlisted, ceph)},
	} {
		got := names(c.args...)
		for _, name := range slices.Concat(c.with, c.without) {
			if want := slices.Contains(c.with, name); slices.Contains(got, name) != want {
				t.Errorf("scripts/deps %v: names %s is %t, want %t: %v", c.args, name, !want, want, got)
			}
		}
	}
}
